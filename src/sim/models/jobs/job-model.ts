import type { WriteCall } from "../../../core/jobs/format/call-shapes.ts";
import {
  type AddedFlow,
  type Held,
  isDenied,
  type NewJob,
  type Progress,
  type Taken,
  type Taker,
  type WriteResult,
} from "../../../core/jobs/format/calls.ts";
import type { DecodedCommand } from "../../../core/jobs/format/command.ts";
import type { Report } from "../../engine/checker.ts";

/** A job, as the results of the calls so far describe it. */
export interface ModelJob {
  readonly queue: string;
  readonly id: string;
  /** Unique for each job that a producer adds. */
  readonly name: string;
  readonly isScheduled: boolean;
  readonly parent: ModelJob | undefined;
  readonly deduplicationId: string | undefined;
  /** By the clock of the caller that has added or postponed it. */
  due: number;
  openChildren: number;
  /** While it is active. */
  lock: { readonly token: string; until: number } | undefined;
  /** The token that has finished it. */
  finishedBy: string | undefined;
}

interface ModelQueue {
  readonly jobs: Map<string, ModelJob>;
  readonly active: Set<ModelJob>;
  readonly settings: Map<string, number>;
  /** The lease times at which jobs were taken in this term. */
  starts: number[];
  /** The latest job of its scheduler. */
  scheduled: ModelJob | undefined;
}

/**
 * Follows the calls of all clients and their results in log order, and checks that a correct store could have given
 * those results. It knows nothing of the store's state.
 */
export class JobModel {
  /** Those that producers have added, by name. */
  readonly added: Map<string, ModelJob> = new Map();
  readonly unfinished: Set<ModelJob> = new Set();
  private readonly queues = new Map<string, ModelQueue>();
  private readonly report: Report;
  private recordsMax = Number.POSITIVE_INFINITY;
  /** The time that leaders have measured within their terms. Only this time counts against a lock. */
  private leaseMs = 0;
  private latest = { term: 0, monotonicMs: 0 };
  /** Any caller promotes the jobs that are due by its own clock. */
  private callerMsMax = 0;
  private index = 0;

  constructor(report: Report) {
    this.report = report;
  }

  job(queue: string, id: string): ModelJob | undefined {
    return this.queues.get(queue)?.jobs.get(id);
  }

  applied(
    { index, term }: { index: number; term: number },
    command: DecodedCommand,
    results: readonly unknown[],
  ): void {
    const { monotonicMs, callerMs, calls } = command;
    if (term === this.latest.term) this.leaseMs += monotonicMs - this.latest.monotonicMs;
    else for (const queue of this.queues.values()) queue.starts = [];
    this.latest = { term, monotonicMs };
    this.callerMsMax = Math.max(this.callerMsMax, callerMs);
    this.index = index;
    for (const [at, call] of calls.entries()) this.called(call as WriteCall, results[at]);
  }

  private called([name, queue, argument]: WriteCall, result: unknown): void {
    switch (name) {
      case "add":
        if (typeof result === "number") this.add(queue, String(result), argument);
        return;
      case "addFlow":
        for (const [at, [itsQueue, job]] of isDenied(result) ? [] : argument.jobs.entries())
          if ((result as AddedFlow).codes[at] === ".") this.add(itsQueue, job.id as string, job);
        return;
      case "schedule":
        if (!isDenied(result)) this.schedule(queue, argument.id, (result as WriteResult<"schedule">)[0]);
        return;
      case "advance":
        if (typeof result !== "number") return;
        if (this.queue(queue).scheduled?.id !== argument.producerId)
          this.fail("jobs-added-once", `a second run is scheduled after ${argument.producerId}`);
        return this.schedule(queue, argument.id, result);
      case "unschedule":
        this.queue(queue).scheduled = undefined;
        return;
      case "take":
        return this.taken(queue, argument, result as Taken);
      case "finish":
        this.finish(this.release(queue, argument, result), argument.token);
        return this.taken(queue, argument.next, (result as WriteResult<"finish">).next);
      case "postpone": {
        const job = this.release(queue, argument, result);
        if (job !== undefined) job.due = argument.from + argument.delay;
        return this.taken(queue, argument.next, result as Taken | null);
      }
      case "retry":
      case "giveBack":
        return void this.release(queue, argument, result);
      case "renew":
        for (const [at, [id, token]] of argument.locks.entries())
          this.renew(queue, { id, token }, argument.lockMs, (result as string)[at] === "1");
        return;
      case "sweep":
        for (const id of (result as Progress).ids) this.stall(queue, id);
        return;
      case "setSettings":
        for (const [setting, value] of argument.settings)
          this.queue(queue).settings.set(setting, Number(value));
        return;
      case "setRecordsMax":
        this.recordsMax = argument.recordsMax;
        return;
      default:
        return;
    }
  }

  private queue(name: string): ModelQueue {
    return this.queues.getOrInsertComputed(name, () => ({
      jobs: new Map(),
      active: new Set(),
      settings: new Map(),
      starts: [],
      scheduled: undefined,
    }));
  }

  private add(queue: string, id: string, given: NewJob): void {
    const name = String(given.name);
    const deduplicationId = given.deduplication?.id;
    const parent = given.parent && this.job(given.parent.queue, given.parent.id);
    if (this.added.has(name)) this.fail("jobs-added-once", `the job ${name} is added twice`);
    if (this.unfinished.size >= this.recordsMax)
      this.fail("job-limits", `a job is added beyond the limit of ${this.recordsMax} records`);
    if (
      deduplicationId !== undefined &&
      this.unfinished.values().some((job) => job.deduplicationId === deduplicationId)
    )
      this.fail("job-limits", `two unfinished jobs have the deduplication id ${deduplicationId}`);
    const due = given.delay === undefined ? 0 : given.timestamp + given.delay;
    const job = this.insert({ queue, id, name, due, parent, deduplicationId, isScheduled: false });
    if (parent !== undefined) parent.openChildren += 1;
    this.added.set(name, job);
    this.unfinished.add(job);
  }

