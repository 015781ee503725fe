import { type Call, type Task, wait } from "../base/task.ts";
import { millisecond } from "../base/units.ts";
import type { ObservedAction } from "../io/events.ts";
import type { Watch } from "../io/metadata.ts";
import { EntryStream } from "../ledger/client/entry-stream.ts";
import type { LedgerReader } from "../ledger/client/ledger-reader.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Entry } from "../ledger/protocol/entry.ts";
import { AbandonedSegment } from "./abandoned-segment.ts";
import { compareDlsn, type Dlsn, firstDlsn } from "./dlsn.ts";
import { clientFaultOf, recordsDeleted, StreamFault } from "./fault.ts";
import { lastUserRecord, withLastUserRecord } from "./last-record.ts";
import { decodeRecords } from "./record.ts";
import { isWithoutRecords, lastDlsnOf, oldestPosition, type Segment } from "./segment.ts";
import { openAtLac, openLedger, type StreamPorts } from "./stream-ports.ts";
import type { StreamSegments } from "./stream-store.ts";
import { endOfStreamTxid } from "./takeover.ts";

/** A record as delivered to readers. */
export interface ReadRecord {
  readonly dlsn: Dlsn;
  readonly txid: bigint;
  readonly payload: Uint8Array;
}

/** A record with the ledger of its segment. A restore reuses DLSNs, but no ledger id. */
export interface LocatedRecord extends ReadRecord {
  readonly ledgerId: bigint;
}

/**
 * Where a reader starts: at the oldest retained record, at a DLSN, at the first retained record whose transaction id is at least `txid`, at the
 * current last record, or after it. With `resumes`, the caller has received the record before the DLSN, from `ledgerId` if it
 * knows that.
 */
export type ReadFrom =
  | { readonly dlsn: Dlsn; readonly resumes?: boolean; readonly ledgerId?: bigint | undefined }
  | { readonly txid: bigint }
  | "start"
  | "last"
  | "end";

const reopenDelay = 500 * millisecond;

interface OpenSegment {
  readonly segment: Segment;
  readonly reader: LedgerReader;
  readonly entries: EntryStream;
}

export interface StreamReaderOptions {
  /** With false, the reader ends after the records that were acknowledged before its first `next`. */
  readonly follow: boolean;
  /** With false, such a reader ends after the confirmed records instead, so it never recovers a ledger. */
  readonly recover?: boolean;
  /** The first record that the caller has appended since it asked for "end". The reader starts there at the latest. */
  readonly firstOwnAppend?: Call<Dlsn | undefined> | undefined;
}

/**
 * Delivers a stream's records in order and exactly once, across all segments, and waits for new ones. It fails if its
 * next record has been deleted.
 */
export class StreamReader {
  readonly stream: string;
  private readonly ports: StreamPorts;
  /** Every wanted record before this position has been read. */
  private from: Dlsn = firstDlsn;
  /**
   * Whether the reader owes its caller every record from `from` on. One that was given no DLSN begins at whatever is
   * retained when it first opens a segment, or waits for one.
   */
  private isPositioned = false;
  /** The records before this position are truncated, although their ledger is being read. */
  private activeFrom: Dlsn = firstDlsn;
  /** A record from `from` on has been deleted. It is final. */
  private hasGap = false;
  private txid: bigint | undefined;
  private begin: ReadFrom | undefined;
  private ledger: OpenSegment | undefined;
  /** The segment that is being read or opened. */
  private current: Segment | undefined;
  private readonly ready: LocatedRecord[] = [];
  private closed = false;
  /** Ends a wait for the next segment. */
  private wake: (() => void) | undefined;
  private segments: readonly Segment[] = [];
  /** Whether a watch on the segment list is active. */
  private isWatching = false;
  /** The ledger of an empty in-progress segment that has been deleted, or is about to be. */
  private emptyLedger: bigint | undefined;
  private readonly resumes: boolean;
  private readonly follow: boolean;
  private readonly mayRecover: boolean;
  private readonly firstOwnAppend: StreamReaderOptions["firstOwnAppend"];
  /** Without `follow`: the last entry to read of the segment that was in progress at the start. */
  private bound:
    | { readonly ledgerId: bigint; readonly entryId: number; readonly isConfirmed: boolean }
    | undefined;
  /** The ledger that is being examined to find that bound. */
  private probe: LedgerReader | undefined;
  private abandoned: AbandonedSegment | undefined;
  private isFinished = false;
  /** The end-of-stream marker has been read. Records before it in its entry are still delivered. */
  private isAtMarker = false;
  /** The zxid that created the stream in which the reader has its position. */
  private createdIn: bigint | undefined;
  /** The last segment of which an entry was read. Only a restore takes its sequence number from it. */
  private lastRead: Pick<Segment, "sequence" | "ledgerId"> | undefined;

