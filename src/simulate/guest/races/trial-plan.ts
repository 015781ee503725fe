/** Derives from the serial runs of a pair where to interrupt it, and which further orders are right. */
import { tablesOf } from "./data.ts";
import type { Exclusion } from "./effects.ts";
import { stepNamed } from "./holds.ts";
import type { SerialRun } from "./outcome.ts";
import type { Pair } from "./pair.ts";
import { nameOf, type Point, pointsOf, relevantSteps, type Trace } from "./points.ts";
import type { StepLog } from "./step-log.ts";
import { conflicts, otherSide, type Side, type Step, widened } from "./steps.ts";

const boundariesMax = 4;

export class TrialPlan {
  private readonly pair: Pair;
  private readonly serial: readonly SerialRun[];
  private readonly isBusiness: StepLog["isBusiness"];
  private readonly all: readonly Step[];
  /** The tables that have changed although no step names them. */
  private readonly hidden: readonly string[];

  /** @param serial one run of each order. */
  constructor(
    pair: Pair,
    serial: readonly SerialRun[],
    isBusiness: StepLog["isBusiness"],
    isExcluded: Exclusion,
  ) {
    this.pair = pair;
    this.serial = serial;
    this.isBusiness = isBusiness;
    this.all = serial.flatMap(({ steps }) => steps.filter(({ by }) => by !== undefined));
    const named = new Set(this.all.flatMap(({ writes }) => writes));
    const changed = new Set(serial.flatMap(({ changes }) => [...tablesOf(changes)]));
    this.hidden = [...changed].filter((table) => !named.has(table) && !isExcluded(table));
  }

  widened(steps: readonly Step[]): Step[] {
    return widened(steps, this.all, this.hidden);
  }

  /** The steps of the side that goes first in a run, and where to interrupt it. */
  pointsIn({ first, traces }: SerialRun): { steps: Step[]; points: Point[] } {
    const steps = this.stepsOf(first, traces[first]);
    const others = this.opponentsOf(first).map((trace) => ({ ...trace, steps: this.relevant(trace.steps) }));
    const isInsideTask = ({ after }: Point): boolean => !this.isClaim(stepNamed(steps, first, after) as Step);
    return { steps, points: pointsOf(first, { ...traces[first], steps }, others).filter(isInsideTask) };
  }

  /** Whether A is work that conflicts with the work of the request B. */
  get hasRivalWork(): boolean {
    if (this.pair.work.A === undefined || this.pair.work.B !== undefined) return false;
    const [run] = this.serial as [SerialRun];
    const seen = run.steps.filter((step) => step.by === "B" && !run.traces.B.steps.includes(step));
    const tasksOf = (steps: readonly Step[]): Step[] =>
      this.relevant(steps.filter((step) => this.isBusiness(step) && !step.isPoll));
    const theirs = tasksOf(this.recordedWork.length === 0 ? [] : [...seen, ...this.recordedWork]);
    return tasksOf(run.traces.A.steps).some((step) => theirs.some((other) => conflicts(step, other)));
  }

  /** The points at which a worker has taken a job, and not begun it. Any other side may run there. */
  get boundaries(): Point[] {
    const run = this.serial.find(({ first }) => first === "A");
    const steps = run === undefined || this.pair.work.A === undefined ? [] : this.stepsOf("A", run.traces.A);
    return steps
      .flatMap((next, i): Point[] => {
        const poll = steps.slice(0, i).findLast(({ control }) => control === undefined);
        const begins = poll !== undefined && this.isClaim(poll) && !next.isPoll && next.control === undefined;
        if (!begins || next.kind === "sqlite") return [];
        return [{ side: "A", after: nameOf(poll, steps), holds: "next", next: nameOf(next, steps) }];
      })
      .slice(0, boundariesMax);
  }

  /** That of the request B. It follows A in every serial run, where it may find nothing left to do. */
  private get recordedWork(): Step[] {
    const { job, continuation } = this.pair.recorded.B.work;
    return [...(continuation?.steps ?? []), ...(job?.steps ?? [])];
  }

  private stepsOf(side: Side, { steps }: Trace): Step[] {
    if (this.pair.work[side] === undefined) return this.relevant(steps);
    // The script that completes one job may also take the next.
    const takesJob = (step: Step): boolean =>
      step.isPoll ||
      ((step.kind === "redis" || step.kind === "jobs") &&
        !this.isBusiness(step) &&
        steps.some((poll) => poll.isPoll && poll.connection === step.connection));
    const kept = steps.filter(
      (step) => this.isBusiness(step) || step.control !== undefined || takesJob(step),
    );
    return this.relevant(kept.map((step) => (takesJob(step) ? { ...step, isPoll: true } : step)));
  }

  /** What may run while this side is held. */
  private opponentsOf(side: Side): Trace[] {
    const { isDouble, work } = this.pair;
    const other = otherSide[side];
    return this.serial.flatMap(({ traces, steps }) => {
      if (isDouble) return [traces.A, traces.B];
      // A request meets its own job through the queue.
      if (work.A === undefined) return traces[other];
      const trace = traces[work.B === undefined ? other : "A"];
      const all =
        work[other] === undefined
          ? [...steps.filter(({ by }) => by === other), ...this.recordedWork]
          : trace.steps;
      return { ...trace, steps: all.filter(this.isBusiness) };
    });
  }

  /** Whether it is a poll that takes a job for one worker, from a table in which the other request changes no row. */
  private isClaim(step: Step): boolean {
    if (!step.isPoll || step.writes.length + step.locks.length === 0) return false;
    const theirs = this.pair.work.B === undefined ? this.serial.flatMap(({ traces }) => traces.B.steps) : [];
    const changesRows = (other: Step): boolean =>
      other.kind !== "redis" && this.isBusiness(other) && /\b(update|delete|merge)\b/.test(other.shape);
    return !theirs.some((other) => changesRows(other) && conflicts(step, other));
  }

  private relevant(steps: readonly Step[]): Step[] {
    const isRenewal = ({ writes }: Step): boolean =>
      writes.length > 0 && writes.every((table) => this.pair.renewed.includes(table));
    return relevantSteps(this.widened(steps.filter((step) => !isRenewal(step))), this.hidden);
  }
}
