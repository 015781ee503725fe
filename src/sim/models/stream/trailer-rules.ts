import type { Checkpoint, EntryTrailer, Stamp } from "../../../core/stream/entry-trailer.ts";
import type { Slot } from "./stream-formats.ts";
import {
  compare,
  type ModelSegment,
  originText,
  positionText,
  recordName,
  type StreamModel,
} from "./stream-model.ts";

/**
 * A checkpoint lists every client with a record at or after its horizon, and the position of that client's last
 * record. Otherwise a new owner would store a resent record again, or acknowledge one that is not stored.
 * Call it before the model receives the entry.
 */
export function checkTrailer(
  model: StreamModel,
  segment: ModelSegment,
  slots: readonly Slot[],
  trailer: EntryTrailer | undefined,
): void {
  if (trailer === undefined || segment.isClosed || segment !== model.segments.at(-1)) return;
  const { checkpoint, stamps } = trailer;
  const problem = typeof checkpoint === "number" ? undefined : checkpointProblem(model, checkpoint);
  if (problem !== undefined)
    model.fail(
      "writer-table-is-complete",
      `the checkpoint in entry ${segment.entries.length} ${problem}`,
      segment.node.sequence,
    );
  segment.stamps[segment.entries.length] = stamps;
  checkStamps(model, segment, slots, stamps);
}

/** A record is stamped with the client and the sequence number that it was sent with, by which a resend is recognised. */
function checkStamps(
  model: StreamModel,
  segment: ModelSegment,
  slots: readonly Slot[],
  stamps: readonly Stamp[],
): void {
  for (const [at, { kind, text }] of slots.entries()) {
    const sent = kind === "record" ? [...(model.originsOf(text) ?? [])] : [];
    const stamp = stamps.find(({ slot, count }) => slot <= at && at < slot + count);
    const actual = originText(stamp && { writer: stamp.writer, sequence: stamp.sequence + at - stamp.slot });
    if (sent.length === 0 || sent.includes(actual)) continue;
    const what = `was sent with ${sent.join(" or ")}, but entry ${segment.entries.length} stamps it with ${actual}`;
    model.fail("writer-table-is-complete", `${recordName(text)} ${what}`, segment.node.sequence, text);
  }
}

function checkpointProblem(model: StreamModel, { horizon, writers }: Checkpoint): string | undefined {
  const listed = new Map(writers.map(({ writer, runs }) => [writer, runs.at(-1)]));
  const checked = new Set<string>();
  for (const { stamp, segment, entryId } of newestFirst(model)) {
    const { writer, sequence, count, slot } = stamp;
    const first = { segment, entryId, slot };
    if (compare({ ...first, slot: slot + count - 1 }, horizon) < 0) break;
    if (checked.has(writer)) continue;
    checked.add(writer);
    const run = listed.get(writer);
    if (run?.sequence === sequence && run.count === count && compare(run.first, first) === 0) continue;
    const actual = run ? `${run.count} from number ${run.sequence} at ${positionText(run.first)}` : "none";
    const expected = `${count} from number ${sequence} at ${positionText(first)}`;
    return `has the horizon ${positionText(horizon)}. The last records of client ${writer} are ${expected}, but it lists ${actual}`;
  }
  return undefined;
}

function* newestFirst(
  model: StreamModel,
): Generator<{ readonly stamp: Stamp; readonly segment: number; readonly entryId: number }> {
  for (const { node, entries, stamps } of model.segments.toReversed())
    for (let entryId = entries.length - 1; entryId >= 0; entryId--)
      for (const stamp of stamps[entryId]?.toReversed() ?? [])
        yield { stamp, segment: node.sequence, entryId };
}
