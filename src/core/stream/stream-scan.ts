import { type Task, wait } from "../base/task.ts";
import { EntryStream } from "../ledger/client/entry-stream.ts";
import type { LedgerReader } from "../ledger/client/ledger-reader.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Entry } from "../ledger/protocol/entry.ts";
import { compareDlsn, type Dlsn } from "./dlsn.ts";
import { recordsDeleted } from "./fault.ts";
import { lastUserRecord } from "./last-record.ts";
import { decodeRecords, type StreamRecord } from "./record.ts";
import { oldestPosition, type Segment } from "./segment.ts";
import { openLedger, type StreamPorts } from "./stream-ports.ts";
import type { ReadRecord } from "./stream-reader.ts";

/** A segment that is not truncated, or only partially. */
export interface ActiveSegment {
  readonly segment: Segment;
  /** The earliest possible position of its first active record. */
  readonly first: Dlsn;
  /** How many records the stream had before this segment. */
  readonly before: number;
}

/** A record with its sequence id: its position, from 0, among all records that the stream has ever had. */
export interface ScannedRecord extends ReadRecord {
  readonly sequenceId: number;
}

export type ScanFrom = { readonly dlsn: Dlsn } | { readonly txid: bigint };

export function activeSegments(all: readonly Segment[]): readonly ActiveSegment[] {
  const active: ActiveSegment[] = [];
  let before = 0;
  for (const segment of all) {
    before = Math.max(before, segment.startRecords);
    const first = { segment: segment.sequence, ...segment.minActive };
    if (segment.truncation !== "truncated") active.push({ segment, first, before });
    before += segment.completed?.records ?? 0;
  }
  return active;
}

/**
 * Scans the records that a stream has now, without waiting for more.
 * @param each receives the records of one entry at a time, and is awaited. Returning false ends the scan.
 */
export function* scanStream(
  ports: StreamPorts,
  stream: string,
  all: readonly Segment[],
  from: ScanFrom,
  each: (records: readonly ScannedRecord[]) => Task<boolean>,
): Task<void> {
  for (const active of activeSegments(all)) {
    const { completed, sequence } = active.segment;
    const isBefore =
      "dlsn" in from
        ? sequence < from.dlsn.segment
        : completed !== undefined && completed.lastTxid < from.txid;
    if (isBefore) continue;
    try {
      if (!(yield* scanSegment(ports, active, from, each))) return;
    } catch (error) {
      throw yield* deletionOr(ports, stream, active.first, error);
    }
  }
}

/** The error to report for a segment that cannot be read: retention may have overtaken the scan. */
function* deletionOr({ store }: StreamPorts, stream: string, first: Dlsn, error: unknown): Task<unknown> {
  const code = error instanceof LedgerFault ? error.code : undefined;
  if (code !== "no-such-ledger" && code !== "no-such-entry") return error;
  const oldest = oldestPosition((yield* store.read(stream)).all);
  return oldest.segment > first.segment ? recordsDeleted(stream, first, oldest) : error;
}

/** @returns whether to continue with the next segment. */
function* scanSegment(
  ports: StreamPorts,
  { segment, first, before }: ActiveSegment,
  from: ScanFrom,
  each: (records: readonly ScannedRecord[]) => Task<boolean>,
): Task<boolean> {
  const start = "dlsn" in from && compareDlsn(from.dlsn, first) > 0 ? from.dlsn : first;
  const reader = yield* openLedger(ports, segment.ledgerId, false);
  try {
    const options = { from: start.entryId, to: reader.lastAddConfirmed, follow: false };
    const entries = new EntryStream(reader, ports.ledgers.limits, options);
    for (;;) {
      const entry = yield* wait<Entry | undefined>((done) => entries.next(done));
      if (entry === undefined) return true;
      const records = decodeRecords(entry.payload);
      const wanted: ScannedRecord[] = [];
      for (const [slot, { txid, payload, position, control, endOfStream }] of records.entries()) {
        const dlsn = { segment: segment.sequence, entryId: entry.entryId, slot };
        const isWanted = "txid" in from ? txid >= from.txid : true;
        if (control || endOfStream || !isWanted || compareDlsn(dlsn, start) < 0) continue;
        wanted.push({ dlsn, txid, payload, sequenceId: before + position - 1 });
      }
      if (wanted.length > 0 && !(yield* each(wanted))) return false;
      if (records.some(({ endOfStream }) => endOfStream)) return false;
    }
  } finally {
    reader.close();
  }
}

