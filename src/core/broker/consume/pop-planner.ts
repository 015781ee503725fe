import type { Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import { orElse } from "../index/message-index.ts";
import type { Queue } from "../state/queues.ts";
import { type Scan, skipped } from "../state/takes.ts";
import { nextOffset } from "../state/unfinished.ts";
import type { Filter } from "./filter.ts";
import { FilterScan } from "./filter-scan.ts";

export interface PopSearch {
  readonly group: string;
  readonly topic: string;
  readonly filter: Filter;
  /** How many messages to find that can be delivered. */
  readonly count: number;
  /** How many messages to pass that are blocked behind their keys. */
  readonly blockedMax: number;
  /** The queue to look at first. */
  readonly firstQueue: number;
}

export interface PopPlan {
  /** Empty if a take would not advance in any queue. */
  readonly scans: readonly Scan[];
  /** How many of their messages can be delivered, and how many are blocked. */
  readonly found: number;
  readonly blocked: number;
  /** Whether the search has passed as many messages as it may, so that it has not seen all. */
  readonly isPartial: boolean;
  /** Whether the index could not be read for a queue. */
  readonly hasGap: boolean;
}

/**
 * Finds the next messages of a consumer group. Applying an entry cannot read the index, so the leader puts
 * what it found into the take.
 */
export const planTake = (context: BrokerContext, search: PopSearch): Task<PopPlan> =>
  new Planner(context, search).plan();

/** One search. It predicts what `Deliveries.take` does with each message. */
class Planner {
  private readonly context: BrokerContext;
  private readonly search: PopSearch;
  private readonly scan: FilterScan;
  /** How many messages to deliver, and below how many in all a blocked one can still be recorded. */
  private readonly wanted: number;
  private readonly openableMax: number;
  /** The keys of the messages that were found. */
  private readonly orders = new Set<number>();
  private found = 0;
  private blocked = 0;
  private isPartial = false;
  private hasGap = false;

  constructor(context: BrokerContext, search: PopSearch) {
    const { state, consumerSettings } = context;
    const open = state.deliveries.of(search.group, search.topic)?.open;
    const free = consumerSettings.unacknowledgedMax - (open?.size ?? 0);
    this.context = context;
    this.search = search;
    this.scan = new FilterScan(context, search.filter);
    this.wanted = Math.min(search.count, free + (open?.blockedCount ?? 0));
    this.openableMax = state.deliveries.hasKeyLocks ? free : 0;
  }

  private get continues(): boolean {
    return this.found < this.wanted && this.scan.mayRead;
  }

  *plan(): Task<PopPlan> {
    const { state } = this.context;
    const { topic, firstQueue } = this.search;
    const queues = state.topics.get(topic)?.readQueues ?? 0;
    const scans: Scan[] = [];
    for (let at = 0; at < queues && this.continues; at++) {
      const queue = state.queue(topic, (firstQueue + at) % queues);
      const from = nextOffset(state, this.search, queue);
      const scan = from < queue.end ? yield* this.scanQueue(queue, from) : undefined;
      if (scan !== undefined) scans.push(scan);
    }
    const { found, blocked, hasGap } = this;
    return { scans, found, blocked, isPartial: this.isPartial || !this.scan.mayRead, hasGap };
  }

  private *scanQueue(queue: Queue, from: number): Task<Scan | undefined> {
    const { scan, search } = this;
    const { filter } = search;
    const runs: number[] = [];
    const blockedBefore = this.blocked;
    let commitLogOffset = -1;
    let offset = from;
    // Before format 5, each queue has its own keys.
    if (!this.context.state.deliveries.hasKeyLocks) this.orders.clear();
    scanning: while (offset < queue.end && this.continues) {
      // Steps grow while messages are blocked, so little is read in vain.
      const passing = Math.min(this.blocked - blockedBefore, search.blockedMax - this.blocked);
      const step = scan.stepFor(this.wanted - this.found + passing);
      // A queue with a gap in its index does not hold back the others.
      const entries = yield* orElse(this.context.index.entries(queue, offset, step), []);
      this.hasGap ||= entries.length === 0;
      if (entries.length === 0) break;
      // An unreadable message is taken, and so is evaluated when it is redelivered.
      const inspected = filter.sql
        ? yield* scan.inspect(entries)
        : entries.map((entry) => ({ entry, isRejected: filter.hashes?.includes(entry.tag) === false }));
      for (const { entry, isRejected } of inspected) {
        if (isRejected) scan.skip();
        else if (!this.accept(queue, entry.order)) break scanning;
        const mark = isRejected ? skipped : entry.order;
        if (offset++ === from) commitLogOffset = entry.commitLogOffset;
        if (runs.at(-1) === mark) runs[runs.length - 2] = (runs.at(-2) as number) + 1;
        else runs.push(1, mark);
        if (this.found === this.wanted || !scan.maySkip) break scanning;
      }
    }
    return offset === from ? undefined : { queue: queue.id, offset: from, commitLogOffset, runs };
  }

  /** Counts a message that the filter selects. @returns false if its queue must stop before it. */
  private accept(queue: Queue, order: number): boolean {
    const { orders, search } = this;
    if (
      order === 0 ||
      !(orders.has(order) || this.context.state.deliveries.isHeld(search, queue.id, order))
    ) {
      if (order !== 0) orders.add(order);
      this.found += 1;
      return true;
    }
    if (this.found + this.blocked >= this.openableMax) return false;
    if (this.blocked === search.blockedMax) {
      this.isPartial = true;
      return false;
    }
    this.blocked += 1;
    return true;
  }
}
