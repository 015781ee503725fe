import type { WriteOrder } from "./write-order.ts";

/**
 * Checks sequential znodes: no number is issued twice, and later numbers are higher, regardless of deletions.
 */
export class QueueNames {
  /** The highest number that any client has received. */
  highest = -1;
  private readonly order: WriteOrder;
  private readonly createdAt = new Map<string, number>();
  /** Znodes that a client has requested to delete. */
  private readonly deleting = new Set<string>();
  private readonly deletedAt = new Map<string, number>();

  constructor(order: WriteOrder) {
    this.order = order;
  }

  /** @param after the highest number that had been received when this one was requested. */
  add(by: string, name: string, { zxid, after }: { readonly zxid: number; readonly after: number }): void {
    const number = Number(name.slice(-10));
    if (this.createdAt.has(name) || number <= after)
      this.order.fail("names-are-used-once", `${by} got ${name} after number ${after} was issued`);
    this.createdAt.set(name, zxid);
    this.highest = Math.max(this.highest, number);
  }

  remove(name: string): void {
    this.deleting.add(name);
  }

  removed(name: string, zxid: number): void {
    this.deletedAt.set(name, zxid);
  }

  checkListing(by: string, names: ReadonlySet<string>, zxid: number): void {
    for (const [name, createdZxid] of this.createdAt)
      if (createdZxid <= zxid && !names.has(name) && !this.deleting.has(name))
        this.order.fail(
          "acknowledged-znodes-stay",
          `${by} does not see ${name}, which no client has deleted`,
        );
    for (const [name, deletedZxid] of this.deletedAt)
      if (deletedZxid <= zxid && names.has(name))
        this.order.fail("names-are-used-once", `${by} sees ${name} again, which was deleted`);
  }
}
