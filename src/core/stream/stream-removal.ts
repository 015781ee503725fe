import { type Task, wait } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import { asFault, type Fault } from "../io/faults.ts";
import { isMetadataFault } from "../io/metadata.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import { withLastUserRecord } from "./last-record.ts";
import type { AgeOf } from "./namespace-ages.ts";
import { otherOwnerOf, removeOrphanedLedger } from "./next-ledger.ts";
import { isCompletedName, isLegacyName, refuseLegacyNames, type Segment, sequenceOfName } from "./segment.ts";
import { aboutSegment } from "./stream-events.ts";
import { openLedger, type Retention, type StreamPorts } from "./stream-ports.ts";
import type { Creation, StreamCounters, StreamStore } from "./stream-store.ts";

/** A writer that takes a stream over during its deletion can add new segments, so deletion is retried. */
const removalRoundsMax = 10;

/**
 * Hides the records before a DLSN from readers. Only completed segments are marked; the one in progress keeps
 * all of its records. Disk space is freed by `removeExpired`.
 * @returns the position before which records are hidden: `before`, or the end of the completed segments if
 * that is earlier.
 */
export function* truncateStream({ store }: StreamPorts, stream: string, before: Dlsn): Task<Dlsn> {
  const { all, names, segments } = yield* store.read(stream);
  refuseLegacyNames(stream, names);
  if (yield* isReplaced(store, stream, segments))
    throw new StreamFault("no-such-stream", `stream ${stream} was deleted and created again`);
  for (const segment of all) {
    const { sequence, completed, truncation } = segment;
    if (completed === undefined || truncation === "truncated" || sequence > before.segment) continue;
    const { entryId, slot } = before;
    if (sequence < before.segment) yield* store.replace(stream, { ...segment, truncation: "truncated" });
    else yield* store.replace(stream, { ...segment, truncation: "partially", minActive: { entryId, slot } });
  }
  // Retention may have deleted the listed segments before they were read.
  const lastCompleted = Math.max(
    all.findLast(({ completed }) => completed !== undefined)?.sequence ?? 0,
    sequenceOfName(names.filter(isCompletedName).sort().at(-1) ?? "0"),
  );
  return before.segment <= lastCompleted ? before : { segment: lastCompleted + 1, entryId: 0, slot: 0 };
}

/** Whether what was read may belong to a later stream of the same name. @throws MetadataFault no-node. */
function* isReplaced(store: StreamStore, stream: string, creation: Creation): Task<boolean> {
  try {
    yield* store.checkNotReplaced(stream, creation);
    return false;
  } catch (fault) {
    if (isMetadataFault(fault, "bad-version")) return true;
    throw fault;
  }
}

/** Deletes a segment and its ledger. */
export function* removeSegment(ports: StreamPorts, stream: string, segment: Segment): Task<void> {
  yield* markTruncated(ports, stream, segment);
  yield* removeLedger(ports, stream, segment);
  yield* forgetSegment(ports, stream, segment);
}

/** Comes first, so that no reader mistakes the missing ledger for data loss. */
function* markTruncated({ store }: StreamPorts, stream: string, segment: Segment): Task<void> {
  if (segment.completed !== undefined && segment.truncation !== "truncated")
    yield* store.replace(stream, { ...segment, truncation: "truncated" });
}

function* removeLedger(ports: StreamPorts, stream: string, segment: Segment): Task<void> {
  const { ledgers, events } = ports;
  if ((yield* otherOwnerOf(ports, stream, segment.ledgerId)) === undefined)
    yield* wait<boolean>((done) => ledgers.remove(segment.ledgerId, done));
  events?.emit({ action: "deletes the ledger of", about: aboutSegment(stream, segment), isHandOver: true });
}

function* forgetSegment({ store, events }: StreamPorts, stream: string, segment: Segment): Task<void> {
  yield* store.forget(stream, segment);
  events?.emit({ action: "deletes", about: aboutSegment(stream, segment) });
}

/** Deletes a stream with its ledgers. @throws MetadataFault no-node when there is no such stream. */
export function* deleteStream(ports: StreamPorts, stream: string): Task<void> {
  let creation: Creation | undefined;
  for (let round = 0; round < removalRoundsMax; round++) {
    const found = yield* ports.store.read(stream);
    creation ??= found.segments;
    // Another client has completed the deletion.
    if (yield* isReplaced(ports.store, stream, creation)) return;
    const { all, names } = found;
    refuseLegacyNames(stream, names);
    try {
      if (all.length === 0) yield* removeOrphanedLedger(ports, stream, found);
      for (const segment of all) {
        const isOpen = segment.completed === undefined;
        if (isOpen && (yield* otherOwnerOf(ports, stream, segment.ledgerId)) === undefined)
          yield* fenceSegment(ports, segment);
        const ended = isOpen ? yield* completeAsTruncated(ports, stream, segment, found) : segment;
        yield* removeSegment(ports, stream, ended);
      }
    } catch (fault) {
      if (isMetadataFault(fault, "bad-version") || isMetadataFault(fault, "no-node")) continue;
      throw fault;
    }
    if (all.length === 0 && (yield* ports.store.remove(stream, creation))) return;
  }
  throw new StreamFault(
    "unavailable",
    `cannot delete stream ${stream} while it is being written: stop its writers first`,
  );
}

