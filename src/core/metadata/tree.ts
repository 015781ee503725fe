import { assert } from "../base/assert.ts";
import { SnapshotMap } from "../commitlog/snapshot-map.ts";
import { openAcl } from "./acl.ts";
import { permissions } from "./codes.ts";
import { nameOf, parentOf } from "./path.ts";
import type { Acl } from "./records.ts";
import type { Znode, ZnodeView } from "./znode.ts";

const noNames: ReadonlySet<string> = new Set();

/** Znodes that exist from the start and cannot be deleted. */
export const reservedPaths: readonly string[] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

const reserved: Znode = {
  data: new Uint8Array(0),
  acl: openAcl,
  czxid: 0,
  mzxid: 0,
  pzxid: 0,
  ctime: 0,
  mtime: 0,
  version: 0,
  aversion: 0,
  created: 0,
  owner: 0n,
  container: false,
  ttl: 0,
};

/**
 * The znodes by path, with indexes of children and of each session's ephemerals. It enforces no rules;
 * `Transaction` does.
 */
export class Tree {
  private readonly nodes = new SnapshotMap<Znode>();
  /** Child names, only for znodes that have children. */
  private readonly names = new Map<string, Set<string>>();
  private readonly ephemerals = new Map<bigint, Set<string>>();
  /** Paths of containers and TTL znodes, which the sweep checks. */
  readonly expirable: Set<string> = new Set();
  private dataBytes = 0;

  /** The tree of a new ensemble. */
  static fresh(): Tree {
    const tree = new Tree();
    for (const path of reservedPaths) tree.put(path, reserved);
    const readByAll: readonly Acl[] = [{ perms: permissions.read, id: { scheme: "world", id: "anyone" } }];
    tree.put("/zookeeper/config", { ...reserved, acl: readByAll, aversion: -1 });
    return tree;
  }

  get size(): number {
    return this.nodes.size;
  }

  get ephemeralCount(): number {
    let count = 0;
    for (const paths of this.ephemerals.values()) count += paths.size;
    return count;
  }

  /** Bytes of all paths and data, roughly. */
  get bytes(): number {
    return this.dataBytes;
  }

  get(path: string): Znode | undefined {
    return this.nodes.get(path);
  }

  /** The node and how many children it has. */
  view(path: string): ZnodeView | undefined {
    const znode = this.nodes.get(path);
    return znode === undefined ? undefined : { znode, children: this.childrenOf(path).size };
  }

  /** Names of the children, in no particular order. */
  childrenOf(path: string): ReadonlySet<string> {
    return this.names.get(path) ?? noNames;
  }

  /** Paths of a session's ephemeral nodes. */
  ephemeralsOf(session: bigint): ReadonlySet<string> {
    return this.ephemerals.get(session) ?? noNames;
  }

  /** Sessions that have ephemeral nodes. */
  owners(): Iterable<bigint> {
    return this.ephemerals.keys();
  }

  put(path: string, znode: Znode): void {
    const before = this.nodes.get(path);
    this.nodes.set(path, znode);
    this.dataBytes += (znode.data?.length ?? 0) - (before?.data?.length ?? 0);
    if (before !== undefined) return;
    this.dataBytes += path.length;
    if (path !== "/") addTo(this.names, parentOf(path), nameOf(path));
    if (znode.owner !== 0n) addTo(this.ephemerals, znode.owner, path);
    if (znode.container || znode.ttl > 0) this.expirable.add(path);
  }

  remove(path: string): void {
    const before = this.nodes.get(path);
    assert(before !== undefined, "only an existing znode is removed");
    this.nodes.delete(path);
    this.dataBytes -= (before.data?.length ?? 0) + path.length;
    takeFrom(this.names, parentOf(path), nameOf(path));
    if (before.owner !== 0n) takeFrom(this.ephemerals, before.owner, path);
    this.expirable.delete(path);
  }

  /** Every znode as of this call, even if the tree changes during the iteration. */
  snapshot(): IterableIterator<[string, Znode]> {
    return this.nodes.snapshot();
  }
}

function addTo<K>(sets: Map<K, Set<string>>, key: K, value: string): void {
  const set = sets.get(key);
  if (set === undefined) sets.set(key, new Set([value]));
  else set.add(value);
}

function takeFrom<K>(sets: Map<K, Set<string>>, key: K, value: string): void {
  const set = sets.get(key);
  set?.delete(value);
  if (set?.size === 0) sets.delete(key);
}
