import { unreachable } from "../base/assert.ts";
import { isPath } from "../io/znode-path.ts";
import { type Identity, permits, storedAcl } from "./acl.ts";
import { createFlags, type ErrorCode, errors, permissions } from "./codes.ts";
import { checkCreated, checkRemovable, checkRolledBack } from "./invariants.ts";
import { parentOf, sequentialPath } from "./path.ts";
import type {
  Acl,
  CreateRequest,
  CreateTtlRequest,
  PathVersion,
  SetAclRequest,
  SetDataRequest,
} from "./records.ts";
import { reservedPaths, type Tree } from "./tree.ts";
import { done, type Outcome, type Write } from "./write.ts";
import type { Znode } from "./znode.ts";

/** A change that watches are notified of. */
export type Change = {
  readonly path: string;
  /** The znode's ACL at the time of the change. */
  readonly acl: readonly Acl[];
} & (
  | { readonly kind: "data" }
  | { readonly kind: "created" | "deleted"; readonly parentAcl: readonly Acl[] }
);

export interface TransactionContext {
  readonly zxid: number;
  /** Milliseconds since the Unix epoch, by the proposer's clock. */
  readonly time: number;
  readonly session: bigint;
  readonly identities: readonly Identity[];
}

const knownFlags: readonly number[] = Object.values(createFlags);
const sequentialFlags: readonly number[] = [
  createFlags.persistentSequential,
  createFlags.ephemeralSequential,
  createFlags.persistentSequentialTtl,
];
const ttlFlags: readonly number[] = [createFlags.persistentTtl, createFlags.persistentSequentialTtl];
/** ZooKeeper stores the TTL in 40 bits. */
const ttlMsMax = (1n << 40n) - 1n;
const ephemeralFlags: readonly number[] = [createFlags.ephemeral, createFlags.ephemeralSequential];

/**
 * The changes of one zxid, applied atomically. Each operation sees the effects of those before it. The checks
 * run in ZooKeeper's order, which determines the error for a request with several problems.
 */
export class Transaction {
  readonly changes: Change[] = [];
  private readonly tree: Tree;
  private readonly context: TransactionContext;
  /** The undo log, newest last. */
  private readonly before: [path: string, znode: Znode | undefined][] = [];

  constructor(tree: Tree, context: TransactionContext) {
    this.tree = tree;
    this.context = context;
  }

  run(write: Write): Outcome {
    switch (write.op) {
      case "create":
      case "create2":
      case "createContainer":
        return this.create(write, { ttl: 0, container: write.op === "createContainer" });
      case "createTTL":
        return this.createTtl(write);
      case "delete":
        return this.delete(write);
      case "check":
        return this.check(write);
      case "setData":
        return this.setData(write);
      case "setACL":
        return this.setAcl(write);
      case "multi":
        return this.multi(write.parts);
      case "refused":
        return write;
      default:
        return unreachable(write);
    }
  }

  private multi(parts: readonly Write[]): Outcome {
    const outcomes: Outcome[] = [];
    const { size, bytes } = this.tree;
    for (const part of parts) {
      const outcome = this.run(part);
      outcomes.push(outcome);
      if (outcome.err === errors.ok) continue;
      this.rollBack();
      checkRolledBack(this.tree, { size, bytes });
      outcomes.fill(done, 0, -1);
      while (outcomes.length < parts.length) outcomes.push({ err: errors.runtimeInconsistency });
      break;
    }
    return { err: errors.ok, parts: outcomes };
  }

  private rollBack(): void {
    for (const [path, znode] of this.before.reverse()) {
      if (znode === undefined) this.tree.remove(path);
      else this.tree.put(path, znode);
    }
    this.before.length = 0;
    this.changes.length = 0;
  }

  /** @param replaced what the tree has at this path. */
  private put(path: string, znode: Znode, replaced: Znode | undefined): void {
    this.before.push([path, replaced]);
    this.tree.put(path, znode);
  }

  private createTtl(request: CreateTtlRequest): Outcome {
    const { flags, ttl } = request;
    const isTtl = ttlFlags.includes(flags) && ttl > 0n && ttl <= ttlMsMax;
    if (!isTtl) return failed(errors.badArguments);
    return this.create(request, { ttl: Number(ttl), container: false });
  }