  private insert(facts: Omit<ModelJob, "openChildren" | "lock" | "finishedBy">): ModelJob {
    const job = { ...facts, openChildren: 0, lock: undefined, finishedBy: undefined };
    this.queue(job.queue).jobs.set(job.id, job);
    return job;
  }

  /** An update of a scheduler replaces its latest job, unless that has been taken. */
  private schedule(queue: string, name: string, due: number): void {
    const id = `repeat:${name}:${due}`;
    const known = this.job(queue, id);
    if (known?.lock !== undefined || known?.finishedBy !== undefined)
      this.fail("jobs-added-once", `the run ${id} is added again after it has started`);
    const rest = { parent: undefined, deduplicationId: undefined, isScheduled: true };
    this.queue(queue).scheduled = this.insert({ queue, id, name, due, ...rest });
  }

  private holds({ lock }: ModelJob, token: string): boolean {
    return lock?.token === token && lock.until > this.leaseMs;
  }

  private taken(name: string, taker: Taker | undefined, taken: Taken | null | undefined): void {
    if (taker === undefined || taken?.job === undefined) return;
    const { token, lockMs, isRepeat } = taker;
    const queue = this.queue(name);
    const job = queue.jobs.get(taken.job.id);
    if (job === undefined)
      return this.fail("jobs-added-once", `${token} gets ${taken.job.id}, which was not added`);
    if (isRepeat === true && this.holds(job, token)) return;
    const what = `${token} gets ${job.name}`;
    if (job.finishedBy !== undefined)
      this.fail("one-job-lock", `${what}, which ${job.finishedBy} has finished`);
    if (job.lock !== undefined) this.fail("one-job-lock", `${what}, which ${job.lock.token} holds`);
    const other = queue.active.values().find((one) => this.holds(one, token));
    if (other !== undefined)
      this.fail("locks-outlast-failures", `${what}, so ${other.name}, which it also holds, will stall`);
    if (job.openChildren > 0)
      this.fail("jobs-start-on-time", `${what} before ${job.openChildren} of its children`);
    if (job.due > this.callerMsMax)
      this.fail("jobs-start-on-time", `${what} ${job.due - this.callerMsMax} ms early`);
    job.lock = { token, until: this.leaseMs + lockMs };
    queue.active.add(job);
    queue.starts.push(this.leaseMs);
    this.checkLimits(name, queue);
  }

  private checkLimits(name: string, { active, settings, starts }: ModelQueue): void {
    if (active.size > (settings.get("concurrency") ?? active.size))
      this.fail("job-limits", `${active.size} jobs of ${name} are active at once`);
    const [max, duration] = [settings.get("max"), settings.get("duration")];
    if (max === undefined || duration === undefined) return;
    // A period of that length overlaps at most two windows.
    const spanMs = this.leaseMs - (starts.at(-1 - 2 * max) ?? Number.NEGATIVE_INFINITY);
    if (spanMs < duration)
      this.fail("job-limits", `${2 * max + 1} jobs of ${name} start within ${spanMs} ms`);
  }

  /** @returns the job if the call has ended its lock. */
  private release(queue: string, held: Held, result: unknown): ModelJob | undefined {
    const job = this.job(queue, held.id);
    // A repeated call succeeds without effect if it has nothing left to do.
    if (held.isRepeat === true && job?.lock?.token !== held.token) return undefined;
    if (job === undefined || !this.checkHolder(job, held.token, !isDenied(result))) return undefined;
    this.unlock(job);
    return job;
  }

  /** @returns whether the call was accepted. */
  private checkHolder(job: ModelJob, token: string, isAccepted: boolean): boolean {
    if (isAccepted && !this.holds(job, token))
      this.fail("one-job-lock", `a call of ${token} on ${job.name} succeeds without a valid lock`);
    if (!isAccepted && this.holds(job, token))
      this.fail(
        "locks-outlast-failures",
        `a call of ${token} on ${job.name} is denied although its lock is valid`,
      );
    return isAccepted;
  }

  private unlock(job: ModelJob): void {
    job.lock = undefined;
    this.queue(job.queue).active.delete(job);
  }

  private finish(job: ModelJob | undefined, token: string): void {
    if (job === undefined) return;
    job.finishedBy = token;
    this.unfinished.delete(job);
    if (job.parent !== undefined) job.parent.openChildren -= 1;
    if (this.queue(job.queue).scheduled === job)
      this.fail("jobs-not-lost", `${job.id} is finished, and its scheduler has no later run`);
  }

  private renew(queue: string, { id, token }: Held, lockMs: number, isRenewed: boolean): void {
    const job = this.job(queue, id);
    if (job !== undefined && this.checkHolder(job, token, isRenewed))
      job.lock = { token, until: this.leaseMs + lockMs };
  }

  private stall(queue: string, id: string): void {
    const job = this.job(queue, id);
    if (job?.lock === undefined) return this.fail("one-job-lock", `${id} stalls, but is not active`);
    const leftMs = job.lock.until - this.leaseMs;
    if (leftMs > 0)
      this.fail("locks-outlast-failures", `${job.name} stalls ${leftMs} ms before its lock ends`);
    this.unlock(job);
  }

  private fail(checker: string, message: string): void {
    this.report.fail({
      checker,
      kind: "safety",
      message,
      explanation: `In the command at index ${this.index}.`,
    });
  }
}
