import { addressOf } from "../protocol/message.ts";
import { isRetryTopic, originsOf } from "./origins.ts";
import type { StateTables, Table } from "./state-tables.ts";

interface Deletion {
  /** The commit log offset of the latest deletion. */
  readonly at: number;
  readonly count: number;
}

/** Their product leaves the offset in a receipt at the 15 digits that proxies accept. */
const [receiptRanges, receiptRangeSize] = [900, 1e12];

/** Distinguishes a topic from deleted ones of the same name. It is replicated, and empty before format 3. */
export class TopicDeletions {
  private readonly byTopic: Table<Deletion>;

  constructor(tables: StateTables) {
    this.byTopic = tables.define("topic-deletions");
  }

  record(topic: string, at: number): void {
    this.byTopic.set(topic, { at, count: (this.byTopic.get(topic)?.count ?? 0) + 1 });
  }

  isDeletedSince(topic: string, commitLogOffset: number): boolean {
    return (this.byTopic.get(topic)?.at ?? commitLogOffset) > commitLogOffset;
  }

  /** Whether a message's topic was deleted after it was stored. Consumers receive a retry under its first topic. */
  isOrphan(commitLogOffset: number, message: Uint8Array): boolean {
    if (this.byTopic.size === 0) return false;
    const { topic } = addressOf(message);
    const [origin = topic] = isRetryTopic(topic) ? originsOf(topic, message) : [];
    return this.isDeletedSince(topic, commitLogOffset) || this.isDeletedSince(origin, commitLogOffset);
  }

  /** Is added to the queue offset in a receipt, so that a deleted topic's receipts match no message. */
  receiptBase(topic: string): number {
    return ((this.byTopic.get(topic)?.count ?? 0) % receiptRanges) * receiptRangeSize;
  }

  /** Forgets the topics without a successor whose messages have all expired. Orphans are never carried forward. */
  expire(before: number, hasSuccessor: (topic: string) => boolean): void {
    for (const [topic, { at }] of this.byTopic)
      if (at < before && !hasSuccessor(topic)) this.byTopic.delete(topic);
  }
}
