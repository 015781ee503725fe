import type { Task } from "../base/task.ts";
import { wait } from "../base/task.ts";
import { EntryStream } from "../ledger/client/entry-stream.ts";
import type { LedgerReader } from "../ledger/client/ledger-reader.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Entry } from "../ledger/protocol/entry.ts";
import type { Dlsn } from "./dlsn.ts";
import { compareDlsn, firstDlsn } from "./dlsn.ts";
import { StreamFault, streamFaultOf } from "./fault.ts";
import { decodeRecords } from "./record.ts";
import type { Segment } from "./segment.ts";
import type { StreamPorts } from "./stream-ports.ts";
import { openLedger } from "./stream-ports.ts";

/** A record as delivered to readers. */
export interface ReadRecord {
  readonly dlsn: Dlsn;
  readonly txid: bigint;
  readonly payload: Uint8Array;
}

/**
 * Where a reader starts: at a DLSN, at the first record whose transaction id is at least `txid`, at the
 * current last record, or after it.
 */
export type ReadFrom = { readonly dlsn: Dlsn } | { readonly txid: bigint } | "last" | "end";

interface OpenSegment {
  readonly segment: Segment;
  readonly reader: LedgerReader;
  readonly entries: EntryStream;
}

/** Delivers a stream's records in order and exactly once, across all segments, and waits for new ones. */
export class StreamReader {
  readonly stream: string;
  private readonly ports: StreamPorts;
  private from: Dlsn = firstDlsn;
  private txid: bigint | undefined;
  private begin: ReadFrom | undefined;
  private ledger: OpenSegment | undefined;
  /** The segment that is being read or opened. */
  private current: Segment | undefined;
  private readonly ready: ReadRecord[] = [];
  private closed = false;
  /** Ends a wait for the next segment. */
  private wake: (() => void) | undefined;
  private segments: readonly Segment[] = [];
  /** Whether a watch on the segment list is active. */
  private isWatching = false;
  /** The ledger of an empty in-progress segment that has been deleted, or is about to be. */
  private emptyLedger: bigint | undefined;

  constructor(ports: StreamPorts, stream: string, from: ReadFrom) {
    this.ports = ports;
    this.stream = stream;
    this.begin = from;
  }

  /**
   * @returns the next records, at least one; undefined once the reader is closed.
   * @throws StreamFault no-such-stream, end-of-stream, damaged, unavailable.
   */
  *next(): Task<readonly ReadRecord[] | undefined> {
    try {
      while (!this.closed) {
        if (this.ready.length > 0) return this.ready.splice(0);
        try {
          yield* this.advance();
        } catch (error) {
          if (!(yield* this.isRemoved(error))) throw error;
        }
      }
      return undefined;
    } catch (error) {
      if (this.closed) return undefined;
      throw streamFaultOf(this.stream, error);
    }
  }

  private *advance(): Task<void> {
    this.ledger ??= yield* this.nextLedger();
    const { ledger } = this;
    if (ledger === undefined) return;
    const { reader, entries, segment } = ledger;
    const entry = yield* wait<Entry | undefined>((done) => entries.next(done));
    if (entry !== undefined) return this.decodeEntry(segment, entry.entryId, entry.payload);
    if (!reader.isClosed) return;
    // The segment is finished.
    this.finishSegment(segment, reader.lastAddConfirmed < 0);
  }

  /**
   * Whether the current segment was deleted, because it was truncated or empty. If so, the reader skips it.
   */
  private *isRemoved(error: unknown): Task<boolean> {
    const { current } = this;
    const code = error instanceof LedgerFault ? error.code : undefined;
    const hasNoLedger = code === "no-such-ledger";
    if ((!hasNoLedger && code !== "no-such-entry") || current === undefined || this.closed) return false;
    const { all } = yield* this.ports.store.read(this.stream);
    const known = all.find(({ ledgerId }) => ledgerId === current.ledgerId);
    const isRetained = known !== undefined && known.truncation !== "truncated";
    if (isRetained && (known.completed !== undefined || !hasNoLedger)) return false;
    this.finishSegment(current, true);
    return true;
  }