  constructor(
    ports: StreamPorts,
    stream: string,
    from: ReadFrom,
    { follow, recover = true, firstOwnAppend }: StreamReaderOptions = { follow: true },
  ) {
    this.follow = follow;
    this.mayRecover = recover;
    this.firstOwnAppend = firstOwnAppend;
    this.ports = ports;
    this.stream = stream;
    this.begin = from;
    this.resumes = typeof from === "object" && "dlsn" in from && from.resumes === true;
    if (typeof from === "object" && "dlsn" in from && from.ledgerId !== undefined)
      this.lastRead = { sequence: from.dlsn.segment, ledgerId: from.ledgerId };
  }

  /** Whether bookies store records within the reader's bound that their writer has not confirmed. */
  get isAwaitingConfirmation(): boolean {
    const reader = this.ledger?.reader ?? this.probe;
    const { bound } = this;
    if (bound === undefined || reader?.ledgerId !== bound.ledgerId) return false;
    return !reader.isClosed && reader.lastAddConfirmed < bound.entryId;
  }

  /**
   * @returns the next records, at least one; undefined once the reader is closed or has reached its end.
   * @throws StreamFault no-such-stream, end-of-stream, records-deleted, damaged, unavailable.
   */
  *next(): Task<readonly LocatedRecord[] | undefined> {
    try {
      while (!this.closed) {
        if (this.ready.length > 0) return this.ready.splice(0);
        if (this.hasGap)
          throw recordsDeleted(this.stream, this.from, oldestPosition(yield* this.listSegments()));
        if (this.isAtMarker) throw new StreamFault("end-of-stream", `stream ${this.stream} has ended`);
        if (this.isFinished) break;
        try {
          yield* this.advance();
        } catch (error) {
          if (!(yield* this.isRemoved(error))) throw error;
        }
      }
      this.abandoned?.close();
      return undefined;
    } catch (error) {
      if (this.closed) return undefined;
      throw clientFaultOf(this.stream, error);
    }
  }

  private *advance(): Task<void> {
    this.ledger ??= yield* this.nextLedger();
    const { ledger } = this;
    if (ledger === undefined) return;
    const { reader, entries, segment } = ledger;
    // The reader was closed while this ledger was being opened.
    if (this.closed || this.isFinished) return reader.close();
    const entry = yield* wait<Entry | undefined>((done) => entries.next(done));
    if (entry !== undefined) return this.decodeEntry(segment, entry.entryId, entry.payload);
    if (segment.ledgerId === this.bound?.ledgerId) this.isFinished = true;
    if (!reader.isClosed) return;
    // The segment is finished.
    this.finishSegment(segment, reader.lastAddConfirmed < 0);
  }

  /** Whether the current segment was deleted, because it was truncated or empty. If so, the reader leaves it. */
  private *isRemoved(error: unknown): Task<boolean> {
    const { current } = this;
    const code = error instanceof LedgerFault ? error.code : undefined;
    const hasNoLedger = code === "no-such-ledger";
    if ((!hasNoLedger && code !== "no-such-entry") || current === undefined || this.closed) return false;
    const all = yield* this.listSegments();
    const known = all.find(({ ledgerId }) => ledgerId === current.ledgerId);
    const isRetained = known !== undefined && known.truncation !== "truncated";
    if (isRetained && (known.completed !== undefined || !hasNoLedger)) return false;
    // A reader that is still seeking starts again with the current segments.
    if (this.begin !== undefined) this.isWatching = false;
    const oldest = oldestPosition(all);
    if (
      known?.completed === undefined &&
      current.completed === undefined &&
      current.sequence >= oldest.segment
    ) {
      this.finishSegment(current, true);
      return true;
    }
    this.ledger?.reader.close();
    this.ledger = undefined;
    // No watch reports a truncation, and the list of a reader without `follow` must not grow.
    this.segments = this.segments.map((one) =>
      one.ledgerId === current.ledgerId || one.sequence < oldest.segment
        ? { ...(all.find(({ ledgerId }) => ledgerId === one.ledgerId) ?? one), truncation: "truncated" }
        : one,
    );
    return true;
  }

