/** Decides which of two sides that are both running has sent a step. Only reports depend on it. */
import type { Micros } from "../../../core/base/units.ts";
import type { SerialRun } from "./outcome.ts";
import type { Trace } from "./points.ts";
import { otherSide, type Side, type Step } from "./steps.ts";

export interface Candidate {
  readonly side: Side;
  readonly arrivedAt: Micros;
  /** What it did in the serial runs. */
  readonly traces: readonly Trace[];
}

/** @param earlier the steps of the run so far. */
export function likelySide(
  step: Step,
  earlier: readonly Step[],
  candidates: readonly Candidate[],
): Side | undefined {
  const onConnection = earlier.filter((one) => one.connection === step.connection);
  const control = onConnection.findLast((one) => one.control !== undefined);
  if (step.kind === "postgres" && control?.control === "begin" && control.by !== undefined) return control.by;
  // Requests that share their code send statements of the same shapes, but often with different values.
  const senders = candidates.filter(({ traces }) =>
    traces.some(({ steps }) => steps.some((one) => isSameStatement(one, step))),
  );
  if (senders.length === 1) return senders[0]?.side;
  const scored = candidates.map((candidate) => ({
    candidate,
    surprise: surpriseOf(step, earlier, candidate),
  }));
  return scored.sort((a, b) => a.surprise - b.surprise)[0]?.candidate.side;
}

/**
 * Corrects the guesses once a trial is over. If a side has a step more often than any side of a serial run, and the other
 * side may have it once more, the later ones are the other side's.
 */
export function rebalanced(steps: readonly Step[], serial: readonly SerialRun[]): Step[] {
  const result = [...steps];
  const countIn = (some: readonly Step[], side: Side, shape: string): number =>
    some.filter((step) => step.by === side && step.shape === shape).length;
  for (const [i, step] of [...steps.entries()].reverse()) {
    const { by, shape } = step;
    if (by === undefined || step.isOfQueue) continue;
    const usual = serial.flatMap((run) => [countIn(run.steps, "A", shape), countIn(run.steps, "B", shape)]);
    const isSurplus = countIn(result, by, shape) > Math.max(...usual);
    if (isSurplus && countIn(result, otherSide[by], shape) < Math.max(...usual))
      result[i] = { ...step, by: otherSide[by] };
  }
  return result;
}

function isSameStatement({ event: one }: Step, { event: other }: Step): boolean {
  if (one.kind !== "statement" || other.kind !== "statement") return false;
  return one.text === other.text && one.parameters.every((value, i) => value === other.parameters[i]);
}

/** Small if a serial run had this step after the candidate's last one, and after a similar time. */
function surpriseOf(step: Step, earlier: readonly Step[], { side, arrivedAt, traces }: Candidate): number {
  const last = earlier.findLast(({ by, control }) => by === side && control === undefined);
  if (last !== undefined && last.event.end === undefined) return Number.MAX_SAFE_INTEGER;
  const elapsed = step.event.at - (last?.event.at ?? arrivedAt);
  const surprises = traces.flatMap((trace) => {
    const steps = trace.steps.filter(({ control }) => control === undefined);
    return steps.flatMap(({ shape, event }, i) => {
      if (shape !== step.shape) return [];
      const previous = steps[i - 1];
      return previous?.shape === last?.shape
        ? Math.abs(elapsed - (event.at - (previous?.event.at ?? trace.arrivedAt)))
        : 1e12;
    });
  });
  return Math.min(1e13, ...surprises);
}
