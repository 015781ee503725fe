import type { GroupId, NodeId } from "../../../../../core/base/brand.ts";
import type { FaultEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { groupsOf, type Report, type Topology } from "../../../../engine/checker.ts";
import { PropertyChecker } from "../base.ts";

/** Matches a failed write or sync, of a file or a directory. */
const failurePattern = /^(write|sync) ([^/ ]+)/;
/** A checkpoint and a broker's index do not affect durability, because both can be rebuilt from the log. */
const derivedPattern = /\/checkpoint$|\/index(\/|$)/;

/**
 * After a failed write or sync, a node reports nothing as durable until it restarts. The kernel marks the
 * lost pages clean, so a retried sync succeeds and proves nothing.
 * Source: Rebello et al., "Can Applications Recover from fsync Failures?" (USENIX ATC 2020).
 */
export class FailedIsSilent extends PropertyChecker {
  readonly name = "failed-is-silent";
  readonly kinds: readonly TraceKind[] = [
    "fault",
    "sync",
    "hard-state",
    "match",
    "vote",
    "commit",
    "recovered",
  ];
  private readonly groups: ReadonlySet<GroupId>;
  /** The operation that failed since the last restart, by node and group. */
  private readonly failed = new Map<NodeId | "", Map<GroupId, string>>();

  constructor(report: Report, topology: Topology) {
    super(report);
    this.groups = new Set(groupsOf(topology));
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "fault") this.onFault(event);
    else if (event.kind === "recovered") this.onRecovered(event.node, event.group);
    else if (event.kind !== "commit" || event.leader) this.check(event);
  }

  private onFault({ node, fault, detail }: FaultEvent): void {
    if (fault === "crash") this.failed.delete(node);
    if (fault !== "io-failed" || derivedPattern.test(detail)) return;
    const group = failurePattern.exec(detail)?.[2] as GroupId | undefined;
    if (group === undefined || !this.groups.has(group)) return;
    const groups = this.failed.get(node) ?? new Map<GroupId, string>();
    this.failed.set(node, groups.set(group, detail));
  }

  private onRecovered(node: NodeId, group: GroupId): void {
    const failure = this.failed.get(node)?.get(group);
    if (failure === undefined) return;
    this.fail(node, group, "opened its log", failure);
  }

  private check(event: Exclude<TraceEvent, FaultEvent>): void {
    const failure = this.failed.get(event.node)?.get(event.group);
    if (failure !== undefined) this.fail(event.node, event.group, `reported a ${event.kind}`, failure);
  }

  private fail(node: NodeId, group: GroupId, action: string, failure: string): void {
    this.failSafety(
      `${node} ${action} in ${group} after a disk operation had failed, without a restart`,
      `Failed operation: ${failure}. Its effect on the disk is unknown.`,
    );
  }
}
