import { deadLetterTopicOf, isBuiltInGroup } from "../protocol/codes.ts";
import type { BrokerState } from "./broker-state.ts";
import type { Subscription } from "./deliveries.ts";
import { ownerOf } from "./origins.ts";
import type { Queue } from "./queues.ts";

/** Stands for the group that a topic does not have yet. It has finished nothing. */
export const noGroup = "";

/**
 * The consumer groups that must finish a topic's messages: those that have progress on it and, for retries and dead
 * letters, the group that they belong to.
 */
export function groupsOf(state: BrokerState, topic: string): readonly string[] {
  const groups = new Set(state.readers.groupsOf(topic).keys()).add(ownerOf(topic) ?? noGroup);
  return [...groups].filter((group) => !isBuiltInGroup(group));
}

/** As `groupsOf`, but a topic without groups has `noGroup`. @param isSystemTopic if so, it waits for no group. */
export function waitersOf(state: BrokerState, topic: string, isSystemTopic: boolean): readonly string[] {
  const groups = groupsOf(state, topic);
  return groups.length > 0 || isSystemTopic ? groups : [noGroup];
}

/** The first message of a queue that a group has not been delivered. For a pull consumer, that it has not committed. */
export function nextOffset(state: BrokerState, { group, topic }: Subscription, queue: Queue): number {
  const progress = state.deliveries.of(group, topic);
  const next = progress === undefined ? state.consumed(group, topic, queue.id) : progress.next[queue.id];
  return Math.max(next ?? 0, queue.first);
}

/** The offset from which a group needs a queue. A popped message can leave it, as a copy for that group alone. */
export function neededOffset(state: BrokerState, group: string, queue: Queue): number {
  const { topic, id, first } = queue;
  if (group === noGroup) return first;
  // Dead letters are listed from their queue.
  const open = topic === deadLetterTopicOf(group) ? state.deliveries.of(group, topic)?.open : undefined;
  return open?.from(id, first).next().value?.offset ?? nextOffset(state, { group, topic }, queue);
}

/** Counts the messages of a queue before an offset that a group has not been delivered. */
export const countUndelivered = (state: BrokerState, group: string, queue: Queue, end: number): number =>
  Math.max(
    0,
    end - (group === noGroup ? queue.first : nextOffset(state, { group, topic: queue.topic }, queue)),
  );

/**
 * Whether no group loses a message if a queue starts at an offset.
 * @param before the entries before this commit log offset will be deleted.
 */
export function mayStartAt(state: BrokerState, queue: Queue, first: number, before: number): boolean {
  return groupsOf(state, queue.topic).every((group) => {
    if (neededOffset(state, group, queue) < first) return false;
    const open = state.deliveries.of(group, queue.topic)?.open.from(queue.id, queue.first) ?? [];
    for (const { offset, copy } of open) {
      if (offset >= first) break;
      if (copy === undefined || copy.at < before) return false;
    }
    return true;
  });
}
