import { progressOf } from "../consume/consumer-progress.ts";
import type { BrokerState } from "./broker-state.ts";
import type { Topic } from "./entries.ts";
import { isGroupTopic } from "./origins.ts";
import { movesGroups } from "./placement.ts";
import type { Queue } from "./queues.ts";

/** A message that a change of a topic's queues would make unreachable, or let a later one overtake. */
export interface ResizeHazard {
  /** `hides`: every group has finished the message, but one that starts later or is reset could not read it. */
  readonly kind: "strands" | "reorders" | "hides";
  readonly queue: number;
  /** A consumer group that has not finished with it. Undefined if there is none. */
  readonly group: string | undefined;
}

/** Its producers may select queues by keys that the broker does not see. */
const isMarkedOrdered = ({ order, attributes }: Topic): boolean =>
  order === true || attributes?.["message.type"] === "FIFO";

export const removesQueues = (from: Topic, to: Topic): boolean => to.readQueues < from.readQueues;

/** Whether a change can have a hazard at all. */
const isResize = (from: Topic, to: Topic): boolean => removesQueues(from, to) || movesGroups(from, to);

/**
 * Brokers may find different hazards in the same state, but all or none find one. That of a removed queue comes first,
 * because it remains when the groups have caught up, and cannot be forced.
 */
export function resizeHazardOf(state: BrokerState, to: Topic): ResizeHazard | undefined {
  const from = state.topics.get(to.name);
  if (from === undefined || !isResize(from, to)) return undefined;
  return removalHazardOf(state, to) ?? (movesGroups(from, to) ? orderHazardOf(state, from) : undefined);
}

function removalHazardOf(state: BrokerState, to: Topic): ResizeHazard | undefined {
  const unsettled = unsettledIn(state, to, ({ id, end }) => (id >= to.readQueues ? end : 0));
  if (unsettled !== undefined) return { kind: "strands", ...unsettled };
  const retained = state.queuesOf(to.name).find(({ id, first, end }) => id >= to.readQueues && first < end);
  return retained && { kind: "hides", queue: retained.id, group: undefined };
}

/** The hazard of any change that moves a topic's message groups. */
export function orderHazardOf(state: BrokerState, topic: Topic): ResizeHazard | undefined {
  // Retries and dead letters have no order.
  if (isGroupTopic(topic.name)) return undefined;
  const unsettled = unsettledIn(state, topic, (queue) =>
    isMarkedOrdered(topic) ? queue.end : state.placement.orderedEnd(queue),
  );
  return unsettled && { kind: "reorders", ...unsettled };
}

/** @param limitOf the offset before which the messages of a queue must be settled. */
function unsettledIn(
  state: BrokerState,
  { name }: Topic,
  limitOf: (queue: Queue) => number,
): Omit<ResizeHazard, "kind"> | undefined {
  const groups = state.readers.groupsOf(name);
  if (groups.size === 0) {
    const unread = state.queuesOf(name).find((queue) => queue.first < limitOf(queue));
    return unread && { queue: unread.id, group: undefined };
  }
  for (const group of groups.keys())
    for (const { queue, consumerOffset, pullOffset } of progressOf(state, group, name)) {
      // A message in flight outlives its expiry from the queue.
      const unsettled = consumerOffset < pullOffset ? consumerOffset : Math.max(pullOffset, queue.first);
      if (unsettled < limitOf(queue)) return { queue: queue.id, group };
    }
  return undefined;
}
