/**
 * A queue numbers its messages consecutively. Clients see a gap wherever the group was restored, because they may
 * hold the offsets of messages that were lost.
 *
 *     in the queue   0 .. 19                      20   21
 *     for clients    0 .. 19  (20 .. 49: lost)  1020 1021      { from: 20, shift: 1000 }
 */
export interface OffsetGap {
  /** The queue's offset of the first message after the restore. */
  readonly from: number;
  /** Is added to the offsets from there to the next gap. */
  readonly shift: number;
}

/** Neither field decreases from one gap to the next. */
export type OffsetGaps = readonly OffsetGap[];

export function toClientOffset(gaps: OffsetGaps, offset: number): number {
  return offset + (gaps.findLast(({ from }) => from <= offset)?.shift ?? 0);
}

/** An offset within a gap becomes that of the first message after the gap. */
export function toQueueOffset(gaps: OffsetGaps, clientOffset: number): number {
  const at = gaps.findLastIndex(({ from, shift }) => from + shift <= clientOffset);
  return Math.min(clientOffset - (gaps[at]?.shift ?? 0), gaps[at + 1]?.from ?? clientOffset);
}

/** A row of a queue's statistics. Apache's brokers send no `gaps`, and Apache's tools ignore them. */
export interface WithGaps {
  readonly gaps?: OffsetGaps;
}

export function messagesBetween({ gaps = [] }: WithGaps, from: number, to: number): number {
  return toQueueOffset(gaps, to) - toQueueOffset(gaps, from);
}

/** The offset that lies `count` messages before another. */
export function offsetBefore({ gaps = [] }: WithGaps, offset: number, count: number): number {
  return toClientOffset(gaps, toQueueOffset(gaps, offset) - count);
}
