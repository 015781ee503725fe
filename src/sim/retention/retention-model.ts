import type { GroupId } from "../../core/base/brand.ts";
import type { Micros } from "../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../core/io/trace.ts";
import type { Retention } from "../../core/node/snapshot/retention.ts";
import type { Checker, Report } from "../checker/checker.ts";
import { snapshotFault } from "../log/snapshot-corruption.ts";

/** Clocks drift, so a leader's age may be slightly more than the true one. */
const ageTolerance = 0.95;

/**
 * What a log may delete: entries before an index that an operator has named, entries older than `ageMax`, and
 * entries that are followed by at least `bytesMax`. Checks every move of the log's start against that.
 */
export class RetentionModel implements Checker {
  readonly name = "retention-keeps-enough";
  readonly kinds: readonly TraceKind[] = ["append", "apply", "start", "snapshot", "fault"];
  /** The log's first index. */
  first = 0;
  /** The index after the last applied entry. */
  next = 0;
  /** The largest index that a trim request has named. */
  trimmedBefore = 0;
  /** The largest first index that only a trim request justifies. */
  reachedByTrim = 0;
  readonly dataIndexes: Set<number> = new Set();
  private readonly group: GroupId;
  private readonly retention: Retention;
  private readonly report: Report;
  /** By index: when an entry was first appended there, and the position at which the committed one ends. */
  private readonly appendedAt: Micros[] = [];
  private readonly ends: number[] = [];
  /** The nodes that have written the snapshot at each index, since one was last corrupted. */
  private readonly writers = new Map<number, Set<string>>();

  constructor(group: GroupId, retention: Retention, report: Report) {
    this.group = group;
    this.retention = retention;
    this.report = report;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault" && event.fault === snapshotFault) this.writers.clear();
    if (event.kind === "fault" || event.group !== this.group) return;
    if (event.kind === "append") for (const { index } of event.entries) this.appendedAt[index] ??= at;
    else if (event.kind === "apply") {
      for (const { index, pos, size, kind } of event.entries) {
        this.ends[index] = pos + size;
        if (kind === "data") this.dataIndexes.add(index);
      }
      this.next = this.ends.length;
    } else if (event.kind === "snapshot" && event.change === "written")
      this.writers.set(event.index, (this.writers.get(event.index) ?? new Set<string>()).add(event.node));
    else if (event.kind === "start" && event.first > this.first) this.started(event.first, at);
  }

  /** The bytes of the applied entries from `index` on. */
  bytesFrom(index: number): number {
    return (this.ends.at(-1) ?? 0) - (this.ends[index - 1] ?? 0);
  }

  ageOf(index: number, now: Micros): Micros {
    return now - (this.appendedAt[index] ?? now);
  }

  /** The index after the latest snapshot before `before` that this many nodes have written; 0 if there is none. */
  coveredBefore(before: number, nodes: number): number {
    const usable = [...this.writers].filter(([index, { size }]) => index < before && size === nodes);
    return Math.max(0, ...usable.map(([index]) => index + 1));
  }

  private started(first: number, at: Micros): void {
    this.first = first;
    const { ageMax = Number.POSITIVE_INFINITY, bytesMax = Number.POSITIVE_INFINITY } = this.retention;
    const [age, bytes] = [this.ageOf(first - 1, at), this.bytesFrom(first)];
    if (bytes >= bytesMax || age >= ageMax * ageTolerance) return;
    this.reachedByTrim = first;
    if (first <= this.trimmedBefore) return;
    this.report.fail({
      checker: this.name,
      kind: "safety",
      message: `entry ${first - 1} was deleted, although it had neither expired nor been trimmed`,
      explanation: `It was ${age} us old and followed by ${bytes} bytes. Retention is ${JSON.stringify(this.retention)}, and the largest trim was before ${this.trimmedBefore}.`,
    });
  }
}
