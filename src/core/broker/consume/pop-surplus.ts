import type { Delivery } from "../state/open-deliveries.ts";

const receiptKey = ({ queue, offset, attempt, origin }: Delivery): string =>
  `${queue}:${offset}:${attempt}:${origin}`;

/**
 * Messages that a pop took but its response could not hold or was lost with, or that a consumer has handed back. No consumer
 * uses their receipts, so the next pop of the consumer group gets them under the same attempt. Only the leader knows
 * them: a new leader takes them again, as a further attempt.
 */
export class PopSurplus {
  /** By group and topic. No receipt is listed twice, or two pops would get it. */
  private readonly deliveries = new Map<string, readonly Delivery[]>();

  add(group: string, topic: string, surplus: readonly Delivery[]): void {
    if (surplus.length === 0) return;
    const key = `${group}@${topic}`;
    const added = new Set(surplus.map(receiptKey));
    const others = this.deliveries.get(key)?.filter((delivery) => !added.has(receiptKey(delivery))) ?? [];
    this.deliveries.set(key, [...surplus, ...others]);
  }

  has(group: string, topic: string): boolean {
    return this.deliveries.has(`${group}@${topic}`);
  }

  /** Removes and returns at most `countMax`. */
  claim(group: string, topic: string, countMax: number): readonly Delivery[] {
    const key = `${group}@${topic}`;
    const all = this.deliveries.get(key) ?? [];
    if (all.length > countMax) this.deliveries.set(key, all.slice(countMax));
    else this.deliveries.delete(key);
    return all.slice(0, countMax);
  }

  clear(): void {
    this.deliveries.clear();
  }
}
