import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Checker, Report } from "../../../../engine/checker.ts";

/**
 * Every file that a node syncs is still linked. A file that was unlinked, or replaced by a rename, keeps its
 * data only until the process exits. Source: unlink(2), rename(2).
 */
export class NamedFiles implements Checker {
  readonly name = "synced-files-have-names";
  readonly kinds: readonly TraceKind[] = ["fault"];
  private readonly report: Report;

  constructor(report: Report) {
    this.report = report;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind !== "fault" || event.fault !== "nameless-sync") return;
    this.report.fail({
      checker: this.name,
      kind: "safety",
      message: `${event.node} synced a file that has been unlinked`,
      explanation: `It was opened as ${event.detail}; its contents are lost on restart.`,
    });
  }
}
