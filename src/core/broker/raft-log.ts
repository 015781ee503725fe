import { assert } from "../base/assert.ts";
import type { NodeId } from "../base/brand.ts";
import { entryBodyBytesMax } from "../base/entry.ts";
import { type FaultCode, LogError } from "../base/errors.ts";
import { type Done, type Task, wait } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { AppendBatch, AppendOrigin } from "../commitlog/admission.ts";
import { noOutcome } from "../commitlog/application.ts";
import { commandsMax } from "../commitlog/limits.ts";
import type { LogHistory } from "../commitlog/log-history.ts";
import { asDelivered } from "./import/apache-import.ts";
import { responseCodes } from "./protocol/codes.ts";
import { decodeMessage, encodeMessage } from "./protocol/message.ts";
import { outcomeUnknown, type RemotingResponse, type Reply, refuse } from "./protocol/remoting-server.ts";
import { barrier, messageOf } from "./state/entries.ts";

/** What a broker needs from the Raft group on its own node. */
export interface BrokerGroup {
  /** The cluster id of the log; empty until the group is bootstrapped. */
  readonly cluster: string;
  readonly leader: NodeId | "";
  readonly term: number;
  readonly nodes: readonly { readonly node: NodeId }[];
  /** Whether the log is left with the space that it has preallocated. */
  readonly isDiskFull: boolean;
  /** Confirms the commit index with a majority, and waits until it is applied. It writes nothing. */
  readIndex(done: Done<number>): void;
  /** The proven age of the entries up to an index. */
  ageOf(index: number): Micros;
  /** The term of an applied entry. */
  termAt(index: number): number;
  append(
    batch: AppendBatch,
    done: Done<{
      readonly indexes: readonly number[];
      readonly outcomes?: readonly (Uint8Array | undefined)[];
    }>,
    origin?: AppendOrigin,
  ): void;
  /** Undefined unless the log is open. */
  readonly history: LogHistory | undefined;
  /** Proposes a directory format if all members support it. @returns whether the group has it. */
  requireFormat(version: number): boolean;
  /** @param done is called once the successor is known, or the transfer has failed. */
  handOver(done?: () => void): void;
  readonly isTransferring: boolean;
  /** A read-only member leads only if no other can. */
  setReadOnly(readOnly: boolean, done: Done<void>): void;
  /** @param done receives the bodies that fit in `bytesMax`, at least one. An unreadable one is undefined. */
  readMany(indexes: readonly number[], bytesMax: number, done: (bodies: Messages) => void): void;
}

export interface Applied {
  readonly commitLogOffset: number;
  readonly outcome: Uint8Array | undefined;
}

/** The messages of a legacy master that predates the group. They stay in that master's files. */
export interface LegacyLog {
  /** The offset after its last byte. The commit log offsets of the group's entries start here. */
  readonly end: number;
  /** @param done receives undefined if the message is unreadable. */
  read(commitLogOffset: number, done: (message: Uint8Array | undefined) => void): void;
  /** All messages before this commit log offset have expired. @param age the proven age of the import. */
  retainedFrom(age: Micros): number;
}

/** An unreadable message is undefined. */
export type Messages = readonly (Uint8Array | undefined)[];

/** Concurrent reads of legacy messages: at most, and before any message size is known. */
const readsMax = 16;
const firstReadsMax = 4;
const tooLarge: readonly FaultCode[] = ["entry-too-large", "batch-too-large"];
const unconfirmed = refuse(
  responseCodes.notServing,
  "this broker cannot confirm that it is the leader of its group",
);

/** The log of a broker group. Appends messages, and reads them by commit log offset. */
export class BrokerLog {
  private readonly group: () => BrokerGroup | undefined;
  private readonly old: LegacyLog | undefined;
  /** The commit log offset of the group's first entry. */
  private readonly firstCommitLogOffset: number;
  /**
   * The calls of `append` that have no result yet. While it is 0, a read index overtakes no entry of this
   * broker, so `confirm` needs no barrier.
   */
  private appendsInFlight = 0;

  constructor(group: () => BrokerGroup | undefined, old?: LegacyLog) {
    this.group = group;
    this.old = old;
    this.firstCommitLogOffset = old?.end ?? 0;
  }

  get isAppending(): boolean {
    return this.appendsInFlight > 0;
  }

  get history(): LogHistory | undefined {
    return this.group()?.history;
  }

  /** The commit log offset of the first entry that the group's log retains. */
  get firstRetained(): number {
    return this.firstCommitLogOffset + (this.history?.firstIndex ?? 0);
  }