/** Fences the segment's ledger, so that its writer fails immediately. */
function* fenceSegment(ports: StreamPorts, { ledgerId }: Segment): Task<void> {
  try {
    (yield* openLedger(ports, ledgerId, true)).close();
  } catch (fault) {
    // A stream can be deleted even if its bookies are permanently lost.
    if (!(fault instanceof LedgerFault)) throw fault;
  }
}

/**
 * Ends a segment in progress without records, which needs no bookie. Otherwise a writer could complete it during the
 * deletion of its ledger, and it would appear to have lost its records.
 * @throws MetadataFault bad-version if a writer has changed the stream; no-node if it has deleted the segment.
 */
function* completeAsTruncated(
  { store, clock }: StreamPorts,
  stream: string,
  segment: Segment,
  counters: StreamCounters,
): Task<Segment> {
  const at = Math.floor(clock.wall() / millisecond);
  const completed = { lastTxid: counters.txid.last, at, lastEntryId: -1, lastSlot: -1, records: 0 };
  const truncated: Segment = { ...segment, completed, truncation: "truncated" };
  yield* store.complete(stream, truncated, counters);
  return truncated;
}

/**
 * Deletes segments that are truncated or expired, from the start of the stream up to the first one that is
 * neither. The newest completed segment is always kept, because it records how many segments and records the
 * stream has had.
 * @param sweep the ages as of a sweep, which also deletes the ledger of that segment.
 * @throws the fault of a ledger that cannot be deleted. Later ledgers are still deleted, but their segments stay
 * listed as truncated, because DistributedLog refuses a list with a gap.
 */
export function* removeExpired(
  ports: StreamPorts,
  stream: string,
  retention: Retention,
  sweep?: AgeOf,
): Task<void> {
  const { store } = ports;
  const creation = yield* store.creation(stream);
  const names = yield* store.completedNames(stream);
  const excess = yield* ledgersBeyondSize(ports, stream, retention);
  const ageOf = sweep ?? (retention.span === undefined ? () => 0 : yield* store.provenAges());
  const legacyNames = names.filter(isLegacyName);
  let failure: Fault | undefined;
  for (const name of sweep === undefined ? names.slice(0, -1) : names) {
    const dated = yield* store.datedSegment(stream, name);
    if (dated === undefined) continue;
    const { segment, storedIn } = dated;
    if (!excess.has(segment.ledgerId) && !isExpired(segment, retention, ageOf(storedIn))) break;
    refuseLegacyNames(stream, legacyNames);
    // The names of a deleted stream do not show which segment of its successor is the newest.
    if (yield* isReplaced(store, stream, creation)) break;
    const isNewest = name === names.at(-1);
    yield* markTruncated(ports, stream, segment);
    // Every later sweep finds it again.
    if (isNewest && (yield* ports.ledgers.metadataOf(segment.ledgerId)) === undefined) continue;
    try {
      const exact = yield* withLastUserRecord(ports, stream, segment);
      if (exact !== undefined && exact !== segment)
        yield* store.replace(stream, { ...exact, truncation: "truncated" });
      yield* removeLedger(ports, stream, segment);
    } catch (error) {
      failure = asFault(error);
    }
    if (failure === undefined && !isNewest) yield* forgetSegment(ports, stream, segment);
  }
  if (failure !== undefined) throw failure;
}

function* ledgersBeyondSize(
  ports: StreamPorts,
  stream: string,
  { bytesMax }: Retention,
): Task<ReadonlySet<bigint>> {
  const excess = new Set<bigint>();
  if (bytesMax === undefined) return excess;
  const { all, segments } = yield* ports.store.read(stream);
  // The sizes of a deleted stream say nothing about its successor.
  yield* ports.store.checkNotReplaced(stream, segments);
  let bytes = 0;
  for (const { ledgerId, completed } of all.toReversed()) {
    if (bytes >= bytesMax) excess.add(ledgerId);
    else if (completed !== undefined) bytes += (yield* ports.ledgers.metadataOf(ledgerId))?.length ?? 0;
  }
  return excess;
}

function isExpired(
  { completed, truncation }: Segment,
  { span, truncatedOnly }: Retention,
  age: Micros,
): boolean {
  if (completed === undefined) return false;
  if (truncation === "truncated") return true;
  return !truncatedOnly && span !== undefined && age > span;
}
