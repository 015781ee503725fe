import type { GroupId, NodeId } from "../../base/brand.ts";
import { type ByteReader, ByteWriter } from "../../base/bytes.ts";
import type { LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { majority } from "../../base/quorum.ts";
import {
  type EntryRange,
  type IndexRange,
  indexRange,
  intersect,
  rangeAt,
  union,
} from "../../storage/entry-range.ts";
import { beginFrame, putLogEnd, readLogEnd } from "../peers/peer-frame.ts";

/** The entries that a member has: those after `start` and up to `lastIndex`, except for its gaps. */
export interface Holdings {
  /** The group's start, as far as the member knows. */
  readonly start: LogEnd;
  readonly lastIndex: number;
  /** The entry before each gap is committed. */
  readonly gaps: readonly EntryRange[];
}

/** A member with more gaps reports the earliest as one. */
const gapsMax = 256;

export function encodeHoldings(group: GroupId, { start, lastIndex, gaps }: Holdings): Uint8Array {
  const merged = gaps.slice(0, 1 - gapsMax);
  const [first, last] = [merged[0], merged.at(-1)];
  const sent =
    first && last ? [{ before: first.before, after: last.after }, ...gaps.slice(merged.length)] : gaps;
  const writer = putLogEnd(beginFrame(new ByteWriter(256), "holdings", group), start);
  writer.index(lastIndex).u16(sent.length);
  for (const { before, after } of sent) putLogEnd(putLogEnd(writer, before), after);
  return writer.finish();
}

/** @throws LogError malformed-frame. */
export function decodeHoldings(reader: ByteReader): Holdings {
  const head = { start: readLogEnd(reader), lastIndex: reader.index() };
  const count = reader.u16();
  if (count > gapsMax) throw new LogError("malformed-frame", `a report of ${count} gaps`);
  const gaps = Array.from({ length: count }, () => ({
    before: readLogEnd(reader),
    after: readLogEnd(reader),
  }));
  reader.done();
  return { ...head, gaps: union(gaps) };
}

function lacking({ gaps, lastIndex }: Holdings): IndexRange[] {
  return union([...gaps, indexRange(lastIndex + 1, Number.POSITIVE_INFINITY)]);
}

/** The entries of `ranges` that none of these members has. */
export function heldByNone(
  ranges: readonly IndexRange[],
  members: readonly Holdings[],
): readonly IndexRange[] {
  return members.reduce((left, holdings) => intersect(left, lacking(holdings)), ranges);
}

export interface Removal {
  /** The index before the group's first entry. */
  readonly startIndex: number;
  /** Undefined if the member that leaves has not reported, and so may have any entry. */
  readonly leaving: Holdings | undefined;
  /** The voters that stay. One that has not reported has nothing. */
  readonly staying: ReadonlyMap<NodeId, Holdings | undefined>;
  /** Entries that are known to be lost. */
  readonly lost: readonly IndexRange[];
}

/**
 * An entry that a removal would take a copy of, although no majority of the remaining voters has it. Only gaps are
 * examined: Raft takes care of the end of the log.
 * @returns the voters that lack it; undefined if there is no such entry.
 */
export function endangeredBy({ startIndex, leaving, staying, lost }: Removal): readonly NodeId[] | undefined {
  const reports = [...staying.values()].filter((holdings) => holdings !== undefined);
  const gaps = union(reports.flatMap((holdings) => holdings.gaps));
  const lacks = (holdings: Holdings, index: number): boolean =>
    rangeAt(lacking(holdings), index) !== undefined;
  // The count changes only where some range begins or ends.
  const boundaries = [...reports, ...(leaving ? [leaving] : [])].flatMap(lacking).concat(lost);
  for (const { before, after } of boundaries)
    for (const index of [before.index + 1, after.index + 1].map((one) => Math.max(one, startIndex + 1))) {
      if (!rangeAt(gaps, index) || rangeAt(lost, index) || (leaving && lacks(leaving, index))) continue;
      const without = [...staying].filter(([, holdings]) => holdings === undefined || lacks(holdings, index));
      if (staying.size - without.length < majority(staying.size)) return without.map(([node]) => node);
    }
  return undefined;
}