  /** The offset before which retention has deleted everything. A legacy master's messages must expire first. */
  retainedFrom(expired: number): number {
    const legacy = this.isLegacy(expired)
      ? this.old?.retainedFrom(this.ageOf(this.firstCommitLogOffset))
      : undefined;
    // Do not stop at the legacy log's end: the index may lack the deleted entries after it, and cannot be rebuilt.
    return legacy !== undefined && this.isLegacy(legacy) ? legacy : this.firstRetained;
  }

  /** The proven age of a message of the group. */
  ageOf(commitLogOffset: number): Micros {
    return this.group()?.ageOf(commitLogOffset - this.firstCommitLogOffset) ?? 0;
  }

  /** Whether older versions are fenced out of the group. If they can be, this starts doing so. */
  requireFormat(version: number): boolean {
    return this.group()?.requireFormat(version) === true;
  }

  /** Asks another broker to become the leader. */
  handOver(): void {
    this.group()?.handOver();
  }

  /** Whether a message is in the legacy master's files. */
  isLegacy(commitLogOffset: number): boolean {
    return commitLogOffset < this.firstCommitLogOffset;
  }

  /** A delayed or half message in its own topic. A legacy master has stored it in a system topic. */
  unwrap(commitLogOffset: number, stored: Uint8Array): Uint8Array {
    return this.isLegacy(commitLogOffset) ? encodeMessage(asDelivered(decodeMessage(stored))) : stored;
  }

  /**
   * Appends entries in order.
   * @param done receives the result of each, or an error response. If any entry may have been stored, that is
   * `outcomeUnknown`.
   * @param origin a producer, whose entries wait for their turn.
   */
  append(
    bodies: readonly Uint8Array[],
    done: (refusal: RemotingResponse | undefined, applied: readonly Applied[]) => void,
    origin?: AppendOrigin,
  ): void {
    const group = this.group();
    if (group === undefined)
      return done({ code: responseCodes.notServing, remark: "this broker is starting" }, []);
    const applied: Applied[] = [];
    let failure: Error | undefined;
    let mayBeStored = false;
    // The loop itself counts as one, because an append may be refused synchronously.
    let left = 1;
    this.appendsInFlight += 1;
    const settle = (): void => {
      assert(left > 0, "each part of an append has one result");
      left -= 1;
      if (left > 0) return;
      this.appendsInFlight -= 1;
      if (failure === undefined) return done(undefined, applied);
      done(mayBeStored ? outcomeUnknown(failure.message) : refusalOf(failure, origin), applied);
    };
    for (let next = 0; next < bodies.length && failure === undefined;) {
      const from = next;
      next = appendEnd(bodies, from);
      left += 1;
      // The refusal of one part would leave the others stored.
      const isWhole = from === 0 && next === bodies.length;
      const partOrigin = isWhole ? origin : origin && withoutTimeout(origin);
      group.append(
        { session: 0, firstSequence: 0, bodies: bodies.slice(from, next) },
        (error, appended) => {
          mayBeStored ||= !(error instanceof LogError) || error.retry === "unknown";
          if (error !== undefined) failure = error;
          else
            for (const [at, index] of appended.indexes.entries())
              applied[from + at] = {
                commitLogOffset: this.firstCommitLogOffset + index,
                // The log omits the list if every outcome is empty.
                outcome: appended.outcomes === undefined ? noOutcome : appended.outcomes[at],
              };
          settle();
        },
        partOrigin,
      );
    }
    settle();
  }

  /** `append`, for a task. @returns whether all entries are committed. */
  commit(bodies: readonly Uint8Array[]): Task<boolean> {
    return wait<boolean>((done) => this.append(bodies, (refusal) => done(undefined, refusal === undefined)));
  }

  /** `read`, for a task. */
  messages(commitLogOffsets: readonly number[], bytesMax: number): Task<Messages> {
    return wait<Messages>((done) => this.read(commitLogOffsets, bytesMax, (found) => done(undefined, found)));
  }

  /**
   * Waits until a new leader has applied the entries of earlier terms.
   * @param entry takes the place of the barrier.
   * @param done receives its term, or undefined on failure.
   */
  catchUp(self: NodeId, entry: Uint8Array | undefined, done: (term: number | undefined) => void): void {
    const group = this.group();
    this.append([entry ?? barrier], (refusal, [applied]) => {
      if (group === undefined) return done(undefined);
      if (refusal === undefined)
        return done(group.termAt((applied?.commitLogOffset ?? -1) - this.firstCommitLogOffset));
      if (group.leader !== self) return done(undefined);
      // A full log takes no barrier, but Raft's own first entry of the term may use the reserve.
      const { term } = group;
      group.readIndex((error) => done(error === undefined && group.term === term ? term : undefined));
    });
  }

