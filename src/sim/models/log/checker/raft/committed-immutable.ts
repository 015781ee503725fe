import type { GroupId } from "../../../../../core/base/brand.ts";
import type { CommitEvent, TraceEvent, TraceKind, TruncateEvent } from "../../../../../core/io/trace.ts";
import { groupsOf, type Report, type Topology } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel } from "../model/cluster-model.ts";

/**
 * A committed index never holds a different entry, on any node or after a restart, and no node truncates
 * entries that it knows are committed. chainCrc covers the whole prefix, so one comparison per commit is
 * enough.
 */
export class CommittedImmutable extends ClusterChecker {
  readonly name = "committed-immutable";
  readonly kinds: readonly TraceKind[] = ["commit", "truncate"];
  /** For each group the chainCrc of each committed index. */
  private readonly committed = new Map<GroupId, number[]>();

  constructor(report: Report, model: ClusterModel, topology: Topology) {
    super(report, model);
    for (const group of groupsOf(topology)) this.committed.set(group, []);
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "commit") this.onCommit(event);
    else if (event.kind === "truncate") this.onTruncate(event);
  }

  private onCommit(event: CommitEvent): void {
    const member = this.model.of(event);
    const committed = this.committed.get(event.group) as number[];
    if (event.index > member.lastIndex) {
      this.failSafety(
        `${event.node} committed index ${event.index} of ${event.group}, which its log does not hold`,
        `Its log ends at ${member.lastIndex}.`,
      );
      return;
    }
    const known = Math.min(event.index, committed.length - 1);
    if (known >= 0 && committed[known] !== member.chainCrcs[known]) {
      this.failSafety(
        `${event.node} committed a different entry than was committed earlier at or below index ${known} of ${event.group}`,
        `Its log has term ${member.terms[known]} at index ${known}; the first difference is at index ${this.firstDifference(committed, member.chainCrcs)}.`,
      );
      return;
    }
    for (let index = committed.length; index <= event.index; index++)
      committed.push(member.chainCrcs[index] as number);
  }

  private onTruncate(event: TruncateEvent): void {
    const { commitIndex } = this.model.of(event);
    if (event.from > commitIndex) return;
    this.failSafety(
      `${event.node} truncated committed entries of ${event.group}`,
      `It truncated its log from index ${event.from}, although its commit index was ${commitIndex}.`,
    );
  }

  private firstDifference(one: readonly number[], other: readonly number[]): number {
    let index = 0;
    while (one[index] === other[index]) index += 1;
    return index;
  }
}
