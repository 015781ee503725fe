import { unreachable } from "../base/assert.ts";
import { sameBytes } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { afterRestore } from "../base/skipped-positions.ts";
import { kibibyte } from "../base/units.ts";
import { type Application, type Command, noOutcome, type Restorer } from "../commitlog/application.ts";
import { errors, operations } from "./codes.ts";
import { checkSessionEnded, checkZxid } from "./invariants.ts";
import {
  type ConnectEntry,
  decodeEntry,
  type ExpireEntry,
  hasUnknownVersion,
  type MetadataEntry,
  type RequestEntry,
  type SweepEntry,
} from "./log-entry.ts";
import type { Session } from "./session.ts";
import { type SkippedZxids, SnapshotDecoder, snapshotChunks } from "./snapshot.ts";
import { type Change, Transaction } from "./transaction.ts";
import { Tree } from "./tree.ts";
import { done, type Outcome, readWrite, type Write } from "./write.ts";
import type { ZnodeView } from "./znode.ts";

export type Connected = "opened" | "resumed" | "expired" | "taken" | "ahead";

/**
 * The events that a server receives while an entry is applied, in this order: the changes, for watches; the
 * sessions that ended; the entry's outcome.
 */
export interface StateListener {
  changed(changes: readonly Change[]): void;
  /**
   * The session was closed or has expired. If a connection requested the close, its response follows this
   * event.
   */
  ended(session: bigint, entry: MetadataEntry): void;
  connected(entry: ConnectEntry, outcome: Connected, attachment: number): void;
  /** `outcome` is undefined if the entry is stale, or an earlier entry of its connection is missing. */
  answered(entry: RequestEntry, write: Write | undefined, outcome: Outcome | undefined): void;
  /** A snapshot has replaced the state. The changes in between are not reported. */
  restored(): void;
  /** An entry that has no outcome was applied. */
  passed(entry: MetadataEntry): void;
}

const closing: Write = { op: "refused", err: errors.ok };

/**
 * ZooKeeper's data, the znodes and the sessions, as a state machine on a Raft group. All fields but `listener` are
 * equal on servers that have applied the same entries. So `apply` reads no clock and no setting of this server, and
 * nothing that the listener does may change them.
 */
export class MetadataState implements Application {
  /**
   * Between two entries, every znode but the root has a parent that is not ephemeral, and the owner of every
   * ephemeral znode is in `sessions`: a session and its znodes end in one transaction.
   */
  tree: Tree = Tree.fresh();
  /**
   * By id, in order of creation. A session's attachment only increases, so a connection that has lost its
   * session never regains it.
   */
  sessions: Map<bigint, Session> = new Map();
  /**
   * The zxid of the last transaction. Every transaction increments it, even one that fails. It never
   * decreases, because clients order what they have seen by it.
   */
  zxid = 0;
  /**
   * One range for each restore of the ensemble, in ascending order. A client that has seen a zxid within one
   * has seen a change that was lost.
   */
  skipped: readonly SkippedZxids[] = [];
  /** The last entry applied. */
  index = -1;
  /** Undefined while this node serves no clients, for example during a restart. */
  listener: StateListener | undefined;
  /** About a thousand small creates. */
  readonly turnBytesMax: number = 128 * kibibyte;

  whyNotAppendable(body: Uint8Array): string | undefined {
    return hasUnknownVersion(body) ? "it starts like a metadata entry of an unknown version" : undefined;
  }

  agePosition(): number | undefined {
    return this.tree.expirable.size > 0 ? this.zxid : undefined;
  }

  apply({ index, body }: Command): Uint8Array {
    this.index = index;
    const entry = decodeEntry(body);
    if (entry === undefined) return noOutcome;
    const { zxid } = this;
    switch (entry.kind) {
      case "connect":
        this.connect(entry);
        break;
      case "request":
        this.request(entry);
        break;
      case "alive":
        for (const session of entry.sessions) this.recordHeartbeat(session);
        this.listener?.passed(entry);
        break;
      case "expire":
        this.expire(entry);
        break;
      case "sweep":
        this.sweep(entry);
        break;
      case "sync":
        this.listener?.passed(entry);
        break;
      case "restore":
        this.zxid = afterRestore(zxid, entry.time);
        this.skipped = [...this.skipped, { after: zxid, before: this.zxid }];
        break;
      default:
        unreachable(entry);
    }
    checkZxid(entry, zxid, this.zxid);
    return noOutcome;
  }

  private recordHeartbeat(id: bigint): void {
    const session = this.sessions.get(id);
    if (session !== undefined) session.heardIndex = this.index;
  }

