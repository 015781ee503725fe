import type { Task } from "../../base/task.ts";
import type { MessageIndex } from "../index/message-index.ts";
import { clockToleranceMs, type Queue } from "./queues.ts";

/**
 * The offset of a queue's first message that was stored at or after a time, or else its end.
 *
 * If a clock was wrong, the store times reach that time more than once:
 *
 *     clock ahead:   10 11 [99] 13 14 [15 16]      clock behind:   14 [15 16] 2 [18 19]      time: 15
 *
 * The block that comes closest to the time is the right one. Of blocks that are about as close, the first is
 * chosen, because repeating messages does less harm than skipping them. The end counts as stored `now`.
 */
export function* offsetAtTime(
  index: MessageIndex,
  queue: Queue,
  { time, now }: { readonly time: number; readonly now: number },
): Task<number> {
  const { clockSteps } = queue;
  const blocks: { readonly offset: number; earliest: number }[] = [];
  for (let at = 0; at <= clockSteps.length; at++) {
    const oldest = clockSteps[at - 1]?.after ?? queue.oldest;
    const newest = clockSteps[at]?.before ?? queue.newest;
    const previous = blocks.at(-1);
    if (previous !== undefined && oldest.storedAt >= time) {
      previous.earliest = Math.min(previous.earliest, oldest.storedAt);
      continue;
    }
    const found = yield* index.firstWith(queue, "storedAt", time, { oldest, newest });
    if (found !== undefined) blocks.push({ offset: found.offset, earliest: found.storedAt });
  }
  if (blocks.length === 0 || queue.newest.storedAt < time) blocks.push({ offset: queue.end, earliest: now });
  return blocks.reduce((best, block) => (block.earliest + clockToleranceMs < best.earliest ? block : best))
    .offset;
}