  /** An in-progress segment that stays empty is deleted, and the next one reuses its sequence number. */
  private finishSegment({ sequence, ledgerId, completed }: Segment, isEmpty: boolean): void {
    this.ledger?.reader.close();
    this.ledger = undefined;
    if (isEmpty && completed === undefined) this.emptyLedger = ledgerId;
    else this.from = { segment: sequence + 1, entryId: 0, slot: 0 };
  }

  private decodeEntry(segment: Segment, entryId: number, payload: Uint8Array): void {
    for (const [slot, record] of decodeRecords(payload).entries()) {
      const dlsn = { segment: segment.sequence, entryId, slot };
      if (record.endOfStream) throw new StreamFault("end-of-stream", `stream ${this.stream} has ended`);
      const isWanted =
        compareDlsn(dlsn, this.from) >= 0 && (this.txid === undefined || record.txid >= this.txid);
      if (!record.control && isWanted) this.ready.push({ dlsn, txid: record.txid, payload: record.payload });
    }
  }

  /** Opens the next segment, or waits if there is none yet. */
  private *nextLedger(): Task<OpenSegment | undefined> {
    const all = yield* this.readSegments();
    if (this.begin !== undefined) yield* this.seek(this.begin, all);
    this.begin = undefined;
    const segment = all.find(
      ({ sequence, truncation, completed, ledgerId }) =>
        sequence >= this.from.segment &&
        truncation !== "truncated" &&
        (completed !== undefined || ledgerId !== this.emptyLedger),
    );
    if (segment === undefined) {
      if (this.isWatching && !this.closed)
        yield* wait<void>((done) => this.sleep(() => done(undefined, undefined)));
      return undefined;
    }
    const { minActive, sequence } = segment;
    const start = { segment: sequence, ...minActive };
    if (compareDlsn(start, this.from) > 0) this.from = start;
    this.current = segment;
    const reader = yield* openLedger(this.ports, segment.ledgerId, false);
    const from = this.from.segment === sequence ? this.from.entryId : 0;
    const options = { from, to: Number.POSITIVE_INFINITY, follow: true };
    return { segment, reader, entries: new EntryStream(reader, this.ports.ledgers.limits, options) };
  }

  /** Rereads the list only after a change, because there may be thousands of segments. */
  private *readSegments(): Task<readonly Segment[]> {
    if (this.isWatching) return this.segments;
    this.isWatching = true;
    try {
      const { all } = yield* this.ports.store.read(this.stream, () => {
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
    if (from === "last" || from === "end") {
      const last = yield* this.lastRecord(all);
      if (last === undefined) return;
      this.from = from === "last" ? last : { ...last, slot: last.slot + 1 };
    } else if ("dlsn" in from) this.from = from.dlsn;
    else {
      this.txid = from.txid;
      const first = all.find(({ completed }) => completed === undefined || completed.lastTxid >= from.txid);
      const sequence = first?.sequence ?? (all[all.length - 1]?.sequence ?? 0) + 1;
      this.from = { segment: sequence, entryId: 0, slot: 0 };
    }
  }

  /** The newest confirmed record. Undefined in an empty stream. */
  private *lastRecord(all: readonly Segment[]): Task<Dlsn | undefined> {
    for (const { sequence, completed, ledgerId } of [...all].reverse()) {
      if (completed !== undefined)
        return { segment: sequence, entryId: completed.lastEntryId, slot: completed.lastSlot };
      const reader = yield* openLedger(this.ports, ledgerId, false);
      try {
        let entryId = yield* reader.readLastAddConfirmed();
        for (; entryId >= 0; entryId--) {
          const entry = yield* wait<Entry>((done) => reader.read(entryId, done));
          const slot = decodeRecords(entry.payload).findLastIndex(({ control }) => !control);
          if (slot >= 0) return { segment: sequence, entryId, slot };
        }
      } finally {
        reader.close();
      }
    }
    return undefined;
  }

  close(): void {
    this.closed = true;
    this.ledger?.reader.close();
    this.wake?.();
  }
}
