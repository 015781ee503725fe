import type { Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import { orElse } from "../index/message-index.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { type Queue, retains } from "../state/queues.ts";

/** How far a consumer group has come in one queue. */
export interface QueueProgress {
  readonly queue: Queue;
  /** The offset of the first message that is not acknowledged. */
  readonly consumerOffset: number;
  /** The offset of the first message that is not delivered. */
  readonly pullOffset: number;
}

export function progressOf(state: BrokerState, group: string, topic: string): readonly QueueProgress[] {
  const popped = state.deliveries.of(group, topic);
  return state.queuesOf(topic).map((queue) => {
    const pullOffset = popped?.next[queue.id] ?? state.consumed(group, topic, queue.id) ?? queue.first;
    return {
      queue,
      pullOffset,
      consumerOffset: popped?.open.from(queue.id, 0).next().value?.offset ?? pullOffset,
    };
  });
}

/** Where a pull consumer continues: at the first retained message that its group has not acknowledged. */
export function resumeOffsetOf(
  state: BrokerState,
  group: string,
  { topic, id, first }: Queue,
): number | undefined {
  const popped = state.deliveries.of(group, topic);
  const next = popped?.next[id];
  if (next === undefined) return state.consumed(group, topic, id);
  return popped?.open.from(id, first).next().value?.offset ?? Math.max(first, next);
}

/** The store time of the message at an offset; 0 if it is not retained, or not indexed now. */
export function* storeTimeAt({ index }: BrokerContext, queue: Queue, offset: number): Task<number> {
  if (!retains(queue, offset)) return 0;
  if (offset === queue.end - 1) return queue.newest.storedAt;
  const [entry] = yield* orElse(index.entries(queue, offset, 1), []);
  return entry?.storedAt ?? 0;
}

/** The retained messages from a group's first unacknowledged one to the end of the queue. */
export const lagOf = ({ queue, consumerOffset }: QueueProgress): number =>
  Math.max(0, queue.end - Math.max(queue.first, consumerOffset));

export interface Lags {
  readonly lags: readonly { readonly group: string; readonly topic: string; readonly lag: number }[];
  readonly isTruncated: boolean;
}
const lagsMax = 1_000;
/** Queues that `lagsOf` examines, in a few milliseconds. */
const lagWorkMax = 16_000;

/** The lag of each group on each topic, as far as it can be computed in one turn. */
export function lagsOf(state: BrokerState): Lags {
  const lags = [];
  let work = 0;
  for (const group of state.readers.groups())
    for (const topic of state.readers.topicsOf(group).keys()) {
      if (lags.length === lagsMax || work >= lagWorkMax) return { lags, isTruncated: true };
      const progress = progressOf(state, group, topic);
      work += 1 + progress.length;
      if (progress.length > 0)
        lags.push({ group, topic, lag: progress.reduce((sum, queue) => sum + lagOf(queue), 0) });
    }
  return { lags, isTruncated: false };
}
