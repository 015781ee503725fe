/**
 * Decides when background work runs. A task is what a worker does after one poll, or what a request does after its
 * response. The first step of each task is held, and `drain` then runs the tasks one at a time. This needs no
 * knowledge of the library that queues them. Statements of SQLite cannot be held, so such tasks start when they are due.
 */
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { type PollOptions, PollWait } from "./poll-wait.ts";
import { type Answer, responseWithin } from "./service.ts";
import type { StepLog } from "./step-log.ts";
import { type Call, type Side, type Step, touched } from "./steps.ts";
import { sleep, type Task, type Time, until } from "./task.ts";
import { mayFind } from "./workers.ts";

interface Held {
  readonly call: Call;
  readonly isPoll: boolean;
  /** Unknown for a poll, and for the tasks of a batch. */
  readonly by: Side | undefined;
  release(): void;
}

export interface DrainOptions extends PollOptions {
  /** A task is over after this long without a step. */
  readonly quiet: Micros;
  /** Whose each task is. The last one also has all further tasks. */
  readonly owners: readonly (Side | undefined)[];
  readonly tasksMax?: number;
  readonly isLastFirst?: boolean;
  /** Whether the jobs of several requests are waiting. */
  readonly mayBeBatch?: boolean;
  stop?(): boolean;
}

const patienceMin: Micros = second;
const roundTrip: Micros = 5 * millisecond;
/** Further tasks run as they would without the search, and for a limited time. */
export const tasksPerDrainMax = 10;
const batchHeldMax = 6;

export class Background {
  /** While it is set, every step but a poll begins a task of that side. */
  afterResponseOf: { readonly side: Side | undefined } | undefined;
  /** When a drain last woke a worker that had begun to wait before the log did, and so has no poll in it. */
  wokenAt: Micros = Number.POSITIVE_INFINITY;
  private readonly time: Time;
  private readonly log: StepLog;
  /** In the order of their arrival. Empty unless `isHolding`. */
  private held: Held[] = [];
  private isHolding = false;
  /** A request that takes longer than this may be waiting for a job, or for a connection that a held step occupies. */
  private patience: Micros = patienceMin;
  /** One poll may start several jobs at once. Those after the first are recognized by their repeated steps. */
  private batch: { readonly shapes: Set<string>; held: number } | undefined;

  constructor(time: Time, log: StepLog) {
    this.time = time;
    this.log = log;
  }

  hasHeldTaskOf(side: Side | undefined): boolean {
    return this.held.some(({ isPoll, by }) => !isPoll && by === side);
  }

  holds(call: Call, release: () => void): boolean {
    const { workers, writers, isBusiness } = this.log;
    const isInert = touched(call).length === 0 && call.unknown === undefined;
    if (!this.isHolding || isInert || call.control !== undefined) return false;
    const isPoll = workers.isRoutine(call);
    const isMaintenance = workers.isHeartbeat(call) || (workers.isSlow(call) && !isBusiness(call));
    const isHeld = isPoll
      ? !isMaintenance && mayFind(call, [...writers.values()])
      : this.afterResponseOf !== undefined || (isBusiness(call) && this.isNextOfBatch(call));
    if (isHeld)
      this.held.push({ call, isPoll, by: isPoll ? undefined : this.afterResponseOf?.side, release });
    return isHeld;
  }

  /** A service may add jobs on the connection on which its worker polls. A held poll must not delay that. */
  makeWayFor(call: Call): void {
    if (this.log.workers.isRoutine(call)) return;
    const releasePolls = (): void => {
      const poll = this.held.find((one) => one.isPoll && one.call.connection === call.connection);
      if (poll === undefined) return;
      this.release(poll);
      releasePolls();
    };
    this.time.after(0, releasePolls);
  }

  /** From now on, no task starts until it is drained. @param usual how long the next requests take without waiting for one. */
  hold(usual: Micros = 0): void {
    this.patience = patienceMin + usual;
    this.isHolding = true;
  }

  /** Lets all tasks start, as they would without the search. @returns whether any step was held. */
  letRun(): boolean {
    this.isHolding = false;
    this.afterResponseOf = undefined;
    return this.releaseAll();
  }

  /** Ends what a run has left, so that the data can be restored. */
  *flush(quiet: Micros): Task {
    if (this.letRun()) yield* sleep(this.time, 2 * roundTrip);
    if (this.log.activeAt() > this.time.now - quiet) yield* this.drain({ quiet, owners: [] });
  }

  /** Lets time pass, in which the workers poll only seldom. */
  *skip(duration: Micros): Task {
    const end = this.time.now + Math.round(duration);
    this.hold();
    while (this.time.now < end) {
      yield* sleep(this.time, Math.min(end - this.time.now, 10 * second));
      this.log.clear();
      this.releaseAll();
    }
  }

