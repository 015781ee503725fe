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
export const isResize = (from: Topic, to: Topic): boolean => removesQueues(from, to) || movesGroups(from, to);

/** Brokers may find different hazards in the same state, but all or none find one. */
export function resizeHazardOf(state: BrokerState, to: Topic): ResizeHazard | undefined {
  const from = state.topics.get(to.name);
  if (from === undefined || !isResize(from, to)) return undefined;
  // Retries and dead letters have no order.
  const keepsOrder = !movesGroups(from, to) || isGroupTopic(to.name);
  /** The messages before this offset must be settled. */
  const limitOf = (queue: Queue): number => {
    if (queue.id >= to.readQueues) return queue.end;
    if (keepsOrder) return 0;
    return isMarkedOrdered(from) ? queue.end : state.placement.orderedEnd(queue);
  };
  const hazard = ({ id }: Queue, group?: string): ResizeHazard => ({
    kind: id >= to.readQueues ? "strands" : "reorders",
    queue: id,
    group,
  });
  const groups = state.readers.groupsOf(to.name);
  if (groups.size === 0) {
    const unread = state.queuesOf(to.name).find((queue) => queue.first < limitOf(queue));
    return unread && hazard(unread);
  }
  for (const group of groups.keys())
    for (const { queue, consumerOffset, pullOffset } of progressOf(state, group, to.name)) {
      // A message in flight outlives its expiry from the queue.
      const unsettled = consumerOffset < pullOffset ? consumerOffset : Math.max(pullOffset, queue.first);
      if (unsettled < limitOf(queue)) return hazard(queue, group);
    }
  const retained = state.queuesOf(to.name).find(({ id, first, end }) => id >= to.readQueues && first < end);
  return retained && { kind: "hides", queue: retained.id, group: undefined };
}
