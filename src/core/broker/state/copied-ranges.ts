/**
 * Consecutive messages of a queue that are read from copies, because retention was about to delete their entries.
 * Their copies are in the log in the order of their offsets.
 */
export interface CopiedRange {
  readonly first: number;
  readonly end: number;
  /** No copy is before this commit log offset. Once retention reaches it, the whole range counts as expired. */
  readonly at: number;
  /** The commit log offset before which retention wanted to delete. Only copies of the same pass extend the range. */
  readonly pass: number;
}

/** By ascending offsets, disjoint, and none empty. A pass adds few ranges, so their number follows that of snapshots. */
export type CopiedRanges = readonly CopiedRange[];

export const noCopies: CopiedRanges = [];

/** The range that contains an offset, or else the next one. */
export const rangeFrom = (ranges: CopiedRanges, offset: number): CopiedRange | undefined =>
  ranges.find(({ end }) => end > offset);

/** The parts of the ranges from an offset on. */
export const rangesFrom = (ranges: CopiedRanges, offset: number): CopiedRanges =>
  ranges.flatMap((range) => (range.end > offset ? [{ ...range, first: Math.max(range.first, offset) }] : []));

/** @param at the commit log offset of the new copy, which follows all others. */
export function withCopy(
  ranges: CopiedRanges,
  { offset, at, pass }: Pick<CopiedRange, "at" | "pass"> & { readonly offset: number },
): CopiedRanges {
  const earlier = ranges.flatMap((range) =>
    range.first < offset ? [{ ...range, end: Math.min(range.end, offset) }] : [],
  );
  const last = earlier.at(-1);
  const extended = last?.end === offset && last.pass === pass ? earlier.pop() : undefined;
  const range = { first: offset, at, pass, ...extended, end: offset + 1 };
  return [...earlier, range, ...rangesFrom(ranges, offset + 1)];
}

/** The offsets from `from` on and before `to`. */
export interface Offsets {
  readonly from: number;
  readonly to: number;
}

/**
 * The messages of a queue that are read from entries before a commit log offset, in ascending parts.
 * @param old the retained messages whose first entries are before it.
 */
export function expiringParts(ranges: CopiedRanges, old: Offsets, before: number): readonly Offsets[] {
  const parts: Offsets[] = [];
  let { from } = old;
  for (const { first, end } of ranges.filter(({ at }) => at >= before)) {
    parts.push({ from, to: Math.min(first, old.to) });
    from = end;
  }
  return [...parts, { from, to: old.to }].filter(({ from, to }) => from < to);
}
