import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import type {
  DamageEvent,
  DiskEvent,
  FaultEvent,
  RecoveredEvent,
  StandingEvent,
  TraceEvent,
  TraceKind,
} from "../../../../../core/io/trace.ts";
import type { EndOfRun, Report } from "../../../../engine/checker.ts";
import { PropertyChecker } from "../base.ts";
import type { CorruptedRecords } from "./corrupted-records.ts";

/**
 * A node drops out of its group only because of an injected fault. It reports records as corrupt only if they
 * were corrupted on its disk, and enters the failed state only after a disk error. A log that differs from
 * the leader's, or unreadable records on an intact disk, indicate a bug, even if the other nodes continue
 * without it. After healing, every live node is a member again, even if its directory was wiped.
 */
export class NoFalseCorruption extends PropertyChecker {
  readonly name = "no-false-corruption";
  readonly kinds: readonly TraceKind[] = ["fault", "disk", "damage", "standing", "recovered"];
  private readonly corrupted: CorruptedRecords;
  /** Nodes that have reported a state at least once. */
  private readonly withState = new Set<NodeId>();
  /** Nodes with a failed disk operation since their last restart. */
  private readonly failing = new Set<NodeId | "">();
  private readonly full = new Set<NodeId | "">();
  /** The groups for which each node has reported a disk error since its last restart. */
  private readonly diskErrors = new Map<NodeId, Set<GroupId>>();

  constructor(report: Report, corrupted: CorruptedRecords) {
    super(report);
    this.corrupted = corrupted;
  }

  onEvent(event: TraceEvent): void {
    switch (event.kind) {
      case "fault":
        this.onFault(event);
        break;
      case "disk":
        this.onDiskError(event);
        break;
      case "damage":
        if (event.change === "found") this.onCorruption(event);
        break;
      case "standing":
        this.check(event, event.reason);
        break;
      case "recovered":
        this.check(event, "found during recovery");
        break;
      default:
        break;
    }
  }

  private onFault(event: FaultEvent): void {
    const { node, fault, detail } = event;
    if (fault === "io-failed") this.failing.add(node);
    else if (fault === "full-disk") this.full.add(node);
    else if (fault === "free-disk") this.full.delete(node);
    else if (fault === "crash") {
      this.failing.delete(node);
      this.diskErrors.delete(node as NodeId);
    } else if (fault === "failed-start" || fault === "failed-first-start") {
      if (this.failing.has(node) || this.corrupted.mayHaveSilentLoss(node as NodeId)) return;
      // An existing log can start on its reserved space, but a new one must be created, and a corrupt one
      // may have to extend a segment for the repair.
      const isNew = fault === "failed-first-start" || this.corrupted.wasWiped(node as NodeId);
      if (this.full.has(node) && (isNew || this.corrupted.hasAny(node as NodeId))) return;
      this.fail(`${node} could not start, although no disk operation failed`, detail);
    }
  }

  private onDiskError(event: DiskEvent): void {
    const { node, group, code, operation } = event;
    // A file that unexpectedly exists is the node's own leftover, unless an earlier operation failed.
    if ((code === "io" || code === "exists") && !this.failing.has(node)) {
      this.fail(
        `${node} reports that its disk failed to ${operation} of ${group}, although no disk operation failed`,
        code,
      );
    }
    // A full disk is not a failed one: the node continues on its reserved space and waits.
    if (code === "full") return;
    const groups = this.diskErrors.get(node) ?? new Set();
    this.diskErrors.set(node, groups.add(group));
  }

  private onCorruption({ node, group, from, to }: DamageEvent): void {
    if (this.corrupted.covers(node, group, from, to)) return;
    this.fail(
      `${node} reports records ${from} to ${to} of ${group} as corrupt, although not all of them were corrupted`,
      "it could not read them",
    );
  }

  private check({ node, group, standing }: StandingEvent | RecoveredEvent, reason: string): void {
    this.withState.add(node);
    if (standing === "damaged" && !this.corrupted.any(node, group)) {
      this.fail(
        `${node} reports its log of ${group} as corrupt, although its disk was not corrupted`,
        reason,
      );
    } else if (standing === "failed" && this.diskErrors.get(node)?.has(group) !== true) {
      this.fail(`${node} gave up on ${group} without a disk error`, reason);
    }
  }

  private fail(message: string, reason: string): void {
    this.failSafety(message, `Its reason: ${reason}.`);
  }

  /** After healing, every running node is a member again, with all corruption repaired. */
  atEnd(end: EndOfRun): void {
    for (const { node, group, live, standing } of end.nodes) {
      if (
        !live ||
        standing === "member" ||
        this.corrupted.mayHaveSilentLoss(node) ||
        !this.withState.has(node)
      )
        continue;
      this.failLiveness(
        `${node} is running but is not a member of ${group}, after healing and without load`,
        `Its state is ${standing}, although every other voter is available.`,
      );
    }
  }
}