  /**
   * Calls `read` once this broker has confirmed that its state is current, and has applied every earlier
   * append. On a full disk, it does not wait for those appends.
   */
  confirm(reply: Reply, read: () => void): void {
    const group = this.group();
    if (group === undefined) return reply(unconfirmed);
    const withoutEntry = (): void =>
      group.readIndex(reply.guard((error) => (error === undefined ? read() : reply(unconfirmed))));
    // A read index would overtake the appends in flight. A barrier follows them, and shares their write.
    if (this.appendsInFlight === 0) return withoutEntry();
    this.append(
      [barrier],
      reply.guard((refusal) => (refusal === undefined ? read() : withoutEntry())),
    );
  }

  /**
   * Like `read`, for a request: it obeys the connection's backpressure, and an exception fails only that
   * request.
   */
  readFor(
    reply: Reply,
    commitLogOffsets: readonly number[],
    bytesMax: number,
    done: (messages: Messages) => void,
  ): void {
    reply.paced((finished) =>
      this.read(commitLogOffsets, bytesMax, (messages) => {
        reply.guard(done)(messages);
        finished();
      }),
    );
  }

  /**
   * @param done receives as many of the messages as fit in `bytesMax`. A single larger message is returned
   * alone.
   */
  read(commitLogOffsets: readonly number[], bytesMax: number, done: (messages: Messages) => void): void {
    const found: (Uint8Array | undefined)[] = [];
    let bytes = 0;
    const take = (some: Messages): void => {
      let largest = 1;
      for (const message of some) {
        const length = message?.length ?? 0;
        if (bytes > 0 && bytes + length > bytesMax) return done(found);
        found.push(message);
        bytes += length;
        largest = Math.max(largest, length);
      }
      // Sizes are not known in advance, so estimate from the previous batch.
      more(Math.min(readsMax, Math.ceil((bytesMax - bytes) / largest)));
    };
    const more = (legacyCount: number): void => {
      const rest = commitLogOffsets.slice(found.length);
      const { old, firstCommitLogOffset } = this;
      const group = this.group();
      if (rest[0] === undefined || legacyCount <= 0) return done(found);
      if (group === undefined) return done([...found, undefined]);
      const isLegacy = this.isLegacy(rest[0]);
      const end = rest.findIndex((commitLogOffset) => this.isLegacy(commitLogOffset) !== isLegacy);
      const some = end === -1 ? rest : rest.slice(0, end);
      if (old !== undefined && isLegacy) return readLegacy(old, some.slice(0, legacyCount), take);
      const indexes = some.map((commitLogOffset) => commitLogOffset - firstCommitLogOffset);
      group.readMany(indexes, bytesMax - bytes, (bodies) =>
        take(bodies.map((body) => body && messageOf(body))),
      );
    };
    more(firstReadsMax);
  }
}

function readLegacy(
  old: LegacyLog,
  commitLogOffsets: readonly number[],
  done: (messages: Messages) => void,
): void {
  const messages: (Uint8Array | undefined)[] = [];
  let left = commitLogOffsets.length;
  for (const [at, commitLogOffset] of commitLogOffsets.entries())
    old.read(commitLogOffset, (message) => {
      messages[at] = message;
      left -= 1;
      if (left === 0) done(messages);
    });
}

export const withoutTimeout = (origin: AppendOrigin): AppendOrigin => ({
  ...origin,
  timeout: Number.POSITIVE_INFINITY,
});

/** The end of the batch that starts at `from`, which is limited by count and by bytes. */
function appendEnd(bodies: readonly Uint8Array[], from: number): number {
  let end = from;
  let bytes = 0;
  for (const { length } of bodies.slice(from, from + commandsMax)) {
    bytes += length;
    if (end > from && bytes > entryBodyBytesMax) break;
    end += 1;
  }
  return end;
}

/** The response to an append of which nothing was stored. */
function refusalOf(error: Error, producer: AppendOrigin | undefined): RemotingResponse {
  if (producer !== undefined && error instanceof LogError && error.code === "pending-full")
    return refuse(responseCodes.systemBusy, error.message);
  const isTooLarge = error instanceof LogError && tooLarge.includes(error.code);
  return refuse(isTooLarge ? responseCodes.illegalMessage : responseCodes.notServing, error.message);
}
