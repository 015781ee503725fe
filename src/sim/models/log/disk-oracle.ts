import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { getU64 } from "../../../core/base/bytes.ts";
import { batchBytes } from "../../../core/storage/format/batch.ts";
import { batchHeaderBytes, frameAlignmentBytes } from "../../../core/storage/format/format.ts";
import { unfinishedName } from "../../../core/storage/format/segment.ts";
import type { LogOnDisk, RecordOnDisk, SyncedRecords } from "./checker/disk/honest-sync.ts";
import type { Cluster } from "./cluster.ts";
import { simulatedLimits } from "./core-node.ts";
import { isFreeOfCorruption, LogMap, recordsOf } from "./log-map.ts";

/** Recent syncs and truncations affect only this many segments at the end. */
const lastSegments = 2;

/** The offset of the term in a record. */
const termOffset = 16;

/** What the simulated disks actually hold durably, regardless of what the nodes report. */
export class DiskOracle implements SyncedRecords {
  private readonly cluster: Pick<Cluster, "diskOf" | "groupsOf">;

  constructor(cluster: Pick<Cluster, "diskOf" | "groupsOf">) {
    this.cluster = cluster;
  }

  inspect(node: NodeId, group: GroupId, index: number): LogOnDisk {
    const map = LogMap.of(this.cluster.diskOf(node).tree, group, lastSegments);
    return {
      hasTruncatedData: map?.isUncut === true,
      record: map === undefined ? undefined : recordOn(map, index),
    };
  }

  clientSpace(
    node: NodeId,
    group: GroupId,
    pos: number,
    syncedIndex: number = Number.POSITIVE_INFINITY,
  ): number | undefined {
    const { refused, tree } = this.cluster.diskOf(node);
    if (refused.isEmpty) return undefined;
    const map = LogMap.of(tree, group, lastSegments);
    const last = map?.frames.at(-1);
    if (map === undefined || last === undefined) return undefined;
    // The node acts on a full disk once it has rolled back the partial next segment.
    if (!refused.isKnown(`${group}/${unfinishedName(map.segments.length)}`)) return undefined;
    let space = -(last.offset + batchBytes(last.header)) - simulatedLimits.reserveBytes;
    for (const file of map.segments.slice(last.segment)) space += file?.length ?? 0;
    // Queued records will use some of it. The node does not count the framing of the write in flight, which may
    // have reached the file already.
    const { previous, count, payloadBytes, paddingBytes } = last.header;
    if (previous.index + count > syncedIndex) space += batchHeaderBytes + paddingBytes;
    const queued = pos - previous.pos - payloadBytes;
    return Math.max(0, space - Math.max(0, queued - batchHeaderBytes - frameAlignmentBytes));
  }

  isWhole(node: NodeId): boolean {
    return isFreeOfCorruption(this.cluster.diskOf(node).tree, this.cluster.groupsOf(node));
  }

  hasTwoVoteCopies(node: NodeId, group: GroupId): boolean {
    const map = LogMap.of(this.cluster.diskOf(node).tree, group, 0);
    return map?.meta?.isBusy === true || map?.hasTwoMetaCopies === true;
  }
}

function recordOn(map: LogMap, index: number): RecordOnDisk | undefined {
  if (map.before?.index === index) return map.before;
  const frame = map.frames.findLast(
    ({ header }) => header.previous.index < index && index <= header.previous.index + header.count,
  );
  if (frame === undefined) return undefined;
  const record = recordsOf(frame).find((one) => one.index === index);
  if (record === undefined) return undefined;
  const term = getU64(frame.file.read(record.from, record.to - record.from), termOffset);
  return { term, settled: map.isSettled(frame) };
}
