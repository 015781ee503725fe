import type { Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import { orElse } from "../index/message-index.ts";
import type { BrokerState } from "../state/broker-state.ts";
import type { Subscription } from "../state/deliveries.ts";
import type { Queue } from "../state/queues.ts";
import { type Scan, skipped } from "../state/takes.ts";
import { nextOffset } from "../state/unfinished.ts";
import type { Filter } from "./filter.ts";
import { FilterScan } from "./filter-scan.ts";

export interface PopPlan {
  readonly group: string;
  readonly topic: string;
  readonly filter: Filter;
  /** How many matching messages to find. */
  readonly count: number;
  /** The queue to look at first. */
  readonly firstQueue: number;
}

/** What a plan may still use. */
interface Budget {
  messages: number;
  readonly scan: FilterScan;
}

/**
 * Finds the next messages of a consumer group. Applying an entry cannot read the index, so the leader puts
 * what it found into the take. @returns nothing if a take would neither deliver nor skip a new message.
 */
export function* planTake(context: BrokerContext, plan: PopPlan): Task<readonly Scan[]> {
  const { state } = context;
  const { group, topic, count, firstQueue } = plan;
  const openMax = context.consumerSettings.unacknowledgedMax;
  const free = openMax - (state.deliveries.of(group, topic)?.open.size ?? 0);
  const budget = { messages: Math.min(count, free), scan: new FilterScan(context, plan.filter) };
  const queues = state.topics.get(topic)?.readQueues ?? 0;
  const scans: Scan[] = [];
  for (let at = 0; at < queues && budget.messages > 0 && budget.scan.mayRead; at++) {
    const queue = state.queue(topic, (firstQueue + at) % queues);
    const from = nextOffset(state, plan, queue);
    const scan = from < queue.end ? yield* scanQueue(context, plan, { queue, from }, budget) : undefined;
    if (scan !== undefined) scans.push(scan);
  }
  return scans;
}

/** Whether a plan would have any message to look at. It reads no index. */
export function hasUntakenMessages(state: BrokerState, subscription: Subscription): boolean {
  const queues = state.topics.get(subscription.topic)?.readQueues ?? 0;
  for (let id = 0; id < queues; id++) {
    const queue = state.queue(subscription.topic, id);
    if (queue.first < queue.end && nextOffset(state, subscription, queue) < queue.end) return true;
  }
  return false;
}

function* scanQueue(
  { index, state }: BrokerContext,
  { group, topic, filter }: PopPlan,
  { queue, from }: { readonly queue: Queue; readonly from: number },
  budget: Budget,
): Task<Scan | undefined> {
  const { scan } = budget;
  const runs: number[] = [];
  const orders = new Set<number>();
  let commitLogOffset = -1;
  let offset = from;
  scanning: while (offset < queue.end && budget.messages > 0 && scan.mayRead) {
    // A queue with a gap in its index does not hold back the others.
    const entries = yield* orElse(index.entries(queue, offset, scan.stepFor(budget.messages)), []);
    if (entries.length === 0) break;
    // An unreadable message is taken, and so is evaluated when it is redelivered.
    const inspected = filter.sql
      ? yield* scan.inspect(entries)
      : entries.map((entry) => ({ entry, isRejected: filter.hashes?.includes(entry.tag) === false }));
    for (const { entry, isRejected } of inspected) {
      const mark = isRejected ? skipped : entry.order;
      if (mark > 0 && (orders.has(mark) || state.deliveries.isHeld({ group, topic, queue: queue.id }, mark)))
        break scanning;
      orders.add(mark);
      if (offset++ === from) commitLogOffset = entry.commitLogOffset;
      if (runs.at(-1) === mark) runs[runs.length - 2] = (runs.at(-2) as number) + 1;
      else runs.push(1, mark);
      if (isRejected) scan.skip();
      else budget.messages -= 1;
      if (budget.messages === 0 || !scan.maySkip) break scanning;
    }
  }
  return offset === from ? undefined : { queue: queue.id, offset: from, commitLogOffset, runs };
}
