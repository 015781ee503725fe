import { type Subscription, subscriptionKey } from "./deliveries.ts";
import type { StateTables, Table } from "./state-tables.ts";

export interface ExpiredCount extends Subscription {
  readonly count: number;
  /** The commit log offset of the entry that last raised the count. */
  readonly at: number;
}

/** Counts the messages that a retention limit has deleted before a group had finished them. Empty before format 5. */
export class ExpiredCounts {
  /** No count is 0. Each belongs to a topic that exists, and to one of its `waitersOf`, past or present. */
  private readonly counts: Table<ExpiredCount>;

  constructor(tables: StateTables) {
    this.counts = tables.define("expired-counts");
  }

  of(subscription: Subscription): number {
    return this.counts.get(subscriptionKey(subscription))?.count ?? 0;
  }

  all(): Iterable<ExpiredCount> {
    return this.counts.values();
  }

  add({ group, topic, count, at }: ExpiredCount): void {
    const subscription = { group, topic };
    if (count > 0)
      this.counts.set(subscriptionKey(subscription), {
        group,
        topic,
        count: this.of(subscription) + count,
        at,
      });
  }

  forget(subscription: Subscription): void {
    this.counts.delete(subscriptionKey(subscription));
  }
}
