import { retryTopicOf } from "../protocol/codes.ts";
import { isRetryTopic, originsOf } from "./origins.ts";
import type { StateTables, Table } from "./state-tables.ts";

interface Count {
  readonly count: number;
  /** The commit log offset of the first retry that is counted. */
  readonly since: number;
}

/** A producer can name any origin. Further pairs are not counted. */
const pairsMax = 100_000;

function keyOf(holder: string, message: Uint8Array): string | undefined {
  const [origin] = isRetryTopic(holder) ? originsOf(holder, message) : [];
  return origin === undefined || origin.length > 255 ? undefined : `${holder}@${origin}`;
}

/** Counts the retries of remoting consumers that are not due yet, by group and origin. Empty before format 4. */
export class ScheduledRetries {
  /** No count is 0. */
  private readonly counts: Table<Count>;

  constructor(tables: StateTables) {
    this.counts = tables.define("scheduled-retries");
  }

  count(group: string, topic: string): number {
    return this.counts.get(`${retryTopicOf(group)}@${topic}`)?.count ?? 0;
  }

  /** Call for each delayed message. @param holder its topic. */
  added(holder: string, message: Uint8Array, id: number): void {
    const key = keyOf(holder, message);
    if (key === undefined || (this.counts.size >= pairsMax && !this.counts.has(key))) return;
    const { count = 0, since = id } = this.counts.get(key) ?? {};
    this.counts.set(key, { count: count + 1, since });
  }

  released(holder: string, message: Uint8Array, id: number): void {
    const key = this.counts.size === 0 ? undefined : keyOf(holder, message);
    const known = key === undefined ? undefined : this.counts.get(key);
    if (key === undefined || known === undefined || id < known.since) return;
    if (known.count === 1) this.counts.delete(key);
    else this.counts.set(key, { ...known, count: known.count - 1 });
  }

  /** The retries from and in a deleted topic are dropped. */
  forgetTopic(topic: string): void {
    for (const key of this.counts.keys())
      if (key.startsWith(`${topic}@`) || key.endsWith(`@${topic}`)) this.counts.delete(key);
  }
}
