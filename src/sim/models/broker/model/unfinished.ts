import type { Queue, StateModel } from "./state.ts";

/** The groups that must finish a topic's messages. A tool's group is none of them. */
export function groupsOf(state: StateModel, topic: string): readonly string[] {
  const readers = [...state.offsets.values(), ...state.subscriptions.values()].filter(
    (one) => one.topic === topic,
  );
  const owner = /^%(?:RETRY|DLQ)%(.+)/.exec(topic)?.[1] ?? [];
  const groups = new Set(readers.map(({ group }) => group).concat(owner));
  return [...groups].filter((group) => !/^(|TOOLS_CONSUMER|CID_RMQ_SYS_.*)$/.test(group));
}

/** The first message of a queue that a group has neither been delivered nor committed. */
export function undeliveredFrom(state: StateModel, group: string, { topic, id, first }: Queue): number {
  const popped = state.subscription(group, topic);
  return Math.max(first, (popped === undefined ? state.committed(group, topic, id) : popped.next[id]) ?? 0);
}

/**
 * Whether a group would lose a message if a queue started at an offset, and the entries before a commit log offset
 * were deleted. A dead letter is lost to its listing once it leaves its queue.
 */
export function wouldLose(state: StateModel, queue: Queue, first: number, before: number): boolean {
  return groupsOf(state, queue.topic).some((group) => {
    const dropped = (state.subscription(group, queue.topic)?.open ?? []).filter(
      (one) => one.queue === queue.id && one.offset >= queue.first && one.offset < first,
    );
    return (
      undeliveredFrom(state, group, queue) < first ||
      dropped.some(({ copy }) => (copy?.at ?? -1) < before || queue.topic === `%DLQ%${group}`)
    );
  });
}
