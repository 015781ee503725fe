import type { Task } from "../base/task.ts";
import { wait } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import { millisecond } from "../base/units.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { Dlsn } from "./dlsn.ts";
import { StreamFault } from "./fault.ts";
import { otherOwnerOf } from "./next-ledger.ts";
import type { Segment } from "./segment.ts";
import type { Retention, StreamPorts } from "./stream-ports.ts";
import { openLedger } from "./stream-ports.ts";

/** A stream that is deleted may get new segments meanwhile, from a writer that takes it over again. */
const removalRoundsMax = 10;

/**
 * Readers no longer get the records before a place. Only completed segments are marked: of the one in progress all records stay.
 * The room is freed when the stream's writer next begins a segment.
 */
export function* truncateStream({ store }: StreamPorts, stream: string, before: Dlsn): Task<void> {
  const { all } = yield* store.read(stream);
  for (const segment of all) {
    const { sequence, completed, truncation, minActive } = segment;
    if (completed === undefined || truncation === "truncated" || sequence > before.segment) continue;
    const { entryId, slot } = before;
    const isFurther = entryId > minActive.entryId || (entryId === minActive.entryId && slot > minActive.slot);
    if (sequence < before.segment) yield* store.replace(stream, { ...segment, truncation: "truncated" });
    else if (isFurther)
      yield* store.replace(stream, { ...segment, truncation: "partially", minActive: { entryId, slot } });
  }
}

/** Removes a segment and its ledger. It is marked first, so that no reader takes the ledger's absence for damage. */
export function* removeSegment(ports: StreamPorts, stream: string, segment: Segment): Task<void> {
  const { store, ledgers } = ports;
  if (segment.completed !== undefined && segment.truncation !== "truncated")
    yield* store.replace(stream, { ...segment, truncation: "truncated" });
  if ((yield* otherOwnerOf(ports, stream, segment.ledgerId)) === undefined)
    yield* wait<boolean>((done) => ledgers.remove(segment.ledgerId, done));
  yield* store.forget(stream, segment);
}

/** Deletes a stream with its ledgers. @throws MetadataFault no-node when there is no such stream. */
export function* deleteStream(ports: StreamPorts, stream: string): Task<void> {
  for (let round = 0; round < removalRoundsMax; round++) {
    const { all } = yield* ports.store.read(stream);
    if (all.length === 0 && (yield* ports.store.remove(stream))) return;
    for (const segment of all) {
      const isOpen = segment.completed === undefined;
      if (isOpen && (yield* otherOwnerOf(ports, stream, segment.ledgerId)) === undefined)
        yield* shutOut(ports, segment);
      yield* removeSegment(ports, stream, segment);
    }
  }
  throw new StreamFault(
    "unavailable",
    `stream ${stream} is being written all the time: stop its writers first`,
  );
}

/** Whoever writes the segment learns at once that it is over. */
function* shutOut(ports: StreamPorts, { ledgerId }: Segment): Task<void> {
  try {
    (yield* openLedger(ports, ledgerId, true)).close();
  } catch (fault) {
    // A stream whose bookies are gone for good can be deleted all the same.
    if (!(fault instanceof LedgerFault)) throw fault;
  }
}

/**
 * Removes segments that are truncated or too old, from the stream's beginning up to the first one that is neither. The newest
 * completed segment always stays: it says how many segments and records the stream had.
 * @returns how many are gone.
 */
export function* removeExpired(ports: StreamPorts, stream: string, retention: Retention): Task<number> {
  const { store, clock } = ports;
  const names = yield* store.completedNames(stream);
  let removed = 0;
  for (const name of names.slice(0, -1)) {
    const segment = yield* store.segment(stream, name);
    if (segment !== undefined && !isExpired(segment, retention, clock.wall())) break;
    if (segment === undefined) continue;
    yield* removeSegment(ports, stream, segment);
    removed += 1;
  }
  return removed;
}

function isExpired(
  { completed, truncation }: Segment,
  { span, truncatedOnly }: Retention,
  now: Micros,
): boolean {
  if (completed === undefined) return false;
  if (truncation === "truncated") return true;
  return !truncatedOnly && span !== undefined && now - completed.at * millisecond > span;
}
