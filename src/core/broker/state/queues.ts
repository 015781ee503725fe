import { type TopicId, topicIdOf } from "../index/layouts.ts";
import type { QueueEntry } from "../index/run-builder.ts";
import { type CopiedRange, type CopiedRanges, noCopies, rangesFrom, withCopy } from "./copied-ranges.ts";
import { checkEnqueued, checkExpired } from "./invariants.ts";
import type { StateTables, Table } from "./state-tables.ts";

/** The map key of a queue. Topic names contain no `@`. */
export const queueKey = (topic: string, queue: number): string => `${topic}@${queue}`;
export function queueOfKey(key: string): { readonly topic: string; readonly queue: number } {
  const end = key.lastIndexOf("@");
  return { topic: key.slice(0, end), queue: Number(key.slice(end + 1)) };
}

export type Stored = Pick<QueueEntry, "commitLogOffset" | "storedAt">;

/** Two consecutive messages between which the clock was set back. */
export interface ClockStep {
  readonly before: Stored;
  readonly after: Stored;
}

/** The clocks of successive leaders may differ by this much without either being wrong. */
export const clockToleranceMs = 1_000;
/** Per queue. Beyond it, a message is indexed with its predecessor's time if that is later. */
const clockStepsMax = 64;
const noSteps: readonly ClockStep[] = [];

/** The extent of a queue at one moment. Its entries are in the message index. */
export interface Queue {
  readonly topic: string;
  readonly topicId: TopicId;
  readonly id: number;
  /** The offset of the oldest retained message. */
  readonly first: number;
  /**
   * The offset after the last message; at least `first`. It decreases only when the topic is deleted. Expiry
   * leaves it as it is, even if the queue becomes empty, because consumers have stored offsets.
   */
  readonly end: number;
  /** Both are `noMessage` while the queue is empty. */
  readonly oldest: Stored;
  readonly newest: Stored;
  /** Store times ascend between these, which allows a binary search. Empty before format 3. */
  readonly clockSteps: readonly ClockStep[];
  /** The retained messages that have been carried forward. They keep their ids. Empty before format 5. */
  readonly copies: CopiedRanges;
}

/** A queue's oldest message after an expiry. Without `oldest`, the queue had no later message when the leader looked. */
export interface QueueStart {
  readonly topic: string;
  readonly queue: number;
  readonly first: number;
  readonly oldest?: Stored;
  /** From format 5: without a consumer group, its messages do not count as unfinished. */
  readonly isSystemTopic?: true;
}

export const noMessage: Stored = { commitLogOffset: -1, storedAt: 0 };
const noTopicId: TopicId = [0, 0];

interface TopicQueues {
  readonly topicId: TopicId;
  readonly queues: Map<number, Queue>;
}

/** Id, first, end, and the commit log offset and time of the oldest and of the newest message. */
type SavedQueue = readonly [number, number, number, number, number, number, number, ...ClockStep[]];

/** By queue id. */
type SavedCopies = { readonly [id: number]: CopiedRanges };

const copyOf = ({ topicId, queues }: TopicQueues): TopicQueues => ({ topicId, queues: new Map(queues) });
const storedOf = (commitLogOffset: number, storedAt: number): Stored => ({ commitLogOffset, storedAt });

/** The extents of all queues that have had a message. */
export class Queues {
  /**
   * A `Queue` is replaced, never changed, so a request or a snapshot can keep one while entries are applied.
   * A topic's map is changed only through `edit`, which preserves it for a snapshot in progress.
   */
  private readonly topics: Table<TopicQueues>;

  constructor(tables: StateTables) {
    this.topics = tables.define<TopicQueues, readonly [TopicId, readonly SavedQueue[]]>("queues", {
      save: ({ topicId, queues }) => [
        topicId,
        Array.from(queues.values(), ({ id, first, end, oldest, newest, clockSteps }) => [
          id,
          first,
          end,
          oldest.commitLogOffset,
          oldest.storedAt,
          newest.commitLogOffset,
          newest.storedAt,
          ...clockSteps,
        ]),
      ],
      noteOf: ({ queues }): SavedCopies | undefined => {
        const copied = [...queues.values()].filter(({ copies }) => copies.length > 0);
        return copied.length === 0
          ? undefined
          : Object.fromEntries(copied.map(({ id, copies }) => [id, copies]));
      },
      load: ([topicId, saved], topic, note) => {
        const queues = saved.map(([id, first, end, a, b, c, d, ...clockSteps]): [number, Queue] => {
          const [oldest, newest] = [storedOf(a, b), storedOf(c, d)];
          const copies = (note as SavedCopies | undefined)?.[id] ?? noCopies;
          return [id, { topic, topicId, id, first, end, oldest, newest, clockSteps, copies }];
        });
        return { topicId, queues: new Map(queues) };
      },
    });
  }

