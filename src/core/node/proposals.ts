import { assert, required } from "../base/assert.ts";
import { type Entry, type EntryContent, recordOverheadBytes } from "../base/entry.ts";
import { type FaultCode, LogError } from "../base/errors.ts";
import { HighWaterMark } from "../base/high-water.ts";
import type { Done } from "../base/task.ts";
import { kibibyte } from "../base/units.ts";
import type { Admission, AppendBatch } from "../commitlog/admission.ts";

/** Where a client's entries ended up; `indexes` has one for each body, in order. */
export interface Appended {
  readonly term: number;
  readonly indexes: readonly number[];
  /**
   * The program's result for each entry, if the group has a program; undefined for one that is no longer
   * known.
   */
  readonly outcomes?: readonly (Uint8Array | undefined)[];
}

export interface ProposalLimits {
  readonly pendingAppendsMax: number;
  readonly pendingAppendBytesMax: number;
}

/** What `Proposals` needs from its group. */
export interface Proposer {
  /** The leader's admission check; undefined until it has applied its no-op. */
  readonly admission: Admission | undefined;
  /** Why an append must be rejected; undefined at a leader with space for `bytes` of records. */
  refusal(bytes: number): LogError | undefined;
  /** Passes contents to Raft, which synchronously calls `proposed` or `refused`. */
  propose(request: number, contents: readonly EntryContent[]): void;
  /** Sends this turn's proposals as one batch. */
  sendProposed(): void;
  /** Schedules `flush` after the pending input. */
  flushSoon(): void;
  termAt(index: number): number | undefined;
  outcomesOf(indexes: readonly number[]): Appended["outcomes"];
  readonly appliedIndex: number;
  duplicate(session: number, sequence: number, index: number): void;
  /** A queue reached a new maximum. */
  backlog(what: "appends" | "append-bytes", size: number, last: number): void;
}

/** An append that the leader has not proposed yet. */
interface Submitted {
  readonly batch: AppendBatch | undefined;
  readonly bytes: number;
  readonly done: Done<Appended>;
}

/** An append whose entries are in the leader's log. */
interface InLog {
  /** The append completes once this index is applied. */
  readonly lastIndex: number;
  readonly indexes: readonly number[];
  readonly bytes: number;
  readonly done: Done<Appended>;
}

/** What Raft is deciding on: one append, or several that were combined. */
interface Proposal {
  readonly appends: readonly Submitted[];
  readonly duplicateIndexes: readonly number[];
  isRejected: boolean;
}

/** The size of a proposal that combines appends. */
const combinedEntriesMax = 512;
const combinedBytesMax = 512 * kibibyte;

/**
 * In-flight appends. They first wait for the leader to be ready, then for their entries to be committed and
 * applied; only then is the client answered. Bounded in count and bytes, beyond which appends fail with
 * `pending-full`.
 */
export class Proposals {
  private readonly limits: ProposalLimits;
  private readonly proposer: Proposer;
  /** In arrival order. They are certainly not in the log, so they can be refused with a definite error. */
  private unproposed: Submitted[] = [];
  /** The record bytes of the unproposed appends. A nearly full disk must have space for all of them. */
  private unproposedBytes = 0;
  /**
   * In log order, except for duplicates, which may be anywhere. They are completed by index alone. That is
   * safe only because `abandon` empties the list when this node steps down: until then, no other entry can
   * take their indexes.
   */
  private inLog: InLog[] = [];
  private readonly peakAppends = new HighWaterMark();
  private readonly peakBytes = new HighWaterMark();
  /** The appends that have been accepted and have no result yet. Each gets exactly one. */
  private count = 0;
  /** The size of their bodies. */
  private bytes = 0;
  private requests = 0;
  /** Set only during a call of `Proposer.propose`. */
  private current: Proposal | undefined;
  private flushing = false;

  constructor(limits: ProposalLimits, proposer: Proposer) {
    this.limits = limits;
    this.proposer = proposer;
  }

  /** Appends in flight, for status and metrics. */
  get inFlight(): number {
    return this.count;
  }

  get unproposedBodies(): readonly Uint8Array[] {
    return this.unproposed.flatMap(({ batch }) => batch?.bodies ?? []);
  }