  /** Waits for something that requests do. @returns whether it has happened within the limit. */
  *waitFor(condition: () => boolean, limit: Micros = responseWithin): Task<boolean> {
    const { patience } = this;
    const deadline = this.time.now + limit;
    while (!(yield* until(this.time, Math.min(patience, deadline - this.time.now), condition))) {
      if (this.time.now >= deadline) return false;
      if (this.time.now - this.log.activeAt() >= patience / 2) this.releaseAll();
    }
    return true;
  }

  /** Gives up on the requests that get no response in time. */
  *finish(...answers: readonly Answer[]): Task {
    yield* this.waitFor(() => answers.every(({ endedAt }) => endedAt !== undefined));
    for (const answer of answers) if (answer.endedAt === undefined) answer.abandon();
  }

  /** Runs the tasks that are ready, and those that they cause. @returns how many have used more than a queue. */
  *drain(options: DrainOptions): Task<number> {
    const { log } = this;
    const { quiet, owners, stop = () => false, tasksMax = Number.POSITIVE_INFINITY } = options;
    let [tasks, seen] = [0, Number.POSITIVE_INFINITY];
    for (let round = 0; round < 5 * tasksPerDrainMax; round++) {
      yield* log.settle(quiet, stop);
      tasks += Number(log.work.slice(seen).some(log.isBusiness));
      if (stop() || tasks >= tasksMax) break;
      if (tasks >= tasksPerDrainMax) {
        yield* this.runRest(options);
        break;
      }
      seen = log.work.length;
      const task = this.held[options.isLastFirst ? "findLast" : "find"](({ isPoll }) => !isPoll);
      log.attribute(task?.by ?? owners[tasks] ?? owners.at(-1));
      this.batch = options.mayBeBatch ? { shapes: new Set(task && [task.call.shape]), held: 0 } : undefined;
      if (task !== undefined) this.release(task);
      else if (!(yield* this.poll({ ...options, wait: tasks === 0 ? (options.wait ?? 0) : 0 }))) break;
    }
    this.batch = undefined;
    return tasks;
  }

  /** If a worker polls SQLite for what these steps leave, waits until it has just done so. @returns its period. */
  *alignWithPolls(steps: readonly Step[]): Task<Micros | undefined> {
    const { log } = this;
    const poll = log.workers
      .pollsAfter(steps)
      .find(({ step }) => step.kind === "sqlite" && !log.workers.isSlow(step));
    if (poll === undefined) return undefined;
    log.clear();
    yield* until(this.time, 2 * poll.period, () => log.steps.some(({ shape }) => shape === poll.step.shape));
    return poll.period;
  }

  private *runRest({ quiet, stop }: DrainOptions): Task {
    const { log, isHolding } = this;
    const periods = log.workers
      .pollsAfter(log.work)
      .flatMap(({ step, period }) => (log.workers.isSlow(step) ? [] : period));
    this.letRun();
    yield* log.settle(quiet + Math.max(0, ...periods), stop);
    this.isHolding = isHolding;
  }

  /** Lets the workers poll, one at a time, until one finds a task. @returns false if none does. */
  private *poll({ stop, ...options }: DrainOptions): Task<boolean> {
    const { log, time } = this;
    const wait = new PollWait(time, log, options);
    const { length } = log.work;
    // A worker that only renews the lease of a held job has begun nothing.
    const isOver = (): boolean =>
      log.work.slice(length).some((step) => step.isPoll || !step.isOfQueue) ||
      this.held.some(({ isPoll }) => !isPoll) ||
      stop?.() === true;
    const next = (): Held | undefined => this.held.find(({ call }) => wait.wants(call));
    // Those that are held already get their turn, however short the wait is.
    for (let left = this.held.length; time.now < wait.deadline || left > 0; left--) {
      const poll = next();
      if (poll === undefined)
        yield* until(time, wait.deadline - time.now, () => isOver() || next() !== undefined);
      else {
        const releasedAt = time.now;
        wait.noteTurn(poll.call);
        this.release(poll);
        yield* sleep(time, roundTrip);
        const isLogged = log.steps.some(
          ({ connection, event }) => connection === poll.call.connection && event.at <= releasedAt,
        );
        if (poll.call.isBlocking && !isLogged) this.wokenAt = releasedAt;
      }
      if (isOver()) return true;
    }
    return false;
  }

  private isNextOfBatch({ shape }: Call): boolean {
    const { batch } = this;
    if (batch === undefined) return false;
    const isRepeated = batch.shapes.has(shape);
    batch.shapes.add(shape);
    return isRepeated && batch.held++ < batchHeldMax;
  }

  private release(one: Held): void {
    this.held = this.held.filter((other) => other !== one);
    one.release();
  }

  private releaseAll(): boolean {
    const held = this.held.splice(0);
    for (const { release } of held) release();
    return held.length > 0;
  }
}
