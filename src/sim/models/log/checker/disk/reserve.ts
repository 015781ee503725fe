import type { AppendEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import { type ClusterModel, forgetNode, type Member } from "../model/cluster-model.ts";
import type { DiskSpaceView } from "./honest-sync.ts";

/**
 * The reserved space of a full disk is for the log's internal entries: a no-op, and entries from earlier
 * terms. Once a node has reported how much space is left for clients, or has learned it from its disk, it
 * stores no more client data of the current term than that.
 */
export class Reserve extends ClusterChecker {
  readonly name = "reserve";
  readonly kinds: readonly TraceKind[] = [
    "intake",
    "append",
    "truncate",
    "restored",
    "sync",
    "recovered",
    "fault",
  ];
  private readonly disks: DiskSpaceView | undefined;
  /** Bytes that are left for clients on a full disk. */
  private readonly left = new Map<Member, number>();
  /** Members with a truncation in progress, which frees space. */
  private readonly truncating = new Set<Member>();

  constructor(report: Report, model: ClusterModel, disks?: DiskSpaceView) {
    super(report, model);
    this.disks = disks;
  }

  onEvent(event: TraceEvent): void {
    switch (event.kind) {
      case "append":
        this.onAppend(event);
        return;
      case "sync":
        // The replacement entries are synced after the truncation.
        if (this.truncating.size > 0) this.truncating.delete(this.model.of(event));
        return;
      case "intake": {
        const member = this.model.of(event);
        if (event.intake === "full" && !this.truncating.has(member)) this.left.set(member, event.room);
        else this.left.delete(member);
        return;
      }
      case "truncate":
      case "restored":
        this.truncating.add(this.model.of(event));
        this.left.delete(this.model.of(event));
        return;
      case "recovered":
        this.left.delete(this.model.of(event));
        this.truncating.delete(this.model.of(event));
        return;
      case "fault":
        if (event.fault !== "crash") return;
        forgetNode(this.left, event.node);
        forgetNode(this.truncating, event.node);
        return;
      default:
        return;
    }
  }

  /**
   * A disk may have no space for another segment while its node reports nothing, because the current segment
   * still fits a message or two.
   */
  private actualSpace(member: Member, pos: number): number | undefined {
    return this.truncating.has(member)
      ? undefined
      : this.disks?.clientSpace(member.node, member.group.group, pos, member.syncedIndex);
  }

  private onAppend(event: AppendEvent): void {
    const { node, group, term, entries } = event;
    const member = this.model.of(event);
    const reported = this.left.get(member);
    const left = reported ?? this.actualSpace(member, entries[0]?.pos ?? 0);
    if (left === undefined) return;
    let bytes = 0;
    for (const { kind, size, term: its } of entries)
      if (its === term && kind !== "no-op" && kind !== "configuration") bytes += size;
    if (reported !== undefined) this.left.set(member, reported - bytes);
    if (bytes === 0 || bytes <= left) return;
    this.failSafety(
      `${node} is full and stored a client's entry of ${group} in its reserved space`,
      `Up to index ${entries[entries.length - 1]?.index} it stored ${bytes} bytes of client data, with space for ${left}.`,
    );
  }
}
