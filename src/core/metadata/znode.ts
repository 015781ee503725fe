import type { ByteWriter } from "../base/bytes.ts";
import { long } from "./jute.ts";
import type { Acl } from "./records.ts";

/** A node of the tree. Immutable: a change replaces the object. */
export interface Znode {
  readonly data: Uint8Array | null;
  readonly acl: readonly Acl[];
  readonly czxid: number;
  readonly mzxid: number;
  /** The zxid of the last create or delete of a child. */
  readonly pzxid: number;
  /** Milliseconds since the Unix epoch. */
  readonly ctime: number;
  readonly mtime: number;
  readonly version: number;
  readonly aversion: number;
  /** The number of children ever created. The next sequential child gets this number. */
  readonly created: number;
  /** The session that owns an ephemeral znode; 0 for all others. */
  readonly owner: bigint;
  /** A container is deleted some time after its last child. */
  readonly container: boolean;
  /** A childless znode is deleted after this many milliseconds without a change; 0 for no TTL. */
  readonly ttl: number;
}

/** A znode and its child count at one moment, for a response. */
export interface ZnodeView {
  readonly znode: Znode;
  readonly children: number;
}

/** Writes the znode's Stat. */
export function putStat(w: ByteWriter, { znode, children }: ZnodeView): void {
  w.u64(znode.czxid).u64(znode.mzxid).u64(znode.ctime).u64(znode.mtime);
  // cversion counts every create and every delete of a child.
  w.u32(znode.version)
    .u32(2 * znode.created - children)
    .u32(znode.aversion);
  long.put(w, znode.owner);
  w.u32(znode.data?.length ?? 0)
    .u32(children)
    .u64(znode.pzxid);
}
