import { retryTopicOf } from "../protocol/codes.ts";
import { isRetryTopic, originsOf } from "./origins.ts";
import type { StateTables, Table } from "./state-tables.ts";

interface Count {
  readonly count: number;
  /** The commit log offset of the first message that is counted. */
  readonly since: number;
}

/** A producer can name any origin. Further pairs are not counted. */
const pairsMax = 100_000;

/** Counts the delayed messages that are not due yet. No count is 0. */
export class ScheduledCounts {
  /** From format 4: the retries of remoting consumers, by retry topic and origin. */
  private readonly retries: Table<Count>;
  /** From format 5: the other messages, by topic. */
  private readonly messages: Table<Count>;

  constructor(tables: StateTables) {
    this.retries = tables.define("scheduled-retries");
    this.messages = tables.define("scheduled-messages");
  }

  retriesOf(group: string, topic: string): number {
    return this.retries.get(`${retryTopicOf(group)}@${topic}`)?.count ?? 0;
  }

  messagesOf(topic: string): number {
    return this.messages.get(topic)?.count ?? 0;
  }

  /** Those that have delayed messages. */
  topics(): Iterable<string> {
    return this.messages.keys();
  }

  private rowOf(holder: string, message: Uint8Array): readonly [Table<Count>, string | undefined] {
    if (!isRetryTopic(holder)) return [this.messages, holder];
    const [origin] = originsOf(holder, message);
    return [this.retries, origin === undefined || origin.length > 255 ? undefined : `${holder}@${origin}`];
  }

  /** Call for each delayed message. @param holder its topic. */
  added(holder: string, message: Uint8Array, id: number, format: number): void {
    const [table, key] = this.rowOf(holder, message);
    if (format < (table === this.retries ? 4 : 5)) return;
    if (key === undefined || (table.size >= pairsMax && !table.has(key))) return;
    const { count = 0, since = id } = table.get(key) ?? {};
    table.set(key, { count: count + 1, since });
  }

  released(holder: string, message: Uint8Array, id: number): void {
    const [table, key] = this.rowOf(holder, message);
    const known = key === undefined ? undefined : table.get(key);
    if (key === undefined || known === undefined || id < known.since) return;
    if (known.count === 1) table.delete(key);
    else table.set(key, { ...known, count: known.count - 1 });
  }

  /** The messages from and in a deleted topic are dropped. */
  forgetTopic(topic: string): void {
    this.messages.delete(topic);
    for (const key of this.retries.keys())
      if (key.startsWith(`${topic}@`) || key.endsWith(`@${topic}`)) this.retries.delete(key);
  }
}
