import { assert } from "../base/assert.ts";
import type { StreamRecord } from "./record.ts";

/** An acknowledged entry of the segment that is being written, with its last record. */
interface Acknowledged {
  readonly entryId: number;
  readonly slot: number;
  readonly record: Pick<StreamRecord, "position">;
}

/** Called for every acknowledged entry. @param previous undefined for the first entry of a segment. */
export function checkAcknowledged(
  previous: Acknowledged | undefined,
  { entryId, slot, record }: Acknowledged,
): void {
  assert(entryId === (previous?.entryId ?? -1) + 1, "a segment's entries are acknowledged in order");
  assert(record.position === (previous?.record.position ?? 0) + slot + 1, "record positions have no gaps");
}

/** The completed segment's metadata names its last record, and readers stop there. */
export function checkCompleted(last: Acknowledged | undefined, recordsSent: number): void {
  assert(
    (last?.record.position ?? 0) === recordsSent,
    "a segment is completed only after all its records are stored",
  );
}

/** @param previous this writer's previous segment. Those of other writers are outside input. */
export function checkNextSegment(previous: number | undefined, sequence: number): void {
  assert(previous === undefined || sequence === previous + 1, "segment sequence numbers have no gaps");
}
