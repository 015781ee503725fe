import type { Dlsn } from "../../core/stream/dlsn.ts";
import type { Segment } from "../../core/stream/segment.ts";

/**
 * Checks segment metadata against the records. DistributedLog's readers stop at a missing sequence number,
 * and use these fields to count records.
 * @param dlsns the positions of all records of the stream, in order. @returns the first error.
 */
export function findSegmentError(segments: readonly Segment[], dlsns: readonly Dlsn[]): string | undefined {
  let records = 0;
  for (const [at, { sequence, completed, startRecords }] of segments.entries()) {
    if (sequence !== at + 1) return `found segment ${sequence} where ${at + 1} was expected`;
    const inside = dlsns.filter(({ segment }) => segment === sequence);
    const last = inside.at(-1);
    if (completed === undefined) continue;
    const recorded = [completed.records, completed.lastEntryId, completed.lastSlot, startRecords].join("/");
    const counted = [inside.length, last?.entryId, last?.slot, records].join("/");
    if (recorded !== counted)
      return `segment ${sequence} has the metadata ${recorded}, but its records give ${counted}`;
    records += inside.length;
  }
  return undefined;
}
