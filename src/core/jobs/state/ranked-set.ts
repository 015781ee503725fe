import { assert } from "../../base/assert.ts";

/** The two numbers must not change while the item is in a set, and no two items of a set have the same. */
export interface Ranked {
  readonly rank: number;
  readonly sequence: number;
}

interface Page<T> {
  readonly items: T[];
  /** The sum of its items' weights. */
  weight: number;
}

const pageMax = 256;
/** A sequence before and after all others. */
export const lowest: number = Number.NEGATIVE_INFINITY;
export const highest: number = Number.POSITIVE_INFINITY;

const precedes = (item: Ranked, rank: number, sequence: number): boolean =>
  item.rank < rank || (item.rank === rank && item.sequence < sequence);

/** Items in ascending order of rank, and then of sequence. A position takes one step per page. */
export class RankedSet<T extends Ranked> {
  size = 0;
  /** In order. None is empty. */
  private readonly pages: Page<T>[] = [];
  private readonly weightOf: ((item: T) => number) | undefined;

  constructor(weightOf?: (item: T) => number) {
    this.weightOf = weightOf;
  }

  get first(): T | undefined {
    return this.pages[0]?.items[0];
  }

  add(item: T): void {
    const { pages } = this;
    const weight = this.weightOf?.(item) ?? 0;
    const last = pages[pages.length - 1];
    this.size += 1;
    // Most items arrive in order, and fill their pages.
    if (last === undefined || precedes(last.items[last.items.length - 1] as T, item.rank, item.sequence)) {
      if (last === undefined || last.items.length >= pageMax)
        return void pages.push({ items: [item], weight });
      last.items.push(item);
      last.weight += weight;
      return;
    }
    const number = this.pageOf(item.rank, item.sequence);
    const page = pages[number] as Page<T>;
    page.items.splice(slotOf(page, item.rank, item.sequence), 0, item);
    page.weight += weight;
    if (page.items.length <= pageMax) return;
    const items = page.items.splice(pageMax / 2);
    const upper = { items, weight: this.sumOf(items) };
    page.weight -= upper.weight;
    pages.splice(number + 1, 0, upper);
  }

  delete(item: T): void {
    const { pages } = this;
    const isFirst = item === this.first;
    const number = isFirst ? 0 : this.pageOf(item.rank, item.sequence);
    const page = pages[number] as Page<T>;
    const slot = isFirst ? 0 : slotOf(page, item.rank, item.sequence);
    assert(
      page.items[slot] === item,
      "an item is deleted from the set that has it, with the rank that it had",
    );
    if (slot === 0) page.items.shift();
    else page.items.splice(slot, 1);
    page.weight -= this.weightOf?.(item) ?? 0;
    this.size -= 1;
    const before = pages[number - 1];
    if (before !== undefined && before.items.length + page.items.length <= pageMax / 2) {
      before.items.push(...page.items);
      before.weight += page.weight;
    } else if (page.items.length > 0) return;
    pages.splice(number, 1);
  }

  find(rank: number, sequence: number): T | undefined {
    const item = this.from(rank, sequence, 0);
    return item?.rank === rank && item.sequence === sequence ? item : undefined;
  }

  /** The first item after a place, which need not be that of an item. */
  after(rank: number, sequence: number): T | undefined {
    return this.from(rank, sequence, this.find(rank, sequence) === undefined ? 0 : 1);
  }

  before(rank: number, sequence: number): T | undefined {
    return this.from(rank, sequence, -1);
  }

  /** How many items precede a place. */
  countBefore(rank: number, sequence: number): number {
    const number = this.pageOf(rank, sequence);
    let count = slotOf(this.pages[number], rank, sequence);
    for (let at = 0; at < number; at++) count += (this.pages[at] as Page<T>).items.length;
    return count;
  }

  /** The weight of the items with a lower rank. */
  weightBelow(rank: number): number {
    const number = this.pageOf(rank, lowest);
    const page = this.pages[number];
    let weight = this.sumOf(page?.items.slice(0, slotOf(page, rank, lowest)) ?? []);
    for (let at = 0; at < number; at++) weight += (this.pages[at] as Page<T>).weight;
    return weight;
  }

  at(position: number): T | undefined {
    for (const { items } of this.pages) {
      if (position < items.length) return items[position];
      position -= items.length;
    }
    return undefined;
  }

  toArray(): T[] {
    return this.pages.flatMap(({ items }) => items);
  }

  /** The first item that does not precede a place, or its neighbour. */
  private from(rank: number, sequence: number, step: -1 | 0 | 1): T | undefined {
    const number = this.pageOf(rank, sequence);
    const page = this.pages[number];
    const slot = slotOf(page, rank, sequence) + step;
    if (slot < 0) return this.pages[number - 1]?.items.at(-1);
    return page?.items[slot] ?? this.pages[number + 1]?.items[0];
  }

  /** The first page whose last item does not precede a place, or else the last page. */
  private pageOf(rank: number, sequence: number): number {
    let [low, high] = [0, this.pages.length - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { items } = this.pages[middle] as Page<T>;
      if (precedes(items[items.length - 1] as T, rank, sequence)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  private sumOf(items: readonly T[]): number {
    const { weightOf } = this;
    return weightOf === undefined ? 0 : items.reduce((sum, item) => sum + weightOf(item), 0);
  }
}

function slotOf(page: Page<Ranked> | undefined, rank: number, sequence: number): number {
  if (page === undefined) return 0;
  let [low, high] = [0, page.items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (precedes(page.items[middle] as Ranked, rank, sequence)) low = middle + 1;
    else high = middle;
  }
  return low;
}
