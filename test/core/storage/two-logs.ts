import { type Entry, emptyLogEnd } from "#core/base/entry";
import { batchHeaderBytes, segmentHeaderBytes } from "#core/storage/format/format";
import { endOfAll } from "#soak/storage/log-script";
import type { MemoryDisk } from "#soak/storage/memory-disk";
import { entriesOf, logOf } from "./corrupt-log.ts";

const first = "g0/segment-0000000000";

/**
 * A follower's log, whose first five records came in one batch, as during catch-up, and a leader's log that
 * differs from index 1 on. From 3 on, the term reveals the difference. By their terms, the earlier ones could
 * be the follower's.
 */
export const own: readonly Entry[] = entriesOf(
  [
    [1, [100]],
    [2, [100, 100, 100]],
    [4, [100, 100]],
  ],
  emptyLogEnd,
);
export const leaders: readonly Entry[] = [
  ...own.slice(0, 1),
  ...entriesOf(
    [
      [3, [100, 100]],
      [5, [100, 100, 100]],
    ],
    endOfAll(own.slice(0, 1), emptyLogEnd),
    9,
  ),
];

/** The follower's disk. */
export function ownDisk(): MemoryDisk {
  return logOf([
    [
      [1, [100]],
      [2, [100, 100, 100]],
      [4, [100]],
    ],
    [[4, [100]]],
  ]).disk;
}

/**
 * Toggles a bit in the header of record 1, which makes the rest of its batch unreadable or readable again.
 */
export function flipRecord1(disk: MemoryDisk): void {
  disk.flip(first, segmentHeaderBytes + batchHeaderBytes + (own[0] as Entry).size + 20);
}
