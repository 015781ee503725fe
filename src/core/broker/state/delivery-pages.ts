import type { Delivery, Place } from "./open-deliveries.ts";
import { parkingsOf, type SavedParkings, withoutParkings, withParkings } from "./parkings.ts";
import type { StateTables, Table } from "./state-tables.ts";

/** Consecutive offsets that share a row. */
const pageOffsets = 64;

const pageKey = (subscription: string, { queue, offset }: Place): string =>
  `${subscription}@${queue}@${Math.floor(offset / pageOffsets)}`;

/**
 * Stores the open deliveries from format 4 on. The rows are small, so a change during a snapshot copies little, and
 * no step of a snapshot is long.
 */
export class DeliveryPages {
  /** No page is empty. */
  private readonly pages: Table<readonly Delivery[]>;

  constructor(tables: StateTables) {
    this.pages = tables.define<readonly Delivery[]>("delivery-pages", {
      save: withoutParkings,
      noteOf: parkingsOf,
      load: (page, _, note) => withParkings(page, note as SavedParkings | undefined),
    });
  }

  /** Replaces the delivery at the same place, if there is one. */
  put(subscription: string, delivery: Delivery): void {
    const key = pageKey(subscription, delivery);
    const others = this.pages.get(key)?.filter(({ offset }) => offset !== delivery.offset) ?? [];
    this.pages.set(key, others.concat(delivery));
  }

  /** @param deliveries by queue and offset, without any between them that stays. */
  delete(subscription: string, deliveries: readonly Delivery[]): void {
    const lastOffsets = new Map<number, number>();
    for (const { queue, offset } of deliveries) lastOffsets.set(queue, offset);
    let page = { queue: -1, end: 0 };
    for (const first of deliveries) {
      if (first.queue === page.queue && first.offset < page.end) continue;
      page = { queue: first.queue, end: first.offset - (first.offset % pageOffsets) + pageOffsets };
      const [key, last] = [pageKey(subscription, first), lastOffsets.get(first.queue) as number];
      const kept = this.pages.get(key)?.filter(({ offset }) => offset < first.offset || offset > last) ?? [];
      if (kept.length > 0) this.pages.set(key, kept);
      else this.pages.delete(key);
    }
  }

  *entries(): Generator<readonly [subscription: string, page: readonly Delivery[]]> {
    for (const [key, page] of this.pages) yield [key.split("@").slice(0, -2).join("@"), page];
  }
}