  /**
   * Only createContainer creates a container. create and create2 accept the container flag, but create an
   * ordinary znode.
   */
  private create(
    { path: requested, data, acl, flags }: CreateRequest,
    { ttl, container }: Pick<Znode, "ttl" | "container">,
  ): Outcome {
    if (requested === null) return failed(errors.marshalling);
    const { tree, context } = this;
    const known = knownFlags.includes(flags) && ttlFlags.includes(flags) === ttl > 0;
    if (!known || !requested.includes("/") || requested.includes("\0")) return failed(errors.badArguments);
    const stored = storedAcl(acl, context.identities);
    if (stored === undefined) return failed(errors.invalidAcl);
    const parentPath = parentOf(requested);
    const parent = tree.get(parentPath);
    if (parent === undefined) return failed(errors.noNode);
    if (!permits(parent.acl, permissions.create, context.identities)) return failed(errors.noAuth);
    const path = sequentialFlags.includes(flags) ? sequentialPath(requested, parent.created) : requested;
    if (!isPath(path)) return failed(errors.badArguments);
    if (tree.get(path) !== undefined) return failed(errors.nodeExists);
    if (parent.owner !== 0n) return failed(errors.noChildrenForEphemerals);
    const { zxid, time, session } = context;
    this.put(parentPath, { ...parent, created: parent.created + 1, pzxid: zxid }, parent);
    const znode: Znode = {
      data,
      acl: stored,
      czxid: zxid,
      mzxid: zxid,
      pzxid: zxid,
      ctime: time,
      mtime: time,
      version: 0,
      aversion: 0,
      created: 0,
      owner: ephemeralFlags.includes(flags) && !container ? session : 0n,
      container,
      ttl,
    };
    this.put(path, znode, undefined);
    this.changes.push({ kind: "created", path, acl: stored, parentAcl: parent.acl });
    checkCreated(tree, path);
    return { err: errors.ok, path, seen: { znode, children: 0 } };
  }

  private delete({ path, version }: PathVersion): Outcome {
    if (path === null) return failed(errors.marshalling);
    if (!path.startsWith("/") || path.includes("\0") || reservedPaths.includes(path))
      return failed(errors.badArguments);
    const parent = this.tree.get(parentOf(path));
    if (parent === undefined) return failed(errors.noNode);
    // The permission to delete a znode is checked on its parent.
    if (!permits(parent.acl, permissions.delete, this.context.identities)) return failed(errors.noAuth);
    const znode = this.tree.get(path);
    if (znode === undefined) return failed(errors.noNode);
    if (!isVersion(version, znode.version)) return failed(errors.badVersion);
    if (this.tree.childrenOf(path).size > 0) return failed(errors.notEmpty);
    this.remove(path);
    return done;
  }

  /** Deletes a childless znode without checking permissions. */
  remove(path: string): void {
    const { tree } = this;
    checkRemovable(tree, path);
    const znode = tree.get(path) as Znode;
    this.before.push([path, znode]);
    tree.remove(path);
    const parentPath = parentOf(path);
    const parent = tree.get(parentPath) as Znode;
    this.put(parentPath, { ...parent, pzxid: this.context.zxid }, parent);
    this.changes.push({ kind: "deleted", path, acl: znode.acl, parentAcl: parent.acl });
  }

  private check({ path, version }: PathVersion): Outcome {
    const znode = this.find(path, permissions.read);
    if (typeof znode === "number") return failed(znode);
    return isVersion(version, znode.version) ? done : failed(errors.badVersion);
  }

  private setData({ path, data, version }: SetDataRequest): Outcome {
    const znode = this.find(path, permissions.write);
    if (typeof znode === "number") return failed(znode);
    if (!isVersion(version, znode.version)) return failed(errors.badVersion);
    const { zxid, time } = this.context;
    const changed = { ...znode, data, mzxid: zxid, mtime: time, version: (znode.version + 1) | 0 };
    this.put(path as string, changed, znode);
    this.changes.push({ kind: "data", path: path as string, acl: znode.acl });
    return this.changed(path as string, changed);
  }

  private setAcl({ path, acl, version }: SetAclRequest): Outcome {
    if (path === null || !isPath(path)) return failed(errors.badArguments);
    const stored = storedAcl(acl, this.context.identities);
    if (stored === undefined) return failed(errors.invalidAcl);
    const znode = this.find(path, permissions.admin);
    if (typeof znode === "number") return failed(znode);
    if (!isVersion(version, znode.aversion)) return failed(errors.badVersion);
    const changed = { ...znode, acl: stored, aversion: (znode.aversion + 1) | 0 };
    this.put(path as string, changed, znode);
    return this.changed(path as string, changed);
  }

  private changed(path: string, znode: Znode): Outcome {
    return { err: errors.ok, seen: { znode, children: this.tree.childrenOf(path).size } };
  }

  private find(path: string | null, perms: number): Znode | ErrorCode {
    if (path === null || !isPath(path)) return errors.badArguments;
    const znode = this.tree.get(path);
    if (znode === undefined) return errors.noNode;
    return permits(znode.acl, perms, this.context.identities) ? znode : errors.noAuth;
  }
}

function failed(err: ErrorCode): Outcome {
  return { err };
}

/** Only -1 matches any version. */
function isVersion(requested: number, version: number): boolean {
  return requested === -1 || requested === version;
}
