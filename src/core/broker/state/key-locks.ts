import { SortedList } from "../../base/sorted-list.ts";
import { bulkShare, byPlace, type Delivery } from "./open-deliveries.ts";

/**
 * A retry or a replayed dead letter is older than the messages that wait in the topic itself. Comparing offsets before
 * queues keeps one queue from starving another, if a producer has spread a key over several.
 */
const byTurn = (a: Delivery, b: Delivery): number =>
  (a.order as number) - (b.order as number) ||
  Number(a.origin === undefined) - Number(b.origin === undefined) ||
  a.offset - b.offset ||
  a.queue - b.queue;

const isBlocked = ({ stage }: Delivery): boolean => stage === "blocked";

/** `longest` finds every key that has at least one in this many of the blocked messages. */
const samplesMax = 16;

/**
 * From format 5: which keys (message groups) of a topic a consumer group holds, and which messages are blocked behind
 * them. It covers the group's retries of the topic too. It is derived from the open deliveries, and only `Deliveries`
 * changes it.
 */
export class KeyLocks {
  /**
   * By the hash of a key, the number of its open deliveries that are not blocked. No count is 0. One is higher than 1
   * only for deliveries from before format 5.
   */
  private readonly holders = new Map<number, number>();
  /** Between two entries, the key of each has a holder. */
  private readonly blocked = new SortedList<Delivery>(byTurn);

  /** @param deliveries must have keys, as for the other methods. */
  constructor(deliveries: readonly Delivery[] = []) {
    this.blocked.fill(deliveries.filter(isBlocked));
    for (const delivery of deliveries) if (!isBlocked(delivery)) this.add(delivery);
  }

  get isEmpty(): boolean {
    return this.holders.size + this.blocked.size === 0;
  }

  isHeld(order: number): boolean {
    return this.holders.has(order);
  }

  add(delivery: Delivery): void {
    const order = delivery.order as number;
    if (isBlocked(delivery)) this.blocked.add(delivery);
    else this.holders.set(order, (this.holders.get(order) ?? 0) + 1);
  }

  delete(delivery: Delivery): void {
    if (isBlocked(delivery)) return this.blocked.delete(delivery);
    const order = delivery.order as number;
    const count = this.holders.get(order) as number;
    if (count > 1) this.holders.set(order, count - 1);
    else this.holders.delete(order);
  }

  /**
   * @param deliveries all those of one origin between two places, in order.
   * @returns the keys that they have held.
   */
  deleteRange(deliveries: readonly Delivery[]): readonly number[] {
    const [first, last] = [deliveries[0] as Delivery, deliveries.at(-1) as Delivery];
    const isBulk = deliveries.length > Math.max(1, this.blocked.size * bulkShare);
    if (isBulk)
      this.blocked.deleteAll(
        (one) => one.origin === first.origin && byPlace(one, first) >= 0 && byPlace(one, last) <= 0,
      );
    const orders: number[] = [];
    for (const delivery of deliveries) {
      if (!isBlocked(delivery)) orders.push(delivery.order as number);
      if (!isBulk || !isBlocked(delivery)) this.delete(delivery);
    }
    return orders;
  }

  /** The message whose turn it is; undefined if the key is held, or none is blocked behind it. */
  successor(order: number): Delivery | undefined {
    if (this.holders.has(order)) return undefined;
    const first = this.blocked.first((other) => (other.order as number) < order);
    return first?.order === order ? first : undefined;
  }

  /** The sampled key with the most blocked messages: their number, and one of them. */
  longest(): { readonly count: number; readonly sample: Delivery } | undefined {
    const { blocked } = this;
    let found: ReturnType<KeyLocks["longest"]>;
    for (let at = 0; at < blocked.size; at += Math.ceil(blocked.size / samplesMax)) {
      const order = blocked.at(at)?.order as number;
      const end = blocked.count((other) => (other.order as number) <= order);
      const count = end - blocked.count((other) => (other.order as number) < order);
      if (count > (found?.count ?? 0)) found = { count, sample: blocked.at(end - 1) as Delivery };
    }
    return found;
  }
}
