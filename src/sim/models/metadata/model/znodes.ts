import { type AclEntry, everyone } from "./acls.ts";
import type { Field } from "./fields.ts";

export interface ModelZnode {
  readonly data: Uint8Array | null;
  readonly acl: readonly AclEntry[];
  readonly children: readonly string[];
  readonly czxid: number;
  readonly mzxid: number;
  readonly pzxid: number;
  readonly ctime: number;
  readonly mtime: number;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  /** The number of the next sequential child. */
  readonly created: number;
  readonly owner: bigint;
  readonly container: boolean;
  readonly ttl: number;
}

export type Znodes = ReadonlyMap<string, ModelZnode>;

export const blank: ModelZnode = {
  data: new Uint8Array(0),
  acl: everyone,
  children: [],
  czxid: 0,
  mzxid: 0,
  pzxid: 0,
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  aversion: 0,
  created: 0,
  owner: 0n,
  container: false,
  ttl: 0,
};

/** The tree of a new ZooKeeper 3.8.0 ensemble, with the negative versions that it reports. */
export const initialZnodes: Znodes = new Map([
  ["/", { ...blank, children: ["zookeeper"], cversion: -1 }],
  ["/zookeeper", { ...blank, children: ["config", "quota"], cversion: -2 }],
  ["/zookeeper/config", { ...blank, acl: [{ perms: 1, scheme: "world", id: "anyone" }], aversion: -1 }],
  ["/zookeeper/quota", blank],
]);

export const parentPath = (path: string): string => path.slice(0, path.lastIndexOf("/")) || "/";
export const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

export function isValidPath(path: string): boolean {
  const isAllowed = (code: number): boolean =>
    (code > 0x1f && code < 0x7f) || (code > 0x9f && code < 0xd800) || (code > 0xf8ff && code < 0xfff0);
  const isName = (name: string): boolean =>
    !["", ".", ".."].includes(name) && [...name].every((letter) => isAllowed(letter.charCodeAt(0)));
  return path === "/" || (path.startsWith("/") && path.slice(1).split("/").every(isName));
}

/** Whether the server may delete this container or TTL znode. */
export function isExpired({ children, container, created, ttl, mtime }: ModelZnode, timeMs: number): boolean {
  return children.length === 0 && (container ? created > 0 : ttl > 0 && timeMs > mtime + ttl);
}

export function statFields(znode: ModelZnode): Field[] {
  return [
    ["czxid", "long", znode.czxid],
    ["mzxid", "long", znode.mzxid],
    ["ctime", "long", znode.ctime],
    ["mtime", "long", znode.mtime],
    ["version", "int", znode.version],
    ["cversion", "int", znode.cversion],
    ["aversion", "int", znode.aversion],
    ["ephemeralOwner", "long", znode.owner],
    ["dataLength", "int", znode.data?.length ?? 0],
    ["numChildren", "int", znode.children.length],
    ["pzxid", "long", znode.pzxid],
  ];
}

export const events = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const;

/** An event for the watchers of a path, if the ACL allows them to read. */
export interface Trigger {
  readonly type: keyof typeof events;
  readonly path: string;
  readonly acl: readonly AclEntry[];
  /** Of its transaction, if the server knows it. */
  readonly zxid?: number;
}

/** The record of a response, or an error code. */
export type Result = readonly Field[] | number;
