import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { getU32 } from "../../../core/base/bytes.ts";
import { recordHeaderBytes } from "../../../core/base/entry.ts";
import type { TraceEvent, TraceKind } from "../../../core/io/trace.ts";
import {
  type IndexRange,
  indexRange,
  intersect,
  subtract,
  union,
} from "../../../core/storage/entry-range.ts";
import { backfillHeaderBytes, rangeInName } from "../../../core/storage/format/backfill.ts";
import type { DirectoryTree } from "../../world/sim-directory.ts";
import { SimFile } from "../../world/sim-file.ts";
import type { TraceReader } from "../../world/trace-sink.ts";
import { LogMap, recordsOf } from "./log-map.ts";

/** Which retained entries each disk lacks, judged by its files and regardless of what its node reports. */
export class RetainedCopies implements TraceReader {
  readonly kinds: readonly TraceKind[] = ["start", "damage", "recovered"];
  private readonly treeOf: (node: NodeId) => DirectoryTree;
  /** The committed first index of each trimmed group. */
  private readonly firstIndexes = new Map<GroupId, number>();
  /** By node and group: the corrupt records that the running process has stopped repairing in place. */
  private readonly dismissed = new Map<string, readonly IndexRange[]>();

  constructor(treeOf: (node: NodeId) => DirectoryTree) {
    this.treeOf = treeOf;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "fault") return;
    const key = `${event.node}/${event.group}`;
    if (event.kind === "start")
      this.firstIndexes.set(event.group, Math.max(event.first, this.firstIndexes.get(event.group) ?? 0));
    else if (event.kind === "recovered") this.dismissed.delete(key);
    else if (event.kind === "damage" && event.change === "cut")
      this.dismissed.set(key, union([...(this.dismissed.get(key) ?? []), indexRange(event.from, event.to)]));
  }

  /**
   * The retained entries before the end of a node's log that it cannot read, and that no repair in place will restore.
   * @param corruptFiles whether a backfill file counts although it is corrupt, which its node may not have noticed.
   */
  gaps(
    node: NodeId,
    group: GroupId,
    corruptFiles: "count" | "do-not-count" = "do-not-count",
  ): readonly IndexRange[] {
    const first = this.firstIndexes.get(group);
    if (first === undefined) return [];
    const tree = this.treeOf(node);
    const dismissed = subtract(this.dismissed.get(`${node}/${group}`) ?? [], [indexRange(0, first - 1)]);
    const map = LogMap.of(tree, group, dismissed.length === 0 ? 0 : undefined);
    if (map === undefined) return [];
    const corrupt = dismissed.length === 0 ? [] : subtract(dismissed, intactRecords(map));
    const absent = union([indexRange(first, map.before?.index ?? -1), ...corrupt]);
    if (absent.length === 0) return absent;
    const files = [...tree.directory(group).entries].flatMap(([name, file]) => {
      const range = rangeInName("backfill", name);
      if (range === undefined || !(file instanceof SimFile)) return [];
      return corruptFiles === "count" ? [range] : intersect([range], intactIn(file, range));
    });
    return subtract(absent, files);
  }
}

function intactRecords({ frames }: LogMap): IndexRange[] {
  return frames.flatMap((frame) => {
    const corrupt = frame.file.corruptPositions();
    return recordsOf(frame)
      .filter(({ from, to }) => !corrupt.some((position) => from <= position && position < to))
      .map(({ index }) => indexRange(index, index));
  });
}

/** A corrupt body costs its record, and a corrupt header all that follow. */
function intactIn(file: SimFile, { before, after }: IndexRange): IndexRange[] {
  const corrupt = file.corruptPositions();
  if (corrupt.length === 0) return [{ before, after }];
  const isIntact = (from: number, to: number): boolean => !corrupt.some((at) => from <= at && at < to);
  const intact: IndexRange[] = [];
  for (let index = before.index + 1, at = backfillHeaderBytes; index <= after.index; index++) {
    if (!isIntact(at, at + recordHeaderBytes)) break;
    const end = at + getU32(file.read(at, recordHeaderBytes), 4);
    if (isIntact(at, end)) intact.push(indexRange(index, index));
    at = end;
  }
  return union(intact);
}
