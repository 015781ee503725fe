import { type Task, wait } from "../base/task.ts";
import { millisecond } from "../base/units.ts";
import type { ObservedAction } from "../io/events.ts";
import type { LedgerReader } from "../ledger/client/ledger-reader.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Entry } from "../ledger/protocol/entry.ts";
import { isTrailer } from "./entry-trailer.ts";
import { StreamFault } from "./fault.ts";
import type { LastRecord } from "./last-record.ts";
import { otherOwnerOf, removeOrphanedLedger } from "./next-ledger.ts";
import { decodeRecords } from "./record.ts";
import { isCompletedName, refuseLegacyNames, type Segment } from "./segment.ts";
import { aboutSegment } from "./stream-events.ts";
import { openForTakeover, type StreamPorts } from "./stream-ports.ts";
import { removeSegment } from "./stream-removal.ts";
import type { StreamCounters, StreamSegments } from "./stream-store.ts";

/** The end of a stream, where a new writer continues. */
export interface StreamEnd extends StreamCounters {
  readonly segments: StreamCounters["segments"];
  /** The sequence number of the next segment. */
  readonly nextSequence: number;
  readonly lastSegment: Segment | undefined;
  /** The number of records in all segments. */
  readonly records: number;
  readonly lastTxid: bigint;
  readonly isEnded: boolean;
}

/** Fences an in-progress segment and returns its last record; undefined if it has none. */
function* lastRecordOf(ports: StreamPorts, { ledgerId }: Segment): Task<LastRecord | undefined> {
  let reader: LedgerReader;
  try {
    reader = yield* openForTakeover(ports, ledgerId, { recover: true });
  } catch (fault) {
    // An earlier takeover found the segment empty and deleted its ledger, but did not finish.
    if (fault instanceof LedgerFault && fault.code === "no-such-ledger") return undefined;
    throw fault;
  }
  try {
    return yield* lastRecordIn(reader);
  } finally {
    reader.close();
  }
}

/** @throws StreamFault damaged. */
function* checkOwner(ports: StreamPorts, stream: string, { ledgerId, sequence }: Segment): Task<void> {
  const owner = yield* otherOwnerOf(ports, stream, ledgerId);
  if (owner === undefined) return;
  const text = `segment ${sequence} of stream ${stream} refers to ledger ${ledgerId}, which belongs to ${owner}`;
  throw new StreamFault(
    "damaged",
    `${text}. Check the namespace's binding; if the bookies were formatted, delete the stream`,
  );
}

function* lastRecordIn(reader: LedgerReader): Task<LastRecord | undefined> {
  const entryId = reader.lastAddConfirmed;
  if (entryId < 0) return undefined;
  const { payload } = yield* wait<Entry>((done) => reader.read(entryId, done));
  const records = decodeRecords(payload);
  const slot = records.findLastIndex((record, at) => at === 0 || !isTrailer(record));
  const record = records[slot];
  return record === undefined ? undefined : { record, entryId, slot };
}

/**
 * Makes this process the single writer of a stream. Fences the previous writer and completes the segment that
 * it left open, which contains every record that was acknowledged.
 */
export function* takeOver(ports: StreamPorts, stream: string, found: StreamSegments): Task<StreamEnd> {
  const inProgress = found.names.filter((name) => !isCompletedName(name));
  refuseLegacyNames(stream, inProgress);
  const values = { lastSegment: found.segments.last };
  ports.events?.emit({
    action: "starts to take over" satisfies ObservedAction,
    about: [`stream ${stream}`],
    values,
    isHandOver: true,
  });
  const segments = yield* removeOrphanedLedger(ports, stream, found);
  let counters: StreamCounters = { segments, txid: found.txid };
  let records = 0;
  let sequence = 0;
  let lastSegment: Segment | undefined;
  for (const segment of found.all) {
    let known = segment;
    if (segment.completed === undefined) {
      yield* checkOwner(ports, stream, segment);
      const last = yield* lastRecordOf(ports, segment);
      ports.events?.emit({
        action: "recovers",
        about: aboutSegment(stream, segment),
        values: { records: last?.record.position ?? 0 },
        isHandOver: true,
      });
      if (last === undefined) {
        // No reader has seen a record of it, so its sequence number can be reused. Delete the ledger too, or
        // it would leak.
        yield* removeSegment(ports, stream, segment);
        continue;
      }
      known = completedBy(segment, last, records, ports.clock.wall() / millisecond);
      counters = yield* ports.store.complete(stream, known, counters);
      ports.events?.emit({ action: "completes", about: aboutSegment(stream, segment), isHandOver: true });
    }
    records = Math.max(known.startRecords, records) + (known.completed?.records ?? 0);
    sequence = known.sequence;
    lastSegment = known;
  }
  const lastTxid = counters.txid.last;
  return {
    ...counters,
    nextSequence: sequence + 1,
    lastSegment,
    records,
    lastTxid,
    isEnded: lastTxid === endOfStreamTxid,
  };
}

/** The transaction id of the end-of-stream marker. */
export const endOfStreamTxid: bigint = 2n ** 63n - 1n;

export function completedBy(segment: Segment, last: LastRecord, startRecords: number, atMs: number): Segment {
  const { record, entryId, slot } = last;
  return {
    ...segment,
    startRecords,
    completed: {
      lastTxid: record.txid,
      at: Math.floor(atMs),
      lastEntryId: entryId,
      lastSlot: slot,
      records: record.position,
    },
  };
}
