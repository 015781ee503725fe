import type { GroupId } from "../../../../../core/base/brand.ts";
import type { LogEnd } from "../../../../../core/base/entry.ts";
import type { AppendEvent, Trace, TraceEvent } from "../../../../../core/io/trace.ts";
import type { Group } from "../../../../../core/node/group.ts";
import type { Report } from "../../../../engine/checker.ts";
import { brokenPrecondition } from "../../../../engine/precondition.ts";

type Position = Pick<LogEnd, "index" | "term">;
type GroupOf = (group: GroupId) => Pick<Group, "term" | "termAt"> | undefined;

/**
 * The terms that Raft keeps in memory equal those of the entries that it writes and of the snapshot that they follow.
 * Consistency checks and checkpoints use the terms in memory, so a wrong one may do harm only much later.
 *
 * It wraps the trace of one process, because it queries that process at the moment of each append. It checks the new
 * entries and their predecessor, which cannot have been trimmed yet. Recovered entries are skipped: if they are
 * corrupt, only bounds of their terms are known.
 */
export class LogTerms implements Trace {
  readonly detailed: boolean;
  readonly gapless: boolean;
  private readonly trace: Trace;
  private readonly report: Report;
  private readonly groupOf: GroupOf;
  /** The end of each log, if this process has appended that entry or installed it as a snapshot. */
  private readonly ends = new Map<GroupId, Position>();

  constructor(trace: Trace, report: Report, groupOf: GroupOf) {
    this.detailed = trace.detailed;
    this.gapless = trace.gapless === true;
    this.trace = trace;
    this.report = report;
    this.groupOf = groupOf;
  }

  emit(event: TraceEvent): void {
    this.trace.emit(event);
    if (event.kind === "append") this.onAppend(event);
    else if (event.kind === "restored" && event.replaced) this.ends.set(event.group, event);
    else if (event.kind === "truncate" || event.kind === "recovered") this.ends.delete(event.group);
  }

  private onAppend(event: AppendEvent): void {
    const before = this.ends.get(event.group);
    if (before !== undefined) this.check(event, before);
    for (const entry of event.entries) this.check(event, entry);
    const last = event.entries.at(-1);
    if (last !== undefined) this.ends.set(event.group, last);
  }

  private check({ node, group: id }: AppendEvent, { index, term }: Position): void {
    const group = this.groupOf(id);
    // A group reports term 0 until its log is open.
    if (group === undefined || group.term === 0) return;
    const actual = group.termAt(index);
    if (actual === term) return;
    this.report.fail(
      brokenPrecondition("log-terms", `${node} appends to ${id}`, {
        expected: `term ${term} at index ${index}, as in its entry or snapshot`,
        actual: `its in-memory log has term ${actual} there`,
      }),
    );
  }
}