  /** A batch of client entries, or (undefined) the entry that opens a session, whose id is then its index. */
  submit(batch: AppendBatch | undefined, done: Done<Appended>): void {
    assert(this.count > 0 || this.bytes === 0, "without pending appends, no bytes are pending");
    let bytes = 0;
    for (const body of batch?.bodies ?? []) bytes += body.length;
    const recordBytes = recordBytesOf({ batch, bytes });
    const refusal =
      this.proposer.refusal(this.unproposedBytes + recordBytes) ?? this.queueError(batch, bytes);
    if (refusal !== undefined) return fail(done, refusal);
    this.count += 1;
    this.bytes += bytes;
    this.unproposedBytes += recordBytes;
    this.unproposed.push({ batch, bytes, done });
    if (this.peakAppends.rises(this.count)) this.proposer.backlog("appends", this.count, 1);
    if (this.peakBytes.rises(this.bytes)) this.proposer.backlog("append-bytes", this.bytes, bytes);
    if (this.unproposed.length === 1) this.proposer.flushSoon();
  }

  private queueError(batch: AppendBatch | undefined, bytes: number): LogError | undefined {
    const { pendingAppendsMax, pendingAppendBytesMax } = this.limits;
    if (this.count < pendingAppendsMax && this.bytes + bytes <= pendingAppendBytesMax) return undefined;
    // After `pending-full`, the client would retry until its timeout, and delay its later appends.
    if (bytes > pendingAppendBytesMax) {
      return new LogError(
        batch?.bodies.length === 1 ? "entry-too-large" : "batch-too-large",
        `${bytes} bytes exceed the leader's pendingAppendBytesMax of ${pendingAppendBytesMax}`,
      );
    }
    return new LogError("pending-full", `${this.count} appends with ${this.bytes} bytes are already pending`);
  }

  /** Proposes everything that waits, if the leader is ready. */
  flush(): void {
    const admission = this.proposer.admission;
    if (admission === undefined || this.unproposed.length === 0 || this.flushing) return;
    this.flushing = true;
    for (const appends of combinable(this.takeUnproposed())) {
      if (appends.length > 1 && this.admitCombined(admission, appends)) continue;
      for (const submitted of appends) this.admit(admission, submitted);
    }
    this.proposer.sendProposed();
    this.flushing = false;
    if (this.unproposed.length > 0) this.proposer.flushSoon();
  }

  /**
   * Proposes a configuration entry. On a full disk it may use the reserve, because it may be what frees
   * space.
   */
  configure(content: EntryContent, done: Done<Appended>): void {
    if (this.proposer.admission === undefined || this.flushing)
      return fail(done, new LogError("leader-not-ready", "the leader has not applied its log yet"));
    this.count += 1;
    this.propose([{ batch: undefined, bytes: 0, done }], [], [content]);
    this.proposer.sendProposed();
  }

  /** @returns whether Raft accepted the proposal. */
  private propose(
    appends: readonly Submitted[],
    duplicateIndexes: readonly number[],
    contents: readonly EntryContent[],
  ): boolean {
    const proposal: Proposal = { appends, duplicateIndexes, isRejected: false };
    this.requests += 1;
    this.current = proposal;
    this.proposer.propose(this.requests, contents);
    assert(this.current === undefined, "Raft accepts or rejects a proposal synchronously");
    return !proposal.isRejected;
  }

  private takeUnproposed(): Submitted[] {
    const { unproposed } = this;
    this.unproposed = [];
    this.unproposedBytes = 0;
    return unproposed;
  }

  private admit(admission: Admission, submitted: Submitted): void {
    const { batch } = submitted;
    const admitted =
      batch === undefined
        ? { kind: "admitted" as const, known: [], contents: [admission.sessionContent()] }
        : admission.admit(batch);
    if (admitted.kind === "refused") return this.refuse(submitted, admitted.error);
    const { known: duplicateIndexes, contents } = admitted;
    if (batch !== undefined) {
      duplicateIndexes.forEach((index, n) => {
        this.proposer.duplicate(admission.sessionOf(batch.session) ?? 0, batch.firstSequence + n, index);
      });
    }
    if (contents.length === 0) return this.awaitApplied(submitted, duplicateIndexes);
    // The disk may have filled up while the append was waiting.
    const refusal = this.proposer.refusal(recordBytesOf(submitted));
    if (refusal?.code === "disk-full") return this.refuse(submitted, refusal);
    this.propose([submitted], duplicateIndexes, contents);
  }

  /**
   * Proposes several appends in one step of Raft. A broker's producers send one message per request.
   * @returns false if nothing was proposed. Some of the appends may still be acceptable separately.
   */
  private admitCombined(admission: Admission, appends: readonly Submitted[]): boolean {
    const bodies: Uint8Array[] = [];
    let recordBytes = 0;
    for (const submitted of appends) {
      for (const body of submitted.batch?.bodies ?? []) bodies.push(body);
      recordBytes += recordBytesOf(submitted);
    }
    const admitted = admission.admit({ session: 0, firstSequence: 0, bodies });
    if (admitted.kind === "refused" || this.proposer.refusal(recordBytes) !== undefined) return false;
    return this.propose(appends, [], admitted.contents);
  }

