import type { GroupId } from "../../../../../core/base/brand.ts";
import type { Micros } from "../../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Checker } from "../../../../engine/checker.ts";

/**
 * Tracks each group's first retained index over time, according to the first node to apply each change. It
 * checks nothing.
 */
export class LogStarts implements Checker {
  readonly name = "log-starts";
  readonly kinds: readonly TraceKind[] = ["start"];
  private readonly moves = new Map<GroupId, { readonly at: Micros; readonly first: number }[]>();

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind !== "start" || event.first <= this.firstAt(event.group, at)) return;
    const moves = this.moves.getOrInsertComputed(event.group, () => []);
    moves.push({ at, first: event.first });
  }

  /** The first index that a client could rely on at that time. 0 if everything is retained. */
  firstAt(group: GroupId, at: Micros): number {
    return this.moves.get(group)?.findLast((move) => move.at <= at)?.first ?? 0;
  }
}
