import type { Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import type { Located } from "../index/message-index.ts";
import { expiringParts, type Offsets } from "../state/copied-ranges.ts";
import { isBookkeepingTopic } from "../state/origins.ts";
import type { Queue } from "../state/queues.ts";
import { neededOffset, waitersOf } from "../state/unfinished.ts";

/** Queues that are looked at in one turn, and at most in one entry. */
export const queuesPerStep = 128;

/** What the deletion of the entries before a commit log offset means for a queue. */
export interface Expiring {
  /** The first message that was stored at or after that offset. */
  readonly young: Located | undefined;
  /** The messages that could no longer be read. */
  readonly parts: readonly Offsets[];
}

export function* findExpiring({ index }: BrokerContext, queue: Queue, before: number): Task<Expiring> {
  const young = yield* index.firstWith(queue, "commitLogOffset", before);
  const old = { from: queue.first, to: young?.offset ?? queue.end };
  return { young, parts: expiringParts(queue.copies, old, before) };
}

/** Whether a topic's messages may expire although it has no consumer group, as traces and replies do. */
export const isSystemTopic = ({ messaging }: BrokerContext, topic: string): boolean =>
  isBookkeepingTopic(topic) || messaging.systemTopics.includes(topic);

export const waitersFor = (context: BrokerContext, topic: string): readonly string[] =>
  waitersOf(context.state, topic, isSystemTopic(context, topic));

/** The offset from which any group needs a queue. */
export const neededFrom = (context: BrokerContext, queue: Queue): number =>
  waitersFor(context, queue.topic).reduce(
    (least, group) => Math.min(least, neededOffset(context.state, group, queue)),
    queue.end,
  );

/** The parts from an offset on. */
export const partsFrom = (parts: readonly Offsets[], offset: number): readonly Offsets[] =>
  parts.flatMap(({ from, to }) => (to > offset ? [{ from: Math.max(from, offset), to }] : []));
