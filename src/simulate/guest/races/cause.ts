/** Finds the stale read behind an anomaly. */
import type { Exclusion } from "./effects.ts";
import type { Anomaly } from "./judge.ts";
import type { SerialRun } from "./outcome.ts";
import { commitOf, nameOf } from "./points.ts";
import { hasFoundNothing, isExtension, otherSide, resultOf, type Side, type Step } from "./steps.ts";

export interface StaleRead {
  readonly step: Step;
  readonly side: Side;
  readonly table: string;
  /** The request's next write to that table, or else to any. */
  readonly write: Step;
}

/**
 * A read of a table that the other request changed afterwards, by a request that went on to write. Of several, the
 * best is one whose request writes after the other one, and that has another result when the other one comes first.
 */
export function staleReadOf(
  steps: readonly Step[],
  held: Side,
  serial: readonly SerialRun[],
  { tables }: Anomaly,
  isExcluded: Exclusion,
): StaleRead | undefined {
  const isCacheStale = tables.some((table) => table.startsWith("a later "));
  const candidates = steps.flatMap((step, i) => {
    // The miss only leads to the read whose result is then cached.
    if (isCacheStale && step.kind === "redis") return [];
    const { by: side } = step;
    const lastWrite = steps.findLastIndex(({ by, writes }) => by === side && writes.length > 0);
    if (
      side === undefined ||
      step.isOfQueue ||
      (step.locks.length > 0 && !hasFoundNothing(step)) ||
      lastWrite < i
    )
      return [];
    const own = steps.filter(({ by }) => by === side);
    const { shape, nth } = nameOf(step, own);
    const later = serial.find(({ first }) => first !== side)?.traces[side] ?? serial[0]?.traces.B;
    const counterpart = later?.steps.filter((one) => one.shape === shape)[nth];
    const change = counterpart === undefined ? 0.5 : Number(resultOf(counterpart) !== resultOf(step));
    const ownWrites = own.slice(own.indexOf(step)).filter(({ writes }) => writes.length > 0);
    const decisiveWrite =
      ownWrites.findLast(({ writes }) => writes.some((table) => tables.includes(table))) ??
      (steps[lastWrite] as Step);
    return step.reads.flatMap((table) => {
      const write = steps.findLast((one) => one.by === otherSide[side] && one.writes.includes(table));
      if (write === undefined || isExcluded(table) || steps.indexOf(commitOf(write, steps)) < i) return [];
      const actsLater = takesEffectAfter(commitOf(decisiveWrite, steps), write, steps);
      // A query names its main table before those that it joins.
      const tieBreak =
        Number(side === held) + Number(table === step.reads[0]) / 2 + 2 * Number(step.writes.length === 0);
      const score = 8 * Number(actsLater) + 6 * change + 6 * Number(tables.includes(table)) + tieBreak;
      const next =
        ownWrites.find((one) => one.writes.includes(table) && !isExtension(one)) ?? (ownWrites[0] as Step);
      return [{ step, side, table, write: next, score }];
    });
  });
  return candidates.sort((a, b) => a.score - b.score).at(-1);
}

/** A statement that has waited for a lock takes effect when it ends, just after the one that has released the lock. */
function takesEffectAfter(one: Step, other: Step, steps: readonly Step[]): boolean {
  const timeOf = ({ event }: Step): number =>
    event.kind === "statement" && event.blockers !== undefined && event.end !== undefined
      ? event.end.at + 0.5
      : event.at;
  return (timeOf(one) - timeOf(other) || steps.indexOf(one) - steps.indexOf(other)) > 0;
}
