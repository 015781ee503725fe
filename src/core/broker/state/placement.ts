import type { MessageNote, Topic } from "./entries.ts";
import { isGroupTopic } from "./origins.ts";
import type { Queue } from "./queues.ts";
import type { StateTables, Table } from "./state-tables.ts";

export type QueueCounts = Pick<Topic, "readQueues" | "writeQueues" | "mixesHashes">;

/** Imported topics may have no queues, and those of early versions a fractional number. */
const whole = (count: number): number => Math.max(1, Math.floor(count));

/** The number of queues that are both written and read. */
export const queuesInUse = ({ readQueues, writeQueues }: QueueCounts): number =>
  whole(Math.min(readQueues, writeQueues));

/** A message for a queue that consumers do not read goes to one that they do. */
export const readableQueue = ({ readQueues }: QueueCounts, queue: number): number =>
  queue % whole(readQueues);

/**
 * Clients choose the broker group by the remainder of the same hash. Unless it is mixed, each of two groups would use only
 * every second one of its queues.
 * @param order the hash of a message group.
 */
export function queueOfGroup(counts: QueueCounts, order: number): number {
  const hash = counts.mixesHashes ? Math.imul(order, 0x9e37_79b1) >>> 12 : order;
  return readableQueue(counts, hash % whole(counts.writeQueues));
}

/** Whether a change maps message groups to other queues. */
export const movesGroups = (from: QueueCounts, to: QueueCounts): boolean =>
  from.writeQueues !== to.writeQueues || queuesInUse(from) !== queuesInUse(to);

interface TopicPlacement {
  /** The commit log offset of the last change that moved its message groups; -1 without one. */
  movedAt: number;
  /** As `orderedEnd`, for the queues that have received a message in format 4. */
  readonly orderedEnds: { [queue: number]: number };
}

const copyOf = ({ movedAt, orderedEnds }: TopicPlacement): TopicPlacement => ({
  movedAt,
  orderedEnds: { ...orderedEnds },
});

/** Keeps messages in the right queues while the number of queues changes. It records nothing before format 4. */
export class Placement {
  private readonly topics: Table<Topic>;
  private readonly placements: Table<TopicPlacement>;

  constructor(tables: StateTables, topics: Table<Topic>) {
    this.topics = topics;
    this.placements = tables.define("placements");
  }

  private edit(topic: string): TopicPlacement {
    this.placements.beforeEdit(topic, copyOf);
    const placement = this.placements.get(topic) ?? { movedAt: -1, orderedEnds: {} };
    this.placements.set(topic, placement);
    return placement;
  }

  /** No message from this offset on has a message group. Any message from before format 4 may have one. */
  orderedEnd({ topic, id, end }: Queue): number {
    return this.placements.get(topic)?.orderedEnds[id] ?? end;
  }

  /** @param queue with its new message. */
  appended({ topic, id, end }: Queue, order: number): void {
    if (order !== 0) this.edit(topic).orderedEnds[id] = end;
    else if (this.placements.get(topic)?.orderedEnds[id] === undefined)
      this.edit(topic).orderedEnds[id] = end - 1;
  }

  moved(topic: string, commitLogOffset: number): void {
    this.edit(topic).movedAt = commitLogOffset;
  }

  forgetTopic(topic: string): void {
    this.placements.delete(topic);
  }

  /**
   * The queue that a delayed or half message enters now.
   * @param id the commit log offset of its first entry.
   */
  queueOfWaiting({ topic, queue }: Address, { id, order = 0 }: Waiting): number {
    const counts = this.topics.get(topic);
    if (counts === undefined) return queue;
    if ((this.placements.get(topic)?.movedAt ?? -1) < id) return readableQueue(counts, queue);
    if (order !== 0 && !isGroupTopic(topic)) return queueOfGroup(counts, order);
    // `isOutdated` passes the result in again and must get it back, so a queue's number is not mixed as a hash is.
    return readableQueue(counts, queue % whole(counts.writeQueues));
  }

  /** Whether the leader chose a message's queue before a change that has made it the wrong one. */
  isOutdated(address: Address, note: MessageNote): boolean {
    const { order = 0, released, commits, hashed, due, half } = note;
    const [counts, id] = [this.topics.get(address.topic), released ?? commits];
    if (counts === undefined) return false;
    if (id !== undefined) return address.queue !== this.queueOfWaiting(address, { id, order });
    if (hashed === true) return address.queue !== queueOfGroup(counts, order);
    return (due ?? half) === undefined && address.queue !== readableQueue(counts, address.queue);
  }
}

interface Address {
  readonly topic: string;
  readonly queue: number;
}

interface Waiting {
  readonly id: number;
  readonly order?: number | undefined;
}
