import { type AclEntry, allows, type Identity, may, resolveAcl } from "./acls.ts";
import type { Field } from "./fields.ts";
import {
  type Create,
  codes,
  multiEnd,
  multiHeader,
  opcodes,
  type Path,
  type Request,
  type Update,
} from "./requests.ts";
import {
  baseName,
  blank,
  initialZnodes,
  isValidPath,
  type ModelZnode,
  parentPath,
  type Result,
  statFields,
  type Trigger,
  type Znodes,
} from "./znodes.ts";

export interface Writer {
  readonly session: bigint;
  readonly identities: readonly Identity[];
  /** Which of `sasl` and `x509` its ACLs may have. */
  readonly schemes?: readonly string[];
  readonly timeMs: number;
  /** Whether its server has TTL znodes enabled. */
  readonly hasTtl: boolean;
}

const isTtlMode = (flags: number): boolean => flags === 5 || flags === 6;

function isMalformedPart(part: Update): boolean {
  return (
    part.op === "setACL" || ("flags" in part && part.op !== "createTTL" && (part.flags < 0 || part.flags > 6))
  );
}

/** The model of one transaction, on a copy of the tree. Errors have ZooKeeper's precedence. */
export class ModelTransaction {
  znodes: Map<string, ModelZnode>;
  triggers: Trigger[] = [];
  private readonly before: Znodes;
  private readonly zxid: number;

  constructor(before: Znodes, zxid: number) {
    this.before = before;
    this.znodes = new Map(before);
    this.zxid = zxid;
  }

  run(request: Request, by: Writer): Result {
    if (request.isTruncated === true) return codes.marshalling;
    switch (request.op) {
      case "create":
      case "create2":
      case "createContainer":
      case "createTTL":
        return this.create(request, by);
      case "delete":
        return this.delete(request.path, request.version, by);
      case "check":
      case "setData":
      case "setACL":
        return this.update(request, by);
      case "multi":
        return this.multi(request.parts, by);
      case "reconfig":
        return codes.reconfigDisabled;
      case "deleteContainer":
        return codes.badArguments;
      default:
        return codes.marshalling;
    }
  }

  private multi(parts: readonly Update[], by: Writer): Result {
    if (parts.some(isMalformedPart)) return codes.marshalling;
    const fields: Field[] = [];
    for (const [at, sent] of parts.entries()) {
      // In a multi, the flags determine the kind of znode.
      const part: Update =
        "flags" in sent && !isTtlMode(sent.flags)
          ? {
              ...sent,
              op: sent.flags === 4 ? "createContainer" : sent.op === "create2" ? "create2" : "create",
            }
          : sent;
      const result = this.run(part, by);
      if (typeof result === "number") {
        this.znodes = new Map(this.before);
        this.triggers = [];
        const errors = parts.map((_, n) =>
          n < at ? codes.ok : n === at ? result : codes.runtimeInconsistency,
        );
        return [
          ...errors.flatMap((err): Field[] => [...multiHeader(-1, err), ["part error code", "int", err]]),
          ...multiEnd,
        ];
      }
      const hasStat = part.op === "createContainer" || part.op === "createTTL";
      fields.push(...multiHeader(hasStat ? opcodes.create2 : opcodes[part.op], codes.ok), ...result);
    }
    return [...fields, ...multiEnd];
  }

