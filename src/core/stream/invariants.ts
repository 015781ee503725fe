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

/** @param floor a transaction id that the writer has accepted before these records. */
export function checkSent(floor: bigint, records: readonly Pick<StreamRecord, "txid">[]): void {
  assert(records.length > 0, "an entry has a record");
  let previous = floor;
  for (const { txid } of records) {
    assert(txid >= previous, "a writer's transaction ids never decrease");
    previous = txid;
  }
}

/** Called when a writer has responded to all of its records. */
export function checkIdle(waitingBytes: number, pendingBytes: number): void {
  assert(waitingBytes === 0 && pendingBytes === 0, "an idle writer counts no pending bytes");
}

/** Called whenever a proxy client ends a write. */
export function checkPending(writes: number, bytes: number): void {
  assert(writes >= 0 && bytes >= 0, "a write ends only once");
  assert(writes > 0 || bytes === 0, "an idle client counts no pending bytes");
}
