import { noSlot } from "./path-table.ts";
import { Rows } from "./rows.ts";

/** Siblings form a ring, so the first child's `previous` is the last child. */
const [parent, firstChild, next, previous, children, descendants] = [0, 1, 2, 3, 4, 5];

/** The parent and the children of each slot, with their counts. */
export class Hierarchy {
  private readonly rows = new Rows(6);

  /** Starts a slot without a parent or children. */
  reset(slot: number): void {
    while (this.rows.length <= slot) this.rows.add();
    this.rows.clear(slot);
  }

  parentOf(slot: number): number {
    return this.rows.get(slot, parent);
  }

  childCount(slot: number): number {
    return this.rows.get(slot, children);
  }

  descendantCount(slot: number): number {
    return this.rows.get(slot, descendants);
  }

  firstChildOf(slot: number): number {
    return this.rows.get(slot, firstChild);
  }

  /** After the last child comes the first. */
  nextSibling(slot: number): number {
    return this.rows.get(slot, next);
  }

  /** Makes `slot` the last child of `under`. */
  link(slot: number, under: number): void {
    const { rows } = this;
    if (rows.get(under, firstChild) === noSlot) {
      rows.set(under, firstChild, slot);
      this.join(slot, slot);
    } else {
      const first = rows.get(under, firstChild);
      this.join(rows.get(first, previous), slot);
      this.join(slot, first);
    }
    rows.set(slot, parent, under);
    this.count(slot, 1);
  }

  unlink(slot: number): void {
    const { rows } = this;
    const [under, after] = [rows.get(slot, parent), rows.get(slot, next)];
    this.join(rows.get(slot, previous), after);
    if (rows.get(under, firstChild) === slot) rows.set(under, firstChild, after === slot ? noSlot : after);
    this.count(slot, -1);
    rows.set(slot, parent, noSlot);
  }

  private join(before: number, after: number): void {
    this.rows.set(before, next, after);
    this.rows.set(after, previous, before);
  }

  private count(slot: number, sign: 1 | -1): void {
    const { rows } = this;
    const subtree = 1 + rows.get(slot, descendants);
    rows.increase(rows.get(slot, parent), children, sign);
    for (let above = rows.get(slot, parent); above !== noSlot; above = rows.get(above, parent))
      rows.increase(above, descendants, sign * subtree);
  }
}
