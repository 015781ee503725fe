import type { TraceKind } from "../../../../../core/io/trace.ts";
import type { Checker, EndOfRun, NodeAtEnd, Report } from "../../../../engine/checker.ts";
import type { ClusterModel } from "../model/cluster-model.ts";

/**
 * After the faults are healed and the workload has stopped, all live members of a group have the same commit
 * index, have applied up to it, and have identical logs up to it.
 */
export class Convergence implements Checker {
  readonly name = "convergence";
  readonly kinds: readonly TraceKind[] = [];
  private readonly report: Report;
  private readonly model: ClusterModel;

  constructor(report: Report, model: ClusterModel) {
    this.report = report;
    this.model = model;
  }

  onEvent(): void {}

  atEnd(end: EndOfRun): void {
    const firsts = new Map<string, NodeAtEnd>();
    for (const node of end.nodes) {
      // A wiped voter has no vote, but still receives entries.
      if (!node.live || (node.standing !== "member" && node.standing !== "wiped")) continue;
      const { appliedIndex } = this.model.group(node.group).member(node.node);
      if (appliedIndex < node.commitIndex) this.failUnapplied(node, appliedIndex);
      const first = firsts.get(node.group);
      if (first === undefined) firsts.set(node.group, node);
      else this.compare(first, node);
    }
  }

  private failUnapplied({ node, group, commitIndex }: NodeAtEnd, appliedIndex: number): void {
    this.report.fail({
      checker: this.name,
      kind: "liveness",
      message: `${node} does not apply what it has committed in ${group}`,
      explanation: `After healing and without load, it has committed up to ${commitIndex} and applied up to ${appliedIndex}.`,
    });
  }

  private compare(one: NodeAtEnd, other: NodeAtEnd): void {
    const group = this.model.group(one.group);
    const common = Math.min(one.commitIndex, other.commitIndex);
    const [crcOne, crcOther] = [one, other].map(({ node }) => group.member(node).chainCrcAt(common));
    if (crcOne !== crcOther) {
      this.report.fail({
        checker: this.name,
        kind: "safety",
        message: `${one.node} and ${other.node} ended with different logs in ${one.group}`,
        explanation: `Both have committed index ${common}, with chainCrc ${crcOne} and ${crcOther}.`,
      });
    } else if (one.commitIndex !== other.commitIndex) {
      this.report.fail({
        checker: this.name,
        kind: "liveness",
        message: `${one.node} and ${other.node} did not converge in ${one.group}`,
        explanation: `After healing and without load, they have committed up to ${one.commitIndex} and ${other.commitIndex}.`,
      });
    }
  }
}
