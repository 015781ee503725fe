import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import type {
  FaultEvent,
  RecoveredEvent,
  StandingEvent,
  SyncEvent,
  TraceEvent,
  TraceKind,
} from "../../../../../core/io/trace.ts";
import type { EndOfRun, Report } from "../../../../engine/checker.ts";
import { snapshotFault } from "../../snapshot-corruption.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

/** A record as a disk holds it. */
export interface RecordOnDisk {
  readonly term: number;
  /** No part of it is waiting for a sync, or for a truncation through it. */
  readonly settled: boolean;
}

/** A node's log as its disk holds it. */
export interface LogOnDisk {
  /** Some data that the last truncation removed is still on the disk. */
  readonly hasTruncatedData: boolean;
  /** The requested record, or undefined if there is no readable one. */
  readonly record: RecordOnDisk | undefined;
}

/** The actual free space on the disks. */
export interface DiskSpaceView {
  /**
   * Bytes of a log's files that client entries may still use. Undefined if the files can still grow, or the
   * node cannot know that they cannot.
   * @param pos the log position of the next entry. The entries before it may still be queued.
   * @param syncedIndex the last entry that the node has reported as synced.
   */
  clientSpace(node: NodeId, group: GroupId, pos: number, syncedIndex: number): number | undefined;
}

/** The actual disk contents, independent of what nodes report. */
export interface SyncedRecords extends DiskSpaceView {
  inspect(node: NodeId, group: GroupId, index: number): LogOnDisk;
  /** Whether all corruption that was injected on the node's disk has been repaired or no longer matters. */
  isWhole(node: NodeId): boolean;
  /** Whether term and vote are stored in both slots, so that one may be corrupted. */
  hasTwoVoteCopies(node: NodeId, group: GroupId): boolean;
}

/**
 * Inspecting a disk is expensive. Inspect this many syncs after a truncation, and one in `sampleEvery`
 * otherwise.
 */
const checksAfterTruncation = 4;
const sampleEvery = 128;

/**
 * An entry that a node reports as synced is durable on its disk, and is the entry that its log now has at
 * that index. Entries about to be truncated may be synced while their replacements are not. Term and vote are
 * stored twice.
 * Source: Raft figure 2, persistent state; a flush position that a truncation did not move back, as in an
 * early DLedger.
 */
export class HonestSync extends ClusterChecker {
  readonly name = "honest-sync";
  readonly kinds: readonly TraceKind[] = ["sync", "truncate", "restored", "fault", "recovered", "standing"];
  private readonly disks: SyncedRecords;
  /** How many more syncs of each member to inspect. */
  private readonly wanted = new Map<Member, number>();
  /**
   * Nodes with injected corruption that is not yet fully repaired. Missing data on them is not a violation.
   */
  private readonly corrupted = new Set<NodeId | "">();
  private syncs = 0;

  constructor(report: Report, model: ClusterModel, disks: SyncedRecords) {
    super(report, model);
    this.disks = disks;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "truncate" || event.kind === "restored")
      this.wanted.set(this.model.of(event), checksAfterTruncation);
    else if (event.kind === "sync") this.onSync(event);
    else if (event.kind === "recovered" || event.kind === "standing") this.onNodeState(event);
    else if (event.kind === "fault" && dataLossFaults.has(event.fault) && !isHarmless(event))
      this.corrupted.add(event.node);
  }

  private onNodeState({ kind, node, group, standing }: RecoveredEvent | StandingEvent): void {
    const recovered = standing === "member" || standing === "wiped";
    if (recovered && this.corrupted.has(node) && this.disks.isWhole(node)) this.corrupted.delete(node);
    if (kind === "recovered" && recovered && !this.corrupted.has(node)) this.checkTwoVoteCopies(node, group);
  }

  private checkTwoVoteCopies(node: NodeId, group: GroupId): void {
    if (this.disks.hasTwoVoteCopies(node, group)) return;
    this.failSafety(
      `${node} has only one copy of its term and vote in ${group}`,
      "No write is in flight, and a single copy is lost if it is corrupted.",
    );
  }

  private onSync(event: SyncEvent): void {
    const member = this.model.of(event);
    const left = this.wanted.get(member) ?? 0;
    this.syncs += 1;
    if (left > 0) this.wanted.set(member, left - 1);
    else if (this.syncs % sampleEvery !== 0) return;
    if (this.corrupted.has(event.node)) return;
    const index = Math.min(event.index, member.lastIndex);
    if (index < 0) return;
    const { hasTruncatedData, record } = this.disks.inspect(event.node, event.group, index);
    if (hasTruncatedData) {
      this.failSafety(
        `${event.node} appends after a truncation of ${event.group} while truncated data is still on its disk`,
        `It reports index ${index} as synced, but may write it only after the truncation is complete.`,
      );
    } else if (record?.settled !== true || record.term !== member.termAt(index)) {
      const onDisk = record === undefined ? "none" : `one of term ${record.term}`;
      this.failSafety(
        `${event.node} reports index ${index} of ${event.group} as synced, but it is not durable on its disk`,
        `Its log has an entry of term ${member.termAt(index)} there; the disk has ${onDisk}${record?.settled === false ? ", not synced" : ""}.`,
      );
    }
  }

  atEnd(end: EndOfRun): void {
    for (const { node, group, live, standing } of end.nodes) {
      if (live && standing === "member" && !this.corrupted.has(node)) this.checkTwoVoteCopies(node, group);
    }
  }
}

const dataLossFaults: ReadonlySet<string> = new Set([
  "damage",
  "data-loss",
  snapshotFault,
  "stale-read",
  "wipe",
  "io-failed",
]);

/** A failed read loses no data, and neither does corruption outside all records. */
function isHarmless({ fault, detail }: FaultEvent): boolean {
  return fault === "io-failed" ? detail.startsWith("read ") : fault === "damage" && noRecord.test(detail);
}

const noRecord = /^\S+ none /;
