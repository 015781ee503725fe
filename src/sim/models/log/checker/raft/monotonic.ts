import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

/** The highest values that a member has reached since its last restart. */
interface Reached {
  term: number;
  commitIndex: number;
  appliedIndex: number;
}

/**
 * Between restarts, the term and the commit index never decrease. Entries are applied in order, without gaps,
 * and only after they are committed. Nothing is synced beyond the end of the log.
 */
export class Monotonic extends ClusterChecker {
  readonly name = "monotonic";
  readonly kinds: readonly TraceKind[] = [
    "recovered",
    "restored",
    "role",
    "match",
    "append",
    "sync",
    "commit",
    "apply",
  ];
  private readonly reached = new Map<Member, Reached>();

  constructor(report: Report, model: ClusterModel) {
    super(report, model);
    for (const group of model.groups)
      for (const member of group.members)
        this.reached.set(member, { term: 0, commitIndex: -1, appliedIndex: -1 });
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "fault") return;
    const member = this.model.of(event);
    const reached = this.reached.get(member) as Reached;
    switch (event.kind) {
      case "recovered":
        reached.term = event.term;
        reached.commitIndex = -1;
        reached.appliedIndex = event.restoredIndex ?? -1;
        break;
      case "restored":
        if (event.index <= reached.appliedIndex)
          this.fail(
            member,
            `installed a snapshot of index ${event.index} after it had applied index ${reached.appliedIndex}`,
          );
        reached.appliedIndex = event.index;
        break;
      case "role":
      case "match":
      case "append":
        this.onTerm(member, reached, event.term);
        break;
      case "commit":
        this.onTerm(member, reached, event.term);
        this.onCommit(member, reached, event.index);
        break;
      case "apply":
        for (const entry of event.entries) if (!this.onApply(member, reached, entry.index)) return;
        break;
      case "sync":
        if (event.index > member.lastIndex)
          this.fail(member, `synced index ${event.index}, beyond the end of its log at ${member.lastIndex}`);
        break;
      default:
        break;
    }
  }

  private onTerm(member: Member, reached: Reached, term: number): void {
    if (term < reached.term) this.fail(member, `went back from term ${reached.term} to term ${term}`);
    else reached.term = term;
  }

  private onCommit(member: Member, reached: Reached, index: number): void {
    if (index < reached.commitIndex)
      this.fail(member, `lowered its commit index from ${reached.commitIndex} to ${index}`);
    else reached.commitIndex = index;
  }

  private onApply(member: Member, reached: Reached, index: number): boolean {
    if (index === reached.appliedIndex + 1 && index <= reached.commitIndex) {
      reached.appliedIndex = index;
      return true;
    }
    this.fail(
      member,
      index > reached.commitIndex
        ? `applied index ${index}, with only ${reached.commitIndex} committed`
        : `applied index ${index} after index ${reached.appliedIndex}`,
    );
    return false;
  }

  private fail(member: Member, what: string): void {
    this.failSafety(
      `${member.node} ${what} in ${member.group.group}`,
      `It was ${member.role} in term ${member.term}; between restarts, these values must only increase.`,
    );
  }
}