  /** An in-progress segment that stays empty is deleted, and the next one reuses its sequence number. */
  private finishSegment({ sequence, ledgerId, completed }: Segment, isEmpty: boolean): void {
    this.ledger?.reader.close();
    this.ledger = undefined;
    if (isEmpty && completed === undefined) this.emptyLedger = ledgerId;
    else this.from = { segment: sequence + 1, entryId: 0, slot: 0 };
    // A restore has undone the record that the caller resumes after.
    if (this.resumes && this.from.segment === sequence)
      this.from = { segment: sequence, entryId: 0, slot: 0 };
  }

  private decodeEntry(segment: Segment, entryId: number, payload: Uint8Array): void {
    this.lastRead = segment;
    for (const [slot, record] of decodeRecords(payload).entries()) {
      const dlsn = { segment: segment.sequence, entryId, slot };
      if (record.endOfStream && !this.follow) {
        this.isFinished = true;
        return;
      }
      this.isAtMarker = record.endOfStream;
      if (this.isAtMarker) return;
      const isWanted =
        compareDlsn(dlsn, this.from) >= 0 && (this.txid === undefined || record.txid >= this.txid);
      if (record.control || !isWanted) continue;
      this.hasGap = compareDlsn(dlsn, this.activeFrom) < 0;
      if (this.hasGap) return;
      this.ready.push({ dlsn, ledgerId: segment.ledgerId, txid: record.txid, payload: record.payload });
    }
    this.moveTo({ segment: segment.sequence, entryId: entryId + 1, slot: 0 });
  }

  private moveTo(position: Dlsn): void {
    if (compareDlsn(position, this.from) > 0) this.from = position;
  }

  /** Whether the segments before `sequence`, which are deleted, had a record that the reader owes its caller. */
  private *missesRecords(all: readonly Segment[], sequence: number): Task<boolean> {
    const { from, bound, stream } = this;
    if (!this.isPositioned || from.segment >= sequence) return false;
    const isBound = all.some((one) => one.sequence === from.segment && one.ledgerId === bound?.ledgerId);
    if (isBound && bound !== undefined && from.entryId > bound.entryId) return false;
    for (let deleted = sequence - 1; deleted >= from.segment; deleted--) {
      const last = yield* this.lastOfDeleted(all.find((one) => one.sequence === deleted));
      if (last === undefined) {
        const forgotten = yield* this.ports.store.lastForgotten(stream);
        return forgotten === undefined || forgotten.sequence < deleted || !isBefore(forgotten.last, from);
      }
      if (!isWithoutRecords(last)) return !isBefore(last, from);
    }
    return false;
  }

  /** @returns undefined if the segment is no longer listed. */
  private *lastOfDeleted(listed: Segment | undefined): Task<Dlsn | undefined> {
    const last = listed && lastDlsnOf(listed);
    if (listed === undefined || (last !== undefined && isBefore(last, this.from))) return last;
    // Retention corrects the metadata before it deletes the ledger.
    const segment =
      (yield* withLastUserRecord(this.ports, this.stream, listed)) ??
      (yield* this.listSegments()).find(({ ledgerId }) => ledgerId === listed.ledgerId);
    return segment && lastDlsnOf(segment);
  }

  /** Opens the next segment, or waits if there is none yet. */
  private *nextLedger(): Task<OpenSegment | undefined> {
    if (!this.follow && this.begin !== undefined) yield* this.findBound(this.begin);
    if (this.isFinished) return undefined;
    const read = (): Task<readonly Segment[]> => this.readSegments();
    const all = this.follow
      ? yield* this.begin === undefined ? read() : this.ports.store.readCurrent(read)
      : this.segments;
    if (this.begin !== undefined) yield* this.seek(this.begin, all);
    if (this.begin !== undefined)
      this.ports.events?.emit({
        action: "starts to read" satisfies ObservedAction,
        about: [`stream ${this.stream}`],
        values: { ...this.from, follow: this.follow },
      });
    this.begin = undefined;
    const segment = all.find(
      ({ sequence, truncation, completed, ledgerId }) =>
        sequence >= this.from.segment &&
        truncation !== "truncated" &&
        (completed !== undefined || ledgerId !== this.emptyLedger),
    );
    const start =
      segment === undefined ? afterTruncated(all) : { segment: segment.sequence, ...segment.minActive };
    this.hasGap = yield* this.missesRecords(all, start.segment);
    if (this.hasGap) return undefined;
    // Only the ledger shows whether a partial truncation has hidden any record from the reader's position on.
    this.moveTo(this.isPositioned ? { segment: start.segment, entryId: 0, slot: 0 } : start);
    this.activeFrom = start;
    if (segment === undefined) {
      this.isPositioned = true;
      this.isFinished = !this.follow;
      // The marker may have been deleted with its segment.
      const last = all.at(-1);
      this.isAtMarker =
        this.follow && last?.truncation === "truncated" && last.completed?.lastTxid === endOfStreamTxid;
      if (this.isWatching && !this.closed && !this.isAtMarker)
        yield* wait<void>((done) => this.sleep(() => done(undefined, undefined)));
      return undefined;
    }
    const { sequence } = segment;
    this.current = segment;
    const reader = yield* this.open(segment);
    if (reader === undefined) return undefined;
    this.isPositioned = true;
    const from = this.from.segment === sequence ? this.from.entryId : 0;
    const to = segment.ledgerId === this.bound?.ledgerId ? this.bound.entryId : Number.POSITIVE_INFINITY;
    const options = { from, to, follow: true };
    return { segment, reader, entries: new EntryStream(reader, this.ports.ledgers.limits, options) };
  }

