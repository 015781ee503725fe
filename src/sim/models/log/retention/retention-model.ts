import type { GroupId } from "../../../../core/base/brand.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { RoleEvent, SnapshotEvent, TraceEvent, TraceKind } from "../../../../core/io/trace.ts";
import type { Retention } from "../../../../core/node/snapshot/retention.ts";
import type { Checker, Report } from "../../../engine/checker.ts";
import { parseSnapshotFault, snapshotFault } from "../snapshot-corruption.ts";

/** Clocks drift, so a leader's age may be slightly more than the true one. */
const ageTolerance = 0.95;

/** A snapshot that a node has started to write. */
interface Snapshot {
  readonly node: string;
  readonly index: number;
  state: "begun" | "written" | "lost";
}

/**
 * What a log may delete: entries before an index that an operator has named, entries older than `ageMax`, and
 * entries that are followed by at least `bytesMax`. Checks every move of the log's start against that.
 */
export class RetentionModel implements Checker {
  readonly name = "retention-keeps-enough";
  readonly kinds: readonly TraceKind[] = ["append", "apply", "start", "snapshot", "role", "fault"];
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
  private readonly snapshots: Snapshot[] = [];
  /** When each node last stopped leading. Infinity while it considers itself the leader. */
  private readonly ledUntil = new Map<string, Micros>();

  constructor(group: GroupId, retention: Retention, report: Report) {
    this.group = group;
    this.retention = retention;
    this.report = report;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault" && event.fault === snapshotFault) this.corrupted(event.node, event.detail);
    if (event.kind === "fault" || event.group !== this.group) return;
    if (event.kind === "append") for (const { index } of event.entries) this.appendedAt[index] ??= at;
    else if (event.kind === "apply") {
      for (const { index, pos, size, kind } of event.entries) {
        this.ends[index] = pos + size;
        if (kind === "data") this.dataIndexes.add(index);
      }
      this.next = this.ends.length;
    } else if (event.kind === "snapshot") this.onSnapshot(event);
    else if (event.kind === "role") this.onRole(event, at);
    else if (event.kind === "start" && event.first > this.first) this.started(event.first, at);
  }

  /** The bytes of the applied entries from `index` on. */
  bytesFrom(index: number): number {
    return (this.ends.at(-1) ?? 0) - (this.ends[index - 1] ?? 0);
  }

  ageOf(index: number, now: Micros): Micros {
    return now - (this.appendedAt[index] ?? now);
  }

  /**
   * Call it when a trim is requested. The node that responds has led since then, and must use the snapshots that
   * it had at the request, except for those that are corrupted before the response.
   * @returns a function to call at the response, which returns the lowest first index that the trim may report.
   */
  expectTrim(before: number, now: Micros): () => number {
    const { first } = this;
    const usable = this.snapshots.filter(({ index, state }) => index < before && state === "written");
    return () => {
      const intact = usable.filter(({ state }) => state !== "lost");
      const leaders = [...this.ledUntil].filter(([, until]) => until >= now);
      const firsts = leaders.map(([leader]) =>
        Math.max(first, ...intact.filter(({ node }) => node === leader).map(({ index }) => index + 1)),
      );
      return firsts.length === 0 ? first : Math.min(...firsts);
    };
  }

  private onSnapshot({ node, index, change }: SnapshotEvent): void {
    if (change === "begun") return void this.snapshots.push({ node, index, state: "begun" });
    const snapshot = this.snapshots.findLast((one) => one.node === node);
    if (change === "written" && snapshot?.state === "begun") snapshot.state = "written";
  }

  private onRole({ node, role }: RoleEvent, at: Micros): void {
    if (role === "leader") this.ledUntil.set(node, Number.POSITIVE_INFINITY);
    else if (this.ledUntil.get(node) === Number.POSITIVE_INFINITY) this.ledUntil.set(node, at);
  }

  /** The fault names only the latest snapshot that it affects, so the node's earlier ones count as lost too. */
  private corrupted(node: string, detail: string): void {
    const { group, index: last } = parseSnapshotFault(detail);
    if (group !== this.group) return;
    for (const snapshot of this.snapshots)
      if (snapshot.node === node && snapshot.index <= last) snapshot.state = "lost";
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
