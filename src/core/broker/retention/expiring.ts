import type { Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import { isIncomplete, type Located } from "../index/message-index.ts";
import { expiringParts, type Offsets } from "../state/copied-ranges.ts";
import { isBookkeepingTopic } from "../state/origins.ts";
import type { Queue } from "../state/queues.ts";
import { neededOffset, waitersOf } from "../state/unfinished.ts";

/** Queues that are looked at in one turn, and at most in one entry. */
export const queuesPerStep = 128;

/** What the deletion of the entries before a commit log offset means for a queue. */
export interface Expiring {
  /** The first message that was stored at or after that offset. It may skip deleted ones. */
  readonly young: Located | undefined;
  /** The messages that could no longer be read. */
  readonly parts: readonly Offsets[];
  /** Whether a message follows them whose entry is deleted, and which the index may lack. */
  readonly precedesDeleted?: true;
}

/** An earlier version may have deleted the entry of a waiting message. */
export const isRetained = ({ state, log }: BrokerContext, location: number): boolean =>
  location >= state.expired && (log.isLegacy(location) || location >= log.firstRetained);

/**
 * @param before the message was stored before this commit log offset.
 * @returns undefined for a message that has left the log, but not yet its queue. Its records cannot be rebuilt.
 */
export function* entryAt(
  context: BrokerContext,
  queue: Queue,
  offset: number,
  before: number,
): Task<Located | undefined> {
  const { state, index } = context;
  const hasGap = (): boolean =>
    state.index
      .gaps({ from: state.expired, to: before - 1 })
      .some(({ from, to }) => isRetained(context, from) || isRetained(context, to));
  const hadGap = hasGap();
  try {
    return (yield* index.entries(queue, offset, 1))[0];
  } catch (error) {
    if (!isIncomplete(error) || hadGap || hasGap()) throw error;
    return undefined;
  }
}

export function* findExpiring(context: BrokerContext, queue: Queue, before: number): Task<Expiring> {
  const { state, index, log } = context;
  // A limit may have deleted the entries after a legacy master's files, and the index may lack them for good.
  const skipsGap =
    before === state.firstCommitLogOffset &&
    state.index.gaps({ from: before, to: log.firstRetained - 1 }).length > 0;
  const from = skipsGap ? log.firstRetained : before;
  const young = yield* index.firstWith(queue, "commitLogOffset", from);
  const old = { from: queue.first, to: young?.offset ?? queue.end };
  const parts = expiringParts(queue.copies, old, before);
  return skipsGap ? { young, ...(yield* withoutDeleted(context, queue, parts)) } : { young, parts };
}

/** @param parts messages that were never copied: first those of a legacy master, then those of deleted entries. */
function* withoutDeleted(
  context: BrokerContext,
  queue: Queue,
  parts: readonly Offsets[],
): Task<Omit<Expiring, "young">> {
  for (const [at, { from, to }] of parts.entries()) {
    let low = from;
    for (let high = to; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const entry = yield* entryAt(context, queue, middle, context.state.position + 1);
      if (entry !== undefined && context.log.isLegacy(entry.location)) low = middle + 1;
      else high = middle;
    }
    if (low < to)
      return {
        parts: [...parts.slice(0, at), ...(low > from ? [{ from, to: low }] : [])],
        precedesDeleted: true,
      };
  }
  return { parts };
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