  /** @returns undefined if a reader that follows must try again, because too few bookies responded. */
  private *open({ ledgerId }: Segment): Task<LedgerReader | undefined> {
    const { bound } = this;
    if (bound?.ledgerId === ledgerId && bound.isConfirmed)
      return yield* openAtLac(this.ports, ledgerId, bound.entryId);
    try {
      return yield* openLedger(this.ports, ledgerId, false, !this.follow);
    } catch (error) {
      if (!(this.follow && error instanceof LedgerFault && error.code === "bookies-unavailable")) throw error;
    }
    if (this.closed) return undefined;
    const { clock } = this.ports;
    const timer = clock.at(clock.monotonic() + reopenDelay, () => this.wake?.());
    yield* wait<void>((done) => this.sleep(() => done(undefined, undefined)));
    timer.cancel();
    return undefined;
  }

  /** Fixes the segments and the last entry that a reader without `follow` delivers. */
  private *findBound(begin: ReadFrom): Task<void> {
    this.segments = yield* this.listSegments();
    if (begin === "end") this.isFinished = true;
    const last = this.segments.at(-1);
    if (last === undefined || last.completed !== undefined || this.isFinished) return;
    const { ledgerId } = last;
    try {
      const probe = yield* this.mayRecover
        ? openAtLac(this.ports, ledgerId, -1)
        : openLedger(this.ports, ledgerId, false, !this.follow);
      this.probe = probe;
      const entry = this.mayRecover ? yield* probe.readLastUnconfirmed() : undefined;
      // DistributedLog's writers confirm their records with a control record, which nothing confirms in turn.
      const isControl = entry !== undefined && decodeRecords(entry.payload).every(({ control }) => control);
      const entryId = entry === undefined ? probe.lastAddConfirmed : entry.entryId - Number(isControl);
      this.bound = { ledgerId, entryId, isConfirmed: entryId <= probe.lastAddConfirmed };
      // An earlier attempt may have found another segment.
      this.abandoned?.close();
      if (entry !== undefined && !this.closed)
        this.abandoned = new AbandonedSegment(
          this.ports,
          this.stream,
          ledgerId,
          () => this.isAwaitingConfirmation,
        );
      // The last record is found through the last add confirmed.
      if (begin === "last" && !this.closed) yield* probe.awaitEntry(entryId);
      return;
    } catch (error) {
      if (!(error instanceof LedgerFault && error.code === "no-such-ledger")) throw error;
    } finally {
      this.probe?.close();
      this.probe = undefined;
    }
    const current = (yield* this.listSegments()).find((segment) => segment.ledgerId === ledgerId);
    // Retention may have deleted the segment and all before it, so the list is outdated.
    if (current === undefined || current.completed !== undefined) return yield* this.findBound(begin);
    // The segment was empty, and a new writer is deleting it.
    this.segments = this.segments.slice(0, -1);
  }

  /** A position in a deleted stream would skip records of its successor. */
  private *listSegments(watch?: Watch): Task<readonly Segment[]> {
    const { store } = this.ports;
    let found = yield* store.read(this.stream, watch);
    // A list with a watch may be stale.
    if (watch !== undefined && (yield* this.lostPosition(found))) found = yield* store.read(this.stream);
    // Retention has deleted the listed segments before they were read, so later ones exist.
    while (found.all.length === 0 && found.names.length > 0) found = yield* store.read(this.stream);
    const { all, segments } = found;
    this.createdIn ??= segments.createdIn;
    if (segments.createdIn !== this.createdIn)
      throw new StreamFault(
        "no-such-stream",
        `stream ${this.stream} was deleted and created again, or restored: read it from its start, or from a position that it has`,
      );
    const lost = yield* this.lostPosition(found);
    if (lost !== undefined) throw new StreamFault("bad-arguments", lost);
    return all;
  }

