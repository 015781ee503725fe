import type { WriteOrder } from "./write-order.ts";

/**
 * Checks sequential znodes: no number is issued twice, and later numbers are higher, regardless of deletions.
 */
export class QueueNames {
  /** The highest number that any client has received. */
  highest = -1;
  private readonly order: WriteOrder;
  private readonly made = new Map<string, number>();
  /** Znodes that a client has requested to delete. */
  private readonly leaving = new Set<string>();
  private readonly gone = new Map<string, number>();

  constructor(order: WriteOrder) {
    this.order = order;
  }

  /** @param after the highest number that had been received when this one was requested. */
  add(by: string, name: string, { zxid, after }: { readonly zxid: number; readonly after: number }): void {
    const number = Number(name.slice(-10));
    if (this.made.has(name) || number <= after)
      this.order.fail("names-are-used-once", `${by} got ${name} after number ${after} was issued`);
    this.made.set(name, zxid);
    this.highest = Math.max(this.highest, number);
  }

  remove(name: string): void {
    this.leaving.add(name);
  }

  removed(name: string, zxid: number): void {
    this.gone.set(name, zxid);
  }

  saw(by: string, names: ReadonlySet<string>, zxid: number): void {
    for (const [name, madeBy] of this.made)
      if (madeBy <= zxid && !names.has(name) && !this.leaving.has(name))
        this.order.fail(
          "acknowledged-znodes-stay",
          `${by} does not see ${name}, which no client has deleted`,
        );
    for (const [name, goneBy] of this.gone)
      if (goneBy <= zxid && names.has(name))
        this.order.fail("names-are-used-once", `${by} sees ${name} again, which was deleted`);
  }
}
