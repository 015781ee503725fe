/** What the service does while it gets no request. A statement that recurs then is a worker's poll, or a heartbeat. */
import { type Micros, second } from "../../../core/base/units.ts";
import { type Call, conflicts, hasFoundNothing, resultOf, type Step } from "./steps.ts";
import type { Footprint } from "./stores/store.ts";
import type { Time } from "./task.ts";

interface Routine {
  readonly step: Step;
  /** Those that send it. On any other, the same statement is a request's. */
  readonly hosts: ReadonlySet<string>;
  /** The longest time between two of its statements. */
  readonly period: Micros;
  /** The result of a poll that finds nothing. Undefined for a heartbeat, whose results vary. */
  readonly idleResult: string | undefined;
  /** Whether it has found something from time to time, such as the jobs of a schedule. */
  readonly findsByItself: boolean;
  /** The shortest time between two of them. */
  readonly gapMin: Micros;
  /** When the last one reached its server, which may be long before it was executed. */
  arrivedAt: Micros;
  /** Whether a request sends it too. It then counts as the request's whenever one is running. */
  isShared: boolean;
  /** When it last began a round of statements. */
  sentAt: Micros;
}

/** A worker with a longer period is slow. The script's next request does not wait for it. */
export const promptPeriodMax: Micros = 11 * second;
const roundMax: Micros = second;

export class Workers {
  /** The service's ends of the requests that it has not begun to answer. */
  readonly requests: Set<object> = new Set();
  /** Set while the script is recorded. Only then is it known that no earlier work keeps a worker busy. */
  isRecording = false;
  /** The shapes of the steps that requests have caused in the script, once that has been recorded. */
  shapesOfWork: ReadonlySet<string> | undefined;
  private readonly time: Time;
  /** By shape. */
  private readonly routines = new Map<string, Routine>();

  constructor(time: Time) {
    this.time = time;
  }

  get exist(): boolean {
    return this.routines.size > 0;
  }

  /** @param idle the steps of the service until now. */
  learn(idle: readonly Step[]): void {
    for (const [shape, steps] of Map.groupBy(idle, (step) => step.shape)) {
      const [step, last] = [steps[0], steps.at(-1)] as [Step, Step];
      const period = steps.reduce(
        (max, { event }, i) => Math.max(max, event.at - (steps[i - 1] ?? step).event.at),
        0,
      );
      if (step.control !== undefined || this.time.now - last.event.at > 2 * period) continue;
      const [result = "null", ...others] = new Set(
        steps.filter((one) => !hasFoundNothing(one)).map(resultOf),
      );
      // With a frequent schedule, a worker of quorumlog/bullmq finds a job in every poll.
      const mayFindNothing =
        steps.some(hasFoundNothing) || (step.kind === "jobs" && /^(take|work) /.test(shape));
      const findsByItself = mayFindNothing && !steps.every(hasFoundNothing);
      const idleResult = mayFindNothing ? "null" : others.length === 0 ? result : undefined;
      this.routines.set(shape, {
        step,
        hosts: new Set(steps.map(({ host }) => host)),
        period,
        idleResult,
        findsByItself,
        gapMin: steps
          .slice(1)
          .reduce((min, { event }, i) => Math.min(min, event.at - (steps[i] as Step).event.at), period),
        arrivedAt: last.event.at,
        isShared: false,
        sentAt: last.event.at,
      });
    }
  }

  /** A request may send the same statement as a slow worker, so that one counts only when it is due. */
  isRoutine({ shape, isBlocking, host }: Call): boolean {
    const routine = this.routines.get(shape);
    if (routine === undefined) return isBlocking === true;
    const isIdle = this.requests.size === 0;
    // The hosts of a queue take turns with its upkeep.
    if (!routine.hosts.has(host))
      return isBlocking === true || (routine.step.isOfQueue && (isIdle || routine.step.writes.length === 0));
    if (routine.isShared && !isIdle) return false;
    // Restored data may hold the job of a schedule, which then runs before it is due.
    if (routine.step.isOfQueue || (isIdle && this.shapesOfWork?.has(shape) === false)) return true;
    const elapsed = this.time.now - routine.sentAt;
    return routine.period <= promptPeriodMax || elapsed < roundMax || elapsed > routine.period / 2;
  }

  /** @param isUnprompted whether nothing can have woken a worker early, because the running request has written nothing. */
  noteArrival({ shape, host }: Call, isUnprompted: boolean): void {
    const routine = this.routines.get(shape);
    if (!routine?.hosts.has(host) || (routine.isShared && this.requests.size > 0)) return;
    if (
      this.isRecording &&
      isUnprompted &&
      this.requests.size > 0 &&
      this.time.now - routine.arrivedAt < 0.9 * routine.gapMin
    )
      routine.isShared = true;
    else routine.arrivedAt = this.time.now;
  }

  noteSent({ shape }: Step): void {
    const routine = this.routines.get(shape);
    if (routine !== undefined && this.time.now - routine.sentAt >= roundMax) routine.sentAt = this.time.now;
  }

  isSlow({ shape, isBlocking }: Footprint): boolean {
    return !isBlocking && (this.routines.get(shape)?.period ?? 0) > promptPeriodMax;
  }

  isHeartbeat({ shape }: Footprint): boolean {
    return this.routines.has(shape) && this.routines.get(shape)?.idleResult === undefined;
  }

  findsByItself({ shape }: Footprint): boolean {
    return this.routines.get(shape)?.findsByItself === true;
  }

  hasFoundWork(poll: Step): boolean {
    const isUsual = resultOf(poll) === this.routines.get(poll.shape)?.idleResult;
    return !isUsual && !hasFoundNothing(poll) && !this.isHeartbeat(poll);
  }

  /** The polls that may find something after these steps. */
  pollsAfter(steps: readonly Footprint[]): Pick<Routine, "step" | "period">[] {
    return [...this.routines.values()].filter(({ step }) => !this.isHeartbeat(step) && mayFind(step, steps));
  }
}

/** Whether a poll may find what these steps have left, or is one of them. */
export function mayFind(poll: Footprint, steps: readonly Footprint[]): boolean {
  return steps.some(
    (step) =>
      step.shape === poll.shape ||
      step.unknown === "writes" ||
      (step.writes.length > 0 && (poll.unknown !== undefined || conflicts(poll, step))),
  );
}