  private create({ op, path: prefix, data, acl: requested, flags, ttl }: Create, by: Writer): Result {
    const isTtl = op === "createTTL";
    if (isTtl && !by.hasTtl) return codes.unimplemented;
    if (isTtl && !(isTtlMode(flags) && ttl > 0 && ttl < 2 ** 40)) return codes.badArguments;
    if (prefix === null) return codes.marshalling;
    if (!isTtl && (flags < 0 || flags > 4)) return codes.badArguments;
    if (!prefix.includes("/") || prefix.includes("\0")) return codes.badArguments;
    const acl = resolveAcl(requested, by.identities, by.schemes);
    if (acl === undefined) return codes.invalidAcl;
    const above = parentPath(prefix);
    const parent = this.znodes.get(above);
    if (parent === undefined) return codes.noNode;
    if (!allows(parent.acl, may.create, by.identities)) return codes.noAuth;
    const path = [2, 3, 6].includes(flags) ? prefix + String(parent.created).padStart(10, "0") : prefix;
    if (!isValidPath(path)) return codes.badArguments;
    if (this.znodes.has(path)) return codes.nodeExists;
    if (parent.owner !== 0n) return codes.noChildrenForEphemerals;
    const { zxid } = this;
    const container = op === "createContainer";
    const owner = (flags === 1 || flags === 3) && !container ? by.session : 0n;
    const stamps = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: by.timeMs, mtime: by.timeMs };
    const znode = { ...blank, ...stamps, data, acl, owner, container, ttl: isTtl ? ttl : 0 };
    this.znodes.set(path, znode);
    this.triggers.push({ type: "created", path, acl });
    this.setChildren(above, { ...parent, created: parent.created + 1 }, [...parent.children, baseName(path)]);
    return [["path", "text", path], ...(op === "create" ? [] : statFields(znode))];
  }

  private setChildren(path: string, parent: ModelZnode, children: readonly string[]): void {
    this.znodes.set(path, { ...parent, children, cversion: parent.cversion + 1, pzxid: this.zxid });
    this.triggers.push({ type: "childrenChanged", path, acl: parent.acl });
  }

  private delete(path: Path, version: number, by: Writer): Result {
    if (path === null) return codes.marshalling;
    if (!path.startsWith("/") || path.includes("\0") || initialZnodes.has(path)) return codes.badArguments;
    const parent = this.znodes.get(parentPath(path));
    if (parent === undefined) return codes.noNode;
    if (!allows(parent.acl, may.delete, by.identities)) return codes.noAuth;
    const znode = this.znodes.get(path);
    if (znode === undefined) return codes.noNode;
    if (version !== -1 && version !== znode.version) return codes.badVersion;
    if (znode.children.length > 0) return codes.notEmpty;
    this.remove(path);
    return [];
  }

  /** Deletes a childless znode. */
  remove(path: string): void {
    const above = parentPath(path);
    const parent = this.znodes.get(above) ?? blank;
    this.triggers.push({ type: "deleted", path, acl: (this.znodes.get(path) ?? blank).acl });
    this.znodes.delete(path);
    this.setChildren(
      above,
      parent,
      parent.children.filter((name) => name !== baseName(path)),
    );
  }

  private update(request: Exclude<Update, Create>, by: Writer): Result {
    const { op, path, version } = request;
    if (path === null || !isValidPath(path)) return codes.badArguments;
    const acl = op === "setACL" ? resolveAcl(request.acl, by.identities, by.schemes) : [];
    if (acl === undefined) return codes.invalidAcl;
    const znode = this.znodes.get(path);
    if (znode === undefined) return codes.noNode;
    const needs = op === "setACL" ? may.admin : op === "setData" ? may.write : may.read;
    if (!allows(znode.acl, needs, by.identities)) return codes.noAuth;
    if (version !== -1 && version !== (op === "setACL" ? znode.aversion : znode.version))
      return codes.badVersion;
    if (op === "check") return [];
    const changed =
      op === "setData"
        ? { ...znode, data: request.data, version: znode.version + 1, mzxid: this.zxid, mtime: by.timeMs }
        : { ...znode, acl, aversion: znode.aversion + 1 };
    this.znodes.set(path, changed);
    if (op === "setData") this.triggers.push({ type: "dataChanged", path, acl: znode.acl });
    return statFields(changed);
  }
}

function updatesOf(request: Request): readonly Request[] {
  if (request.isTruncated === true) return [];
  if (request.op !== "multi") return [request];
  return request.parts.some(isMalformedPart) ? [] : request.parts;
}

/** The entries of the ACLs of a well-formed write. */
export function aclEntries(request: Request): readonly AclEntry[] {
  return updatesOf(request).flatMap((update) => ("acl" in update ? (update.acl ?? []) : []));
}

export function setsHardQuota(request: Request): boolean {
  return updatesOf(request).some(
    (update) =>
      "path" in update &&
      "data" in update &&
      /^\/zookeeper\/quota\/(.*\/)?zookeeper_limits$/.test(update.path ?? "") &&
      /HardLimit=\d/.test(new TextDecoder().decode(update.data ?? undefined)),
  );
}
