import type { GroupId } from "../../../../core/base/brand.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../core/io/trace.ts";
import type { Checker } from "../../../engine/checker.ts";

/**
 * Tracks when a majority last confirmed a leader: by a read index, or by committing an entry. A node that responds
 * to a request without such a confirmation may have been deposed before the request was made.
 * Source: Raft §8.
 */
export class LeaderConfirmations implements Checker {
  readonly name = "trim-result";
  readonly kinds: readonly TraceKind[] = ["read-arrived", "read", "append", "apply"];
  private readonly group: GroupId;
  /** When each read arrived and each entry was first appended. */
  private readonly startedAt = new Map<string, Micros>();
  /** The latest of those times among the reads that were confirmed and the entries that were applied. */
  private confirmedAt: Micros = Number.NEGATIVE_INFINITY;

  constructor(group: GroupId) {
    this.group = group;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault" || event.group !== this.group) return;
    if (event.kind === "read-arrived") this.startedAt.set(`read ${event.node} ${event.request}`, at);
    else if (event.kind === "read") this.confirm(`read ${event.node} ${event.request}`);
    else if (event.kind === "append" || event.kind === "apply")
      for (const { index, term } of event.entries) {
        const key = `entry ${index} ${term}`;
        if (event.kind === "apply") this.confirm(key);
        else if (!this.startedAt.has(key)) this.startedAt.set(key, at);
      }
  }

  /** Whether a read or an entry that was started at `since` or later has been confirmed. */
  isConfirmedSince(since: Micros): boolean {
    return this.confirmedAt >= since;
  }

  private confirm(key: string): void {
    this.confirmedAt = Math.max(this.confirmedAt, this.startedAt.get(key) ?? this.confirmedAt);
  }
}