  /** Raft appended the proposal. */
  proposed(request: number, entries: readonly Entry[]): void {
    const { appends, duplicateIndexes } = this.takeCurrent(request);
    const admission = required(
      this.proposer.admission,
      "an append is proposed only through the leader's admission check",
    );
    admission.appended(entries);
    let next = 0;
    for (const submitted of appends) {
      const indexes = duplicateIndexes.slice();
      const count = submitted.batch?.bodies.length ?? 1;
      while (indexes.length < count) indexes.push((entries[next++] as Entry).index);
      this.awaitApplied(submitted, indexes);
    }
    assert(next === entries.length, "every proposed entry belongs to an append");
  }

  /** Raft rejected the proposal: nothing was appended. */
  refused(request: number, code: FaultCode): void {
    const proposal = this.takeCurrent(request);
    proposal.isRejected = true;
    // Combined appends are proposed again, one by one.
    if (proposal.appends.length > 1) return;
    for (const submitted of proposal.appends)
      this.refuse(submitted, new LogError(code, "the leader cannot accept the append now"));
  }

  private takeCurrent(request: number): Proposal {
    assert(request === this.requests, "one proposal at a time");
    const current = required(this.current, "Raft answers a proposal once");
    this.current = undefined;
    return current;
  }

  private awaitApplied(submitted: Submitted, indexes: readonly number[]): void {
    const lastIndex = indexes.reduce((a, b) => Math.max(a, b), -1);
    const append = { lastIndex, indexes, bytes: submitted.bytes, done: submitted.done };
    if (lastIndex <= this.proposer.appliedIndex) return this.complete(append);
    this.inLog.push(append);
  }

  /** Everything up to `index` is applied: completes the appends that waited for it. */
  applied(index: number): void {
    let keep = 0;
    const { inLog } = this;
    // Nearly always a prefix is done and the rest is not; duplicates are the exception.
    const done: InLog[] = [];
    for (const append of inLog) {
      if (append.lastIndex <= index) done.push(append);
      else inLog[keep++] = append;
    }
    inLog.length = keep;
    for (const append of done) this.complete(append);
  }

  private complete(append: InLog): void {
    this.count -= 1;
    this.bytes -= append.bytes;
    const last = append.indexes[append.indexes.length - 1] as number;
    const term = required(this.proposer.termAt(last), "an applied entry has a term");
    const { indexes } = append;
    const outcomes = this.proposer.outcomesOf(indexes);
    append.done(undefined, outcomes === undefined ? { term, indexes } : { term, indexes, outcomes });
  }

  private refuse(submitted: Submitted, error: LogError): void {
    this.count -= 1;
    this.bytes -= submitted.bytes;
    fail(submitted.done, error);
  }

  /**
   * This node stepped down. Waiting appends were never proposed. Those in the log may still be committed or
   * truncated by another leader, so only a session makes their retry safe.
   */
  abandon(code: FaultCode): void {
    const unproposed = this.takeUnproposed();
    const { inLog } = this;
    this.inLog = [];
    for (const submitted of unproposed)
      this.refuse(submitted, new LogError(code, "this node is not the leader"));
    for (const append of inLog) {
      this.count -= 1;
      this.bytes -= append.bytes;
      fail(
        append.done,
        new LogError("outcome-unknown", "leadership was lost before the append was committed"),
      );
    }
  }
}

/**
 * Divides appends into groups, in order. Only appends outside a session share a group: in a session, each must
 * be in the log before the next is checked for duplicates.
 */
function combinable(appends: readonly Submitted[]): Submitted[][] {
  const groups: Submitted[][] = [];
  let open: Submitted[] | undefined;
  let [entries, bytes] = [0, 0];
  for (const submitted of appends) {
    const count = submitted.batch?.session === 0 ? submitted.batch.bodies.length : 0;
    entries += count;
    bytes += submitted.bytes;
    if (open !== undefined && count > 0 && entries <= combinedEntriesMax && bytes <= combinedBytesMax) {
      open.push(submitted);
      continue;
    }
    const group = [submitted];
    groups.push(group);
    open = count > 0 ? group : undefined;
    [entries, bytes] = [count, submitted.bytes];
  }
  return groups;
}

/** An upper bound of the records' size on disk. */
function recordBytesOf({ batch, bytes }: Pick<Submitted, "batch" | "bytes">): number {
  // An entry that opens a session needs space too, and less than this.
  return bytes + Math.max(batch?.bodies.length ?? 0, 1) * recordOverheadBytes;
}

function fail(done: Done<Appended>, error: LogError): void {
  done(error, undefined as never);
}
