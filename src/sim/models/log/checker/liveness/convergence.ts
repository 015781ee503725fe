import type { TraceKind } from "../../../../../core/io/trace.ts";
import type { EndOfRun, NodeAtEnd } from "../../../../engine/checker.ts";
import { ClusterChecker } from "../base.ts";

/**
 * After the faults are healed and the workload has stopped, all live members of a group have the same commit
 * index, have applied up to it, and have identical logs up to it.
 */
export class Convergence extends ClusterChecker {
  readonly name = "convergence";
  readonly kinds: readonly TraceKind[] = [];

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
    this.failLiveness(
      `${node} does not apply what it has committed in ${group}`,
      `After healing and without load, it has committed up to ${commitIndex} and applied up to ${appliedIndex}.`,
    );
  }

  private compare(one: NodeAtEnd, other: NodeAtEnd): void {
    const group = this.model.group(one.group);
    const common = Math.min(one.commitIndex, other.commitIndex);
    const [crcOne, crcOther] = [one, other].map(({ node }) => group.member(node).chainCrcAt(common));
    if (crcOne !== crcOther) {
      this.failSafety(
        `${one.node} and ${other.node} ended with different logs in ${one.group}`,
        `Both have committed index ${common}, with chainCrc ${crcOne} and ${crcOther}.`,
      );
    } else if (one.commitIndex !== other.commitIndex) {
      this.failLiveness(
        `${one.node} and ${other.node} did not converge in ${one.group}`,
        `After healing and without load, they have committed up to ${one.commitIndex} and ${other.commitIndex}.`,
      );
    }
  }
}