  private connect(entry: ConnectEntry): void {
    const outcome = this.attach(entry);
    this.listener?.connected(entry, outcome, this.index);
  }

  private attach({
    resumes,
    session: id,
    password,
    timeoutMs,
    lastZxidSeen,
    origin,
  }: ConnectEntry): Connected {
    // The client has seen a zxid that is not in this log, so it belongs to another ensemble.
    if (lastZxidSeen > this.zxid) return "ahead";
    const known = this.sessions.get(id);
    if (!resumes && known !== undefined) return "taken";
    if (resumes && (known === undefined || !sameBytes(known.password, password))) return "expired";
    // The client has seen changes that a restore has undone, so its watches, versions and ephemeral znodes are void.
    if (resumes && this.skipped.some(({ after, before }) => after < lastZxidSeen && lastZxidSeen < before))
      return "expired";
    const at = { attachment: this.index, heardIndex: this.index, sequence: 0 };
    this.sessions.set(id, { id, password, timeoutMs, origin, ...at });
    if (!resumes) this.zxid += 1;
    return resumes ? "resumed" : "opened";
  }

  private request(entry: RequestEntry): void {
    const session = this.sessions.get(entry.session);
    const { attachment, sequence } = entry;
    // Ignore requests from a connection that the session has since left. Also preserve FIFO order: a request
    // never executes unless its predecessor did.
    if (session === undefined || session.attachment !== attachment || session.sequence + 1 !== sequence) {
      this.listener?.answered(entry, undefined, undefined);
      return;
    }
    if (entry.type === operations.closeSession) {
      this.end(session, entry);
      this.listener?.answered(entry, closing, done);
      return;
    }
    session.sequence = sequence;
    session.heardIndex = this.index;
    const write = writeOf(entry);
    const transaction = this.begin(entry.time, entry);
    const outcome = transaction.run(write);
    this.notifyChanges(transaction);
    this.listener?.answered(entry, write, outcome);
  }

  private begin(
    time: number,
    { session, identities }: Pick<RequestEntry, "session" | "identities">,
  ): Transaction {
    this.zxid += 1;
    return new Transaction(this.tree, { zxid: this.zxid, time, session, identities });
  }

  private notifyChanges({ changes }: Transaction): void {
    if (changes.length > 0) this.listener?.changed(changes);
  }

  /** Ends a session and deletes its ephemeral znodes, in one transaction. */
  private end({ id }: Session, entry: MetadataEntry): void {
    this.sessions.delete(id);
    const transaction = this.begin(0, { session: id, identities: [] });
    // Sort, so that watches fire in the same order on every node, whichever snapshot it was restored from.
    for (const path of [...this.tree.ephemeralsOf(id)].sort()) transaction.remove(path);
    checkSessionEnded(this.tree, id);
    this.notifyChanges(transaction);
    this.listener?.ended(id, entry);
  }

  private expire(entry: ExpireEntry): void {
    for (const id of entry.sessions) {
      const session = this.sessions.get(id);
      if (session !== undefined && session.heardIndex <= entry.asOf) this.end(session, entry);
    }
    this.listener?.passed(entry);
  }

  private sweep(entry: SweepEntry): void {
    for (const path of entry.paths) {
      const seen = this.tree.view(path);
      if (seen === undefined || !isDue(seen, entry.time)) continue;
      const transaction = this.begin(0, { session: 0n, identities: [] });
      transaction.remove(path);
      this.notifyChanges(transaction);
    }
    this.listener?.passed(entry);
  }

  snapshot(): Iterator<Uint8Array> {
    return snapshotChunks(this);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const restorer = this.restorer();
    for (const chunk of chunks) restorer.add(chunk);
    restorer.install();
  }

  restorer(): Restorer {
    const decoder = new SnapshotDecoder();
    return {
      add: (chunk) => decoder.add(chunk),
      install: () => {
        const { tree, sessions, zxid, skipped, index } = decoder.finish();
        this.tree = tree;
        this.sessions = sessions;
        this.zxid = zxid;
        this.skipped = skipped;
        this.index = index;
        this.listener?.restored();
      },
    };
  }
}

/**
 * A container is due once its last child is deleted, but not if it never had one. A TTL znode is due once it
 * has no children and its TTL has passed.
 */
export function isDue({ znode, children }: ZnodeView, timeMs: number): boolean {
  if (children > 0) return false;
  return (znode.container && znode.created > 0) || (znode.ttl > 0 && timeMs - znode.mtime > znode.ttl);
}

export function writeOf({ type, record, extended }: RequestEntry): Write {
  try {
    return readWrite(type, record, extended);
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    return { op: "refused", err: errors.marshalling };
  }
}
