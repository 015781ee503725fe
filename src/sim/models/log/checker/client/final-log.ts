import type { TraceKind } from "../../../../../core/io/trace.ts";
import type { EndOfRun, Flaw, Report } from "../../../../engine/checker.ts";
import type { History, KeyedLog } from "../../../../engine/history.ts";
import { PropertyChecker } from "../base.ts";
import type { AppliedLog } from "../raft/applied-log.ts";

/** At the end of the run, compares the responses that each group's clients received with its final log. */
export class AgainstFinalLog extends PropertyChecker {
  readonly name: string;
  readonly kinds: readonly TraceKind[] = [];
  private readonly flawOf: (history: History, log: KeyedLog) => Flaw | undefined;
  private readonly applied: AppliedLog;

  constructor(
    name: string,
    flawOf: (history: History, log: KeyedLog) => Flaw | undefined,
    report: Report,
    applied: AppliedLog,
  ) {
    super(report);
    this.name = name;
    this.flawOf = flawOf;
    this.applied = applied;
  }

  onEvent(): void {}

  atEnd(end: EndOfRun): void {
    for (const history of end.histories) {
      const flaw = this.flawOf(history, this.applied.of(history.group).keys);
      if (flaw !== undefined) this.report.fail({ checker: this.name, kind: "safety", ...flaw });
    }
  }
}
