import type { RestoredEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { PropertyChecker } from "../base.ts";
import type { AppliedLog } from "./applied-log.ts";

/**
 * If a node has applied an entry at an index, no node ever applies a different one there, or restores a
 * snapshot that contains a different one.
 * Source: Raft §5.4.3, figure 3 "State Machine Safety".
 */
export class StateMachineSafety extends PropertyChecker {
  readonly name = "state-machine-safety";
  readonly kinds: readonly TraceKind[] = ["apply", "restored"];
  private readonly applied: AppliedLog;

  constructor(report: Report, applied: AppliedLog) {
    super(report);
    this.applied = applied;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "restored") return this.onRestored(event);
    if (event.kind !== "apply") return;
    const { chainCrcs, firstNodes } = this.applied.of(event.group);
    for (const entry of event.entries) {
      const first = chainCrcs[entry.index];
      if (first === entry.chainCrc) continue;
      this.failSafety(
        `${event.node} applied a different entry at index ${entry.index} of ${event.group} than was applied before`,
        first === undefined
          ? `No node has applied index ${chainCrcs.length} yet, and entries must be applied in order.`
          : `${firstNodes[entry.index]} applied it first; ${event.node} has term ${entry.term} there, and the logs differ there or before.`,
      );
      return;
    }
  }

  private onRestored({ node, group, index, chainCrc }: RestoredEvent): void {
    const { chainCrcs, firstNodes } = this.applied.of(group);
    if (chainCrcs[index] === chainCrc) return;
    this.failSafety(
      `${node} restored a snapshot of ${group} that differs from the applied log`,
      `It ends with index ${index}, which ${firstNodes[index] ?? "no node"} applied first.`,
    );
  }
}