/** The newest confirmed record; undefined if no record is active. */
export function* lastRecordOf(ports: StreamPorts, all: readonly Segment[]): Task<ReadRecord | undefined> {
  // Segments are read one by one, so those before a truncated one may still appear to be active.
  const retained = all.slice(all.findLastIndex(({ truncation }) => truncation === "truncated") + 1);
  for (const { segment, first } of activeSegments(retained).toReversed()) {
    const reader = yield* openLedger(ports, segment.ledgerId, false);
    try {
      const last = yield* lastUserRecord(reader, { first: first.entryId });
      if (last === undefined) continue;
      const { record, entryId, slot } = last;
      const dlsn = { segment: segment.sequence, entryId, slot };
      if (compareDlsn(dlsn, first) >= 0) return { dlsn, txid: record.txid, payload: record.payload };
    } finally {
      reader.close();
    }
  }
  return undefined;
}

function* recordsAt(reader: LedgerReader, entryId: number): Task<readonly StreamRecord[]> {
  return decodeRecords((yield* wait<Entry>((done) => reader.read(entryId, done))).payload);
}

/** Counts the active records in [from, before). Usually reads at most two entries per segment. */
export function* countRecords(
  ports: StreamPorts,
  all: readonly Segment[],
  from: Dlsn,
  before: Dlsn,
): Task<number> {
  let count = 0;
  for (const { segment, first } of activeSegments(all)) {
    const start = compareDlsn(first, from) > 0 ? first : from;
    const nextSegment = { segment: segment.sequence + 1, entryId: 0, slot: 0 };
    const end = compareDlsn(nextSegment, before) < 0 ? nextSegment : before;
    if (start.segment !== segment.sequence || compareDlsn(start, end) >= 0) continue;
    count += yield* countInSegment(ports, segment, start, end);
  }
  return count;
}

/** Uses one reader for both positions, because the last add confirmed of an open ledger moves. */
function* countInSegment(ports: StreamPorts, segment: Segment, start: Dlsn, end: Dlsn): Task<number> {
  let reader: LedgerReader | undefined;
  function* open(): Task<LedgerReader> {
    reader ??= yield* openLedger(ports, segment.ledgerId, false);
    return reader;
  }
  try {
    const upToEnd = yield* recordsBefore(open, segment, end);
    // A failed read refreshes the reader's metadata, so the last add confirmed can still move.
    return Math.max(0, upToEnd - (yield* recordsBefore(open, segment, start)));
  } finally {
    reader?.close();
  }
}

/** The number of a segment's records before a position. Each record stores its position in the segment. */
function* recordsBefore(open: () => Task<LedgerReader>, segment: Segment, position: Dlsn): Task<number> {
  const isPastSegment = position.segment > segment.sequence;
  if (isPastSegment && segment.completed !== undefined) return segment.completed.records;
  if (!isPastSegment && position.entryId === 0 && position.slot === 0) return 0;
  const reader = yield* open();
  const { lastAddConfirmed } = reader;
  for (
    let entryId = isPastSegment ? lastAddConfirmed + 1 : position.entryId;
    entryId <= lastAddConfirmed;
    entryId++
  ) {
    const records = yield* recordsAt(reader, entryId);
    const next = records[entryId === position.entryId ? position.slot : 0];
    if (next !== undefined) return next.position - (next.control || next.endOfStream ? 0 : 1);
  }
  if (lastAddConfirmed < 0) return 0;
  return (yield* recordsAt(reader, lastAddConfirmed)).at(-1)?.position ?? 0;
}
