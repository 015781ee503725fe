import { LogError } from "../base/errors.ts";
import { type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import { pause } from "../io/pause.ts";
import { EntryStream } from "../ledger/client/entry-stream.ts";
import type { LedgerReader } from "../ledger/client/ledger-reader.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Entry } from "../ledger/protocol/entry.ts";
import { decodeTrailer, type EntryTrailer } from "./entry-trailer.ts";
import { otherOwnerOf } from "./next-ledger.ts";
import { decodeRecords } from "./record.ts";
import { type Segment, sequenceOfName } from "./segment.ts";
import { aboutSegment } from "./stream-events.ts";
import { openForTakeover, type StreamPorts } from "./stream-ports.ts";
import { WriterTable, writerIdleMax } from "./writer-table.ts";

/** At about 35 bytes each, a full checkpoint takes 280 KiB. */
const defaultRunsMax = 8_192;
/** Appends wait for a takeover, so it reads only a few segments, and none for a table that costs little. */
const idleSegmentsMax = 4;
const smallTableRunsMax = 16;
/** How long a takeover repeats a read that no bookie has served. Its clients abandon it after 10 s. */
const rereadSpan: Micros = second;
const rereadPause: Micros = 250 * millisecond;

/**
 * Rebuilds the writer table from a stream's last segment, which is completed. If that is truncated, unreadable or
 * has no trailers, the table starts empty, with its horizon after the segment.
 */
export function* recoverWriters(
  ports: StreamPorts,
  stream: string,
  last: Segment | undefined,
  runsMax: number = defaultRunsMax,
): Task<WriterTable> {
  const trailers =
    last === undefined || last.truncation === "truncated" ? [] : yield* readTrailers(ports, stream, last);
  const sequence = last?.sequence ?? 0;
  const checkpoint = trailers[0]?.checkpoint;
  if (typeof checkpoint !== "object") {
    if (last !== undefined)
      ports.events?.emit({ action: "finds no writer table in", about: aboutSegment(stream, last) });
    return new WriterTable({ horizon: { segment: sequence + 1, entryId: 0, slot: 0 }, writers: [] }, runsMax);
  }
  const table = new WriterTable(checkpoint, runsMax);
  const now = Math.floor(ports.clock.wall() / second);
  for (const { entryId, stamps } of trailers) table.add(sequence, entryId, stamps, now);
  if (table.runCount > smallTableRunsMax) yield* evictIdle(ports, stream, table);
  return table;
}

/** No owner may last long enough to observe that a writer is idle, but the proven age of its segment shows it too. */
function* evictIdle({ store }: StreamPorts, stream: string, table: WriterTable): Task<void> {
  const ageOf = yield* store.provenAges();
  const names = yield* store.completedNames(stream);
  for (let reads = 0; reads < idleSegmentsMax; reads++) {
    const idlest = table.idlestSegment ?? Number.POSITIVE_INFINITY;
    // If that segment has been deleted, a later one proves as much.
    const name = names.find((one) => sequenceOfName(one) >= idlest);
    const dated = name === undefined ? undefined : yield* store.datedSegment(stream, name);
    if (dated === undefined || ageOf(dated.storedIn) <= writerIdleMax) return;
    table.evictUpTo(dated.segment.sequence);
  }
}

interface StoredTrailer extends EntryTrailer {
  readonly entryId: number;
}

/** The trailers from the last checkpoint on, or none. */
function* readTrailers(
  ports: StreamPorts,
  stream: string,
  { ledgerId }: Segment,
): Task<readonly StoredTrailer[]> {
  let reader: LedgerReader | undefined;
  try {
    if ((yield* otherOwnerOf(ports, stream, ledgerId)) !== undefined) return [];
    const opened = yield* openForTakeover(ports, ledgerId, { recover: false });
    reader = opened;
    // The ledger's metadata may be on other servers than the stream's, and stale.
    if (!opened.isClosed) yield* wait<number>((done) => opened.update(done));
    if (!reader.isClosed) return [];
    return yield* readWithRetries(ports, reader);
  } catch (error) {
    // The loss of old records must not keep the stream from accepting new ones.
    const isUnreadable =
      error instanceof LedgerFault
        ? error.code !== "metadata-unavailable" && error.code !== "client-closed"
        : error instanceof LogError;
    if (isUnreadable) return [];
    throw error;
  } finally {
    reader?.close();
  }
}

/** Without the table, every record that was in flight has an unknown outcome, so a brief outage is worth a wait. */
function* readWithRetries(ports: StreamPorts, reader: LedgerReader): Task<readonly StoredTrailer[]> {
  const { clock } = ports;
  const deadline = clock.monotonic() + rereadSpan;
  for (;;) {
    try {
      return yield* readFromCheckpoint(ports, reader);
    } catch (error) {
      const mayPass = error instanceof LedgerFault && error.code === "bookies-unavailable";
      if (!mayPass || clock.monotonic() >= deadline) throw error;
    }
    yield* pause(clock, rereadPause);
  }
}

function* readFromCheckpoint({ ledgers }: StreamPorts, reader: LedgerReader): Task<readonly StoredTrailer[]> {
  const lastId = reader.lastAddConfirmed;
  const last = lastId < 0 ? undefined : parse(yield* wait<Entry>((done) => reader.read(lastId, done)));
  if (last === undefined) return [];
  const from = typeof last.checkpoint === "number" ? Math.max(0, lastId - last.checkpoint) : lastId;
  const entries = new EntryStream(reader, ledgers.limits, { from, to: lastId - 1, follow: false });
  const trailers: StoredTrailer[] = [];
  while (from + trailers.length < lastId) {
    const entry = yield* wait<Entry | undefined>((done) => entries.next(done));
    const trailer = entry && parse(entry);
    if (trailer === undefined) return [];
    trailers.push(trailer);
  }
  return [...trailers, last];
}

function parse({ entryId, payload }: Entry): StoredTrailer | undefined {
  const trailer = decodeTrailer(decodeRecords(payload));
  return trailer && { ...trailer, entryId };
}
