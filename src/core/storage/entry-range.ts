import type { LogEnd } from "../base/entry.ts";

interface Indexed {
  readonly index: number;
}

/** The entries after `before`, up to and including `after`. A list of ranges is ascending and disjoint. */
export interface EntryRange<End extends Indexed = LogEnd> {
  readonly before: End;
  readonly after: End;
}

/** A range whose ends are known only by their indexes. */
export type IndexRange = EntryRange<Indexed>;

export function indexRange(first: number, last: number): IndexRange {
  return { before: { index: first - 1 }, after: { index: last } };
}

/** The entries from `first` to `last`, for reports and messages. */
export interface IndexSpan {
  readonly first: number;
  readonly last: number;
}

export function firstAndLast({ before, after }: IndexRange): IndexSpan {
  return { first: before.index + 1, last: after.index };
}

export function rangeAt<Range extends IndexRange>(
  ranges: readonly Range[],
  index: number,
): Range | undefined {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[middle] as Range).after.index < index) low = middle + 1;
    else high = middle;
  }
  const range = ranges[low];
  return range !== undefined && range.before.index < index ? range : undefined;
}

/** Turns ranges in any order, which may be empty or overlap, into a list. */
export function union<End extends Indexed>(ranges: readonly EntryRange<End>[]): EntryRange<End>[] {
  const list: EntryRange<End>[] = [];
  for (const { before, after } of ranges.toSorted((a, b) => a.before.index - b.before.index)) {
    const previous = list.at(-1);
    if (after.index <= Math.max(before.index, previous?.after.index ?? before.index)) continue;
    if (previous === undefined || previous.after.index < before.index) list.push({ before, after });
    else list[list.length - 1] = { before: previous.before, after };
  }
  return list;
}

/** The entries of `ranges` that are not in `removed`, which may be in any order. */
export function subtract<End extends Indexed>(
  ranges: readonly EntryRange<End>[],
  removed: readonly EntryRange<End>[],
): EntryRange<End>[] {
  const holes = union(removed);
  return ranges.flatMap(({ before, after }) => {
    const parts: EntryRange<End>[] = [];
    let from = before;
    for (const hole of holes) {
      if (hole.after.index <= from.index || hole.before.index >= after.index) continue;
      if (hole.before.index > from.index) parts.push({ before: from, after: hole.before });
      from = hole.after;
    }
    return from.index < after.index ? [...parts, { before: from, after }] : parts;
  });
}

/** The entries that are in both lists. */
export function intersect(ranges: readonly IndexRange[], others: readonly IndexRange[]): IndexRange[] {
  return subtract(ranges, subtract(ranges, others));
}

const listedRangesMax = 3;

/** For messages: `entries 4 to 9 and 12`. */
export function describeEntries(ranges: readonly IndexSpan[]): string {
  const parts = ranges
    .slice(0, listedRangesMax)
    .map(({ first, last }) => (first === last ? `${first}` : `${first} to ${last}`));
  if (ranges.length > listedRangesMax) parts.push(`others up to ${ranges.at(-1)?.last}`);
  const noun = ranges.length === 1 && ranges[0]?.first === ranges[0]?.last ? "entry" : "entries";
  return `${noun} ${[parts.slice(0, -1).join(", "), parts.at(-1)].filter(Boolean).join(" and ")}`;
}
