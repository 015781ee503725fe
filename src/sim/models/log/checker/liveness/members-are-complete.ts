import type { TraceKind } from "../../../../../core/io/trace.ts";
import { describeEntries, firstAndLast } from "../../../../../core/storage/entry-range.ts";
import type { EndOfRun, Report } from "../../../../engine/checker.ts";
import type { RetainedCopies } from "../../retained-copies.ts";
import { PropertyChecker } from "../base.ts";

/** After the faults, the disk of every member has every retained entry. */
export class MembersAreComplete extends PropertyChecker {
  readonly name = "members-are-complete";
  readonly kinds: readonly TraceKind[] = [];
  private readonly copies: RetainedCopies;

  constructor(report: Report, copies: RetainedCopies) {
    super(report);
    this.copies = copies;
  }

  onEvent(): void {}

  atEnd({ nodes }: EndOfRun): void {
    for (const { node, group, live, standing } of nodes) {
      const gaps = live && standing === "member" ? this.copies.gaps(node, group) : [];
      if (gaps.length > 0)
        return this.failLiveness(
          `${node} never gets some retained entries of ${group}`,
          `After healing and without load, its disk lacks ${describeEntries(gaps.map(firstAndLast))}.`,
        );
    }
  }
}
