/** Where to interrupt a side. One interruption for each run finds nearly all races between two. */
import type { Micros } from "../../../core/base/units.ts";
import { conflicts, type Side, type Step, touched } from "./steps.ts";

/** What one side did in a serial run. */
export interface Trace {
  /** Of a request, those before its response. */
  readonly steps: readonly Step[];
  /** When the last byte of a request reached the service, or when work began. */
  readonly arrivedAt: Micros;
  readonly duration: Micros;
  /** Of background work. See `Background`. */
  readonly tasks: number;
}

/** Connection setup and workers shift a step's position, so it is named by its shape and its occurrence. */
export interface StepName {
  readonly shape: string;
  readonly nth: number;
}

/** The `side` is interrupted after one of its steps. */
export type Point = { readonly side: Side; readonly after: StepName } & (
  | /** A later step is held before it runs. */
  { readonly holds: "next"; readonly next: StepName }
  /** The step's reply is held, or its own commit. */
  | { readonly holds: "reply" | "commit" }
  /** Nothing passes the network before its next step, so the other side is timed to arrive this much later. */
  | { readonly holds: "nothing"; readonly offset: Micros }
);

/** A loop repeats a statement, and its later turns show nothing new. */
const occurrencesMax = 3;
const offsetsMax = 3;
const likeliestMax = 4;
const memoryPointsMax = 3;

/** @param hidden the tables that have changed although no step names them. */
export function relevantSteps(steps: readonly Step[], hidden: readonly string[]): Step[] {
  const mayHide = ({ kind, writes }: Step): boolean =>
    (kind === "postgres" || kind === "sqlite") && writes.length > 0;
  return steps
    .map((step) => (mayHide(step) ? { ...step, writes: [...step.writes, ...hidden] } : step))
    .filter((step) => touched(step).length > 0 || step.control === "commit");
}

export function nameOf(step: Step, steps: readonly Step[]): StepName {
  const { shape } = step;
  return { shape, nth: steps.slice(0, steps.indexOf(step)).filter((one) => one.shape === shape).length };
}

/**
 * Holds the side between a step that conflicts with the other side and a later one that does, or a commit.
 * @param others the other side's steps, in each order.
 */
export function pointsOf(
  side: Side,
  { steps, arrivedAt }: Pick<Trace, "steps" | "arrivedAt">,
  others: readonly Pick<Trace, "steps" | "arrivedAt">[],
): Point[] {
  const theirs = others.flatMap((trace) => trace.steps);
  const isShared = (step: Step): boolean => theirs.some((other) => conflicts(step, other));
  const first = steps.findIndex(isShared);
  const sharesRedis = steps.slice(0, -1).some((step) => step.kind === "redis" && isShared(step));
  return steps.flatMap((step, i): Point[] => {
    const next = steps[i + 1];
    const at = { side, after: nameOf(step, steps) };
    if (first < 0 || at.after.nth >= occurrencesMax) return [];
    // A held reply also holds the other request's replies on that connection, such as that of its session lookup.
    // Holding an earlier one lets both requests go on from there in step.
    if (i < first) return step.kind === "redis" && sharesRedis ? [{ ...at, holds: "reply" }] : [];
    // A statement that reads and writes can miss what another one has not committed yet.
    const commitsItself = step.kind === "postgres" && step.reads.length > 0 && step.writes.length > 0;
    const own: Point[] =
      commitsItself && isShared(step) && !isInTransaction(step, steps) ? [{ ...at, holds: "commit" }] : [];
    // A poll begins another task, which may follow the other side like any other.
    if (next === undefined || next.isPoll || !(next.control === "commit" || isShared(next))) return own;
    // A command that is held would hold those of the other side on the same connection to Redis.
    const sharesConnection =
      next.kind === "redis" && theirs.some(({ connection }) => connection === next.connection);
    if (next.kind !== "sqlite" && (!sharesConnection || step.kind === "sqlite"))
      return [...own, { ...at, holds: "next", next: nameOf(next, steps) }];
    if (step.kind !== "sqlite") return [...own, { ...at, holds: "reply" }];
    if (next.event.at === step.event.at) return [];
    const middle = (step.event.at + next.event.at) / 2 - arrivedAt;
    const times = others.flatMap((trace) =>
      trace.steps
        .filter((other) => steps.some((one) => conflicts(one, other)))
        .map(({ event }) => event.at - trace.arrivedAt),
    );
    return [...new Set(times)]
      .slice(0, offsetsMax)
      .map((time) => ({ ...at, holds: "nothing", offset: Math.round(middle - time) }));
  });
}

/**
 * A request may keep its user or its input in a variable that all requests share. A held statement has already read
 * that variable, so these points hold the replies to the first steps, whatever those touch.
 */
export function memoryPoints(side: Side, steps: readonly Step[]): Point[] {
  return steps
    .filter(({ kind, control }) => kind !== "sqlite" && control === undefined)
    .slice(0, memoryPointsMax)
    .map((step) => ({ side, after: nameOf(step, steps), holds: "reply" }));
}

/**
 * The few points that most often show a race. Before a write, a request has the most reads that can be stale, and
 * before its first ones it holds the fewest locks.
 */
export function likeliestPoints(points: readonly Point[], steps: readonly Step[]): Point[] {
  if (points.length <= 2 * likeliestMax) return [...points];
  const precedesWrite = ({ after }: Point): boolean => {
    const step = steps.filter(({ shape }) => shape === after.shape)[after.nth] as Step;
    return (steps[steps.indexOf(step) + 1]?.writes.length ?? 0) > 0;
  };
  const likeliest = points.filter(precedesWrite).slice(0, likeliestMax - 1);
  return points.filter((point) => likeliest.includes(point) || point === points.at(-1));
}

/** The commit that makes a step visible, or the step itself. */
export function commitOf(step: Step, steps: readonly Step[]): Step {
  const later = steps.slice(steps.indexOf(step) + 1);
  const control = later.find((one) => one.control !== undefined && one.connection === step.connection);
  return control === undefined || control.control === "begin" ? step : control;
}

function isInTransaction(step: Step, steps: readonly Step[]): boolean {
  return commitOf(step, steps) !== step;
}