  /**
   * Apache's readers accept no gap in the sequence numbers, so a restored stream reuses those of lost segments.
   * @returns why the reader would skip their records; undefined if it would not.
   */
  private *lostPosition({ all, segments }: StreamSegments): Task<string | undefined> {
    const { begin, lastRead, stream } = this;
    const next = { segment: Math.max(segments.last, all.at(-1)?.sequence ?? 0) + 1, entryId: 0, slot: 0 };
    const lost = (sequence: number): string =>
      `stream ${stream} lacks the reader's segment ${sequence}. If it was restored, continue from ${Math.min(sequence, next.segment)}:0:0, or from an earlier position if it has been written since`;
    if (lastRead !== undefined) {
      const { sequence, ledgerId } = lastRead;
      const isReplaced = all.some((one) => one.sequence === sequence && one.ledgerId !== ledgerId);
      return isReplaced || sequence >= next.segment ? lost(sequence) : undefined;
    }
    if (typeof begin !== "object" || !("dlsn" in begin) || compareDlsn(begin.dlsn, next) <= 0)
      return undefined;
    return this.resumes || (yield* this.ports.store.isRestored(stream))
      ? lost(begin.dlsn.segment)
      : undefined;
  }

  /** Rereads the list only after a change, because there may be thousands of segments. */
  private *readSegments(): Task<readonly Segment[]> {
    if (this.isWatching) return this.segments;
    this.isWatching = true;
    try {
      const all = yield* this.listSegments(() => {
        this.isWatching = false;
        this.wake?.();
      });
      this.segments = all;
      return all;
    } catch (error) {
      this.isWatching = false;
      throw error;
    }
  }

  private sleep(done: () => void): void {
    this.wake = () => {
      this.wake = undefined;
      this.ports.clock.soon(done);
    };
  }

  private *seek(from: ReadFrom, all: readonly Segment[]): Task<void> {
    if (from === "start") return;
    if (from === "last" || from === "end") {
      const last = yield* this.lastRecord(all);
      const own = this.firstOwnAppend && (yield* wait(this.firstOwnAppend));
      if (last === undefined) return;
      this.from = from === "last" ? last : { ...last, slot: last.slot + 1 };
      if (own !== undefined && compareDlsn(own, this.from) < 0) this.from = own;
    } else if ("dlsn" in from) {
      this.moveTo(from.dlsn);
      this.isPositioned = true;
    } else {
      this.txid = from.txid;
      const first = all.find(({ completed }) => completed === undefined || completed.lastTxid >= from.txid);
      const sequence = first?.sequence ?? (all[all.length - 1]?.sequence ?? 0) + 1;
      this.from = { segment: sequence, entryId: 0, slot: 0 };
    }
  }

  /** The newest confirmed record. Undefined in an empty stream. */
  private *lastRecord(all: readonly Segment[]): Task<Dlsn | undefined> {
    for (const segment of [...all].reverse()) {
      const { sequence, ledgerId, truncation } = segment;
      if (ledgerId === this.emptyLedger && segment.completed === undefined) continue;
      if (truncation === "truncated") {
        // Segments are read one by one, so earlier ones may still appear to be active.
        this.from = { segment: sequence + 1, entryId: 0, slot: 0 };
        return undefined;
      }
      this.current = segment;
      // The metadata of a completed segment may name a control record as its last, so read the ledger.
      const reader = yield* openLedger(this.ports, ledgerId, false, !this.follow);
      try {
        let entryId = reader.lastAddConfirmed;
        // The bound is confirmed by now, unless the ledger was closed before it. Later records are not delivered.
        if (ledgerId === this.bound?.ledgerId)
          entryId = reader.isClosed ? Math.min(entryId, this.bound.entryId) : this.bound.entryId;
        const last = yield* lastUserRecord(reader, { last: entryId });
        if (last !== undefined) return { segment: sequence, entryId: last.entryId, slot: last.slot };
      } finally {
        reader.close();
      }
    }
    return undefined;
  }

  close(): void {
    this.closed = true;
    this.ledger?.reader.close();
    this.probe?.close();
    this.abandoned?.close();
    this.wake?.();
  }
}

/** The deletion of a stream completes its last segment with entry -1, whatever it holds. */
function isBefore(last: Dlsn, from: Dlsn): boolean {
  return last.entryId >= 0 && compareDlsn(last, from) < 0;
}

function afterTruncated(all: readonly Segment[]): Dlsn {
  const last = all.findLast(({ truncation }) => truncation === "truncated");
  return { segment: (last?.sequence ?? 0) + 1, entryId: 0, slot: 0 };
}
