import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";

/**
 * Shared metadata: a tree of znodes with ZooKeeper's data model and guarantees. Ledgers, streams and proxies
 * use it for state that they must agree on.
 *
 * - Writes are totally ordered, and each is on a majority of disks before it is acknowledged.
 * - A client's calls take effect in FIFO order.
 * - Reads are at least as recent as this client's earlier reads and writes, but may be stale. Where that
 *   matters, use `readCurrent`, or make the following write conditional on the version read.
 * - A session is a hint, never a lock: it can expire while its owner is partitioned and unaware. Anything
 *   exclusive must be fenced by a version or a ledger.
 */
export interface Metadata {
  /**
   * Passes the created path to `done`; a sequential path ends in ten digits. Fails with `no-node` if the
   * parent is missing.
   */
  create(path: string, data: Uint8Array, kind: NodeKind, done: Done<string>): void;
  get(path: string, done: Done<Znode>, watch?: Watch): void;
  /** Passes undefined to `done` if the node does not exist. The watch is set either way. */
  exists(path: string, done: Done<ZnodeStat | undefined>, watch?: Watch): void;
  /** The names of the children, sorted by code unit. */
  children(path: string, done: Done<readonly string[]>, watch?: Watch): void;
  /** @param version the expected version, or `anyVersion`. */
  set(path: string, data: Uint8Array, version: number, done: Done<ZnodeStat>): void;
  remove(path: string, version: number, done: Done<void>): void;
  /**
   * Atomic; each operation sees the effects of earlier ones. A fault identifies the first operation that
   * failed.
   */
  multi(operations: readonly MetadataOperation[], done: Done<readonly MetadataResult[]>): void;
  /** Completes once this client's reads reflect every write, by any client, that preceded the call. */
  sync(path: string, done: Done<void>): void;
  /**
   * The monotonic time before which no other client can have seen this session expire. The owner of an
   * ephemeral node must stop acting as its owner at that time, without waiting to be notified.
   */
  leaseUntil(): Micros;
  /**
   * Set for an application's client. It owns no ephemeral nodes, so its operations may continue in a new session.
   * @returns a function that is true until the timeouts of the calls that are running now have passed.
   */
  readonly retryWindow?: (() => () => boolean) | undefined;
  /** Calls `listener` on each state change, in a separate turn. @returns a function that unsubscribes. */
  onSession(listener: (state: SessionState) => void): () => void;
  /** Closes the session, which deletes its ephemeral nodes immediately. Pending calls fail with `closed`. */
  close(done: Done<void>): void;
}

/**
 * - `connected`: a server is responding.
 * - `suspended`: no server is responding. Ephemeral nodes and watches survive if the session is resumed in
 *   time.
 * - `expired`: ephemeral nodes are deleted and every watch has received `session-ended`. A new session starts
 *   automatically.
 */
export type SessionState = "connected" | "suspended" | "expired";

export type NodeKind = "persistent" | "ephemeral" | "persistent-sequential" | "ephemeral-sequential";

export const anyVersion = -1;

/**
 * Exists in an ensemble of our servers that was restored or recovered. Its `mzxid` is above those of all changes
 * before the latest restore, and below all later ones. It can be read, but is not part of the tree.
 */
export const restorePath = "/zookeeper/quorumlog-restore";

export interface ZnodeStat {
  /** The number of data changes; 0 after creation. */
  readonly version: number;
  /** The number of child creations and deletions. */
  readonly childrenVersion: number;
  readonly childrenCount: number;
  /** The zxid that created the node. Distinguishes it from an earlier node at the same path. */
  readonly createdIn: bigint;
  readonly modifiedIn: bigint;
  /** The session that owns an ephemeral node; 0 for other nodes. */
  readonly ephemeralOwner: bigint;
  /** Milliseconds since the Unix epoch, by the leader's clock. */
  readonly createdAt: number;
  readonly modifiedAt: number;
}

export interface Znode {
  readonly data: Uint8Array;
  readonly stat: ZnodeStat;
}

export type MetadataOperation =
  | {
      readonly type: "create";
      readonly path: string;
      readonly data: Uint8Array;
      readonly kind: NodeKind;
    }
  | { readonly type: "set"; readonly path: string; readonly data: Uint8Array; readonly version: number }
  | { readonly type: "remove"; readonly path: string; readonly version: number }
  | { readonly type: "check"; readonly path: string; readonly version: number };

/** The result of one operation in a multi: the path for a create, the stat for a set. */
export type MetadataResult =
  | { readonly type: "create"; readonly path: string }
  | { readonly type: "set"; readonly stat: ZnodeStat }
  | { readonly type: "remove" }
  | { readonly type: "check" };

/**
 * A one-shot watch. To keep watching, read again with a new one; only intermediate states can be missed. The
 * watch fires before this client can read the change.
 */
export type Watch = (event: WatchEvent) => void;

export interface WatchEvent {
  readonly type: "created" | "deleted" | "data-changed" | "children-changed" | "session-ended";
  readonly path: string;
}

export type MetadataFaultCode =
  | "no-node"
  | "node-exists"
  | "bad-version"
  | "not-empty"
  | "no-children-for-ephemerals"
  | "not-authorised"
  | "bad-arguments"
  /** More than `metadataBytesMax`; nothing was sent. */
  | "too-large"
  /** More than `metadataCallsMax` calls are in flight; nothing was sent. */
  | "busy"
  /** The response was lost: a write may have taken effect, or may still do so. */
  | "connection-lost"
  | "session-expired"
  | "closed"
  /** Any other error from the server. */
  | "refused";

/** The maximum data size of one call, chosen to fit Apache ZooKeeper's default limits. */
export const metadataBytesMax: number = 512 * 1_024;

export const metadataCallsMax = 10_000;

export class MetadataFault extends Error {
  override readonly name = "MetadataFault";
  readonly code: MetadataFaultCode;
  readonly path: string;
  /** For a multi, the index of the first failed operation; otherwise -1. */
  readonly operation: number;

  constructor(code: MetadataFaultCode, path: string, operation = -1, cause?: unknown) {
    super(`${path}: ${code}`, cause === undefined ? undefined : { cause });
    this.code = code;
    this.path = path;
    this.operation = operation;
  }
}

export function isMetadataFault(fault: unknown, code: MetadataFaultCode): fault is MetadataFault {
  return fault instanceof MetadataFault && fault.code === code;
}