  get(topic: string, id: number): Queue {
    const known = this.topics.get(topic);
    const topicId = known?.topicId ?? noTopicId;
    return (
      known?.queues.get(id) ?? {
        topic,
        topicId,
        id,
        first: 0,
        end: 0,
        oldest: noMessage,
        newest: noMessage,
        clockSteps: noSteps,
        copies: noCopies,
      }
    );
  }

  /** The state may change between two steps. */
  *all(): Generator<Queue> {
    for (const { queues } of this.topics.values()) yield* queues.values();
  }

  private edit(topic: string): TopicQueues {
    this.topics.beforeEdit(topic, copyOf);
    const known = this.topics.get(topic);
    if (known !== undefined) return known;
    const created = { topicId: topicIdOf(topic), queues: new Map() };
    this.topics.set(topic, created);
    return created;
  }

  set({ topic, id, first, end, oldest, newest }: Omit<Queue, "topicId" | "clockSteps" | "copies">): void {
    const { topicId, queues } = this.edit(topic);
    const clockSteps = this.get(topic, id).clockSteps.filter(
      ({ before }) => first < end && before.commitLogOffset >= oldest.commitLogOffset,
    );
    const copies = rangesFrom(this.get(topic, id).copies, first);
    queues.set(id, { topic, topicId, id, first, end, oldest, newest, clockSteps, copies });
  }

  /** Makes an entry the one from which a retained message is read. */
  carry(queue: Queue, copy: Pick<CopiedRange, "at" | "pass"> & { readonly offset: number }): void {
    this.edit(queue.topic).queues.set(queue.id, { ...queue, copies: withCopy(queue.copies, copy) });
  }

  /** @returns the queue with the message as its newest. */
  append(topic: string, id: number, { commitLogOffset, storedAt }: Stored, recordsSteps = false): Queue {
    const { topicId, queues } = this.edit(topic);
    const before = queues.get(id) ?? this.get(topic, id);
    checkEnqueued(before, commitLogOffset);
    const { first, end, clockSteps } = before;
    const isStep =
      recordsSteps &&
      storedAt + clockToleranceMs < before.newest.storedAt &&
      clockSteps.length < clockStepsMax;
    const newest = {
      commitLogOffset,
      storedAt: isStep ? storedAt : Math.max(storedAt, before.newest.storedAt),
    };
    const queue = {
      topic,
      topicId,
      id,
      first,
      end: end + 1,
      oldest: first === end ? newest : before.oldest,
      newest,
      clockSteps: isStep ? [...clockSteps, { before: before.newest, after: newest }] : clockSteps,
      copies: before.copies,
    };
    queues.set(id, queue);
    return queue;
  }

  /** Drops a queue's oldest messages. Check `isCurrent` first. */
  trim({ topic, queue: id, first, oldest }: QueueStart): void {
    const queue = this.get(topic, id);
    const trimmed = {
      ...queue,
      first,
      oldest: oldest ?? noMessage,
      newest: oldest ? queue.newest : noMessage,
    };
    checkExpired(trimmed, queue);
    this.set(trimmed);
  }

  forgetTopic(topic: string): void {
    this.topics.delete(topic);
  }
}

export const hasMessageBefore = ({ first, end, oldest }: Queue, commitLogOffset: number): boolean =>
  first < end && oldest.commitLogOffset < commitLogOffset;

/**
 * Whether a start that the leader chose for the expiry before a commit log offset still fits its queue. A topic that
 * was created again has no such messages.
 */
export const isCurrent = ({ first, oldest }: QueueStart, queue: Queue, before: number): boolean =>
  hasMessageBefore(queue, before) && first > queue.first && (oldest !== undefined || first === queue.end);

export const retains = ({ first, end }: Queue, offset: number): boolean => offset >= first && offset < end;
