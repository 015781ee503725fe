import type {
  KeepJobs,
  MinimalJob,
  MoveToDelayedOpts,
  MoveToWaitingChildrenOpts,
  RetryJobOpts,
} from "bullmq";
import type { Texts } from "../../../../core/jobs/client/reply.ts";
import type { Finish, Taken, Taker } from "../../../../core/jobs/format/calls.ts";
import { CallTexts } from "../../../../core/jobs/format/command.ts";
import { labelMax, renewalsMax } from "../../../../core/jobs/format/limits.ts";
import { failureOf, jobJsonOf, keepOf, numberOf } from "../job-json.ts";
import { inParts, ProducingBackend } from "./producing-backend.ts";

type Removal = boolean | number | KeepJobs | undefined;
type HeldJob = Pick<MinimalJob, "id" | "opts">;
/** The job, its id, for how long the rate limit lasts, and when the next delayed job is due. */
type Delivery = [job: unknown, id: string | null, limitedMs: number, due: number];
type Finished = { result: Delivery | undefined; finishedOn: number };

/** BullMQ's manual shows this reason, and applications compare it. */
const stalledReason = "job stalled more than allowable limit";

/** The methods of workers. */
export class WorkingBackend extends ProducingBackend {
  /** In seconds. */
  readonly minimumBlockTimeout = 0.001;
  readonly maximumBlockTimeout = 10;
  /** When the next delayed job is due, as far as the worker knows. */
  private due: number | undefined;

  private takerOf(token: string | undefined, name = this.options.name): Taker {
    const { lockDuration, limiter } = this.options;
    return {
      token: String(token),
      lockMs: numberOf(lockDuration) ?? 30_000,
      name: name?.slice(0, labelMax),
      limit: limiter && [numberOf(limiter.max) ?? 0, numberOf(limiter.duration) ?? 0],
    };
  }

  private deliveryOf({ job, limitedMs = 0, due }: Taken, texts: Texts): Delivery {
    this.due = due;
    return [job === undefined ? null : jobJsonOf(job, texts), job?.id ?? null, limitedMs, due ?? 0];
  }

  moveToActive(token: string, name?: string): Promise<Delivery> {
    const take = { name: "take", queue: this.qualifiedName, argument: this.takerOf(token, name) } as const;
    return this.connection.paced(
      this.connection.write(take, { command: "moveToActive" }, (taken, texts) =>
        this.deliveryOf(taken, texts),
      ),
    );
  }

  waitForJob(seconds: number): Promise<{ member: string; score: number } | null> {
    return this.connection.paced(
      this.connection.wait(["work", this.qualifiedName, { due: this.due }], 1_000 * seconds, (score) => {
        if (score === null) return null;
        if (score > 0) this.due = score;
        return { member: "0", score };
      }),
    );
  }

  moveToCompleted(
    job: HeldJob,
    value: unknown,
    removal: Removal,
    token: string,
    fetchesNext: boolean,
  ): Promise<Finished> {
    const texts = new CallTexts();
    const outcome = {
      returnvalue: texts.of(JSON.stringify(value) ?? "null"),
      keep: keepOf(removal ?? this.options.removeOnComplete),
    };
    return this.finish(
      job,
      { id: String(job.id), token: String(token), state: "completed", ...outcome },
      fetchesNext,
      texts,
    );
  }

  moveToFailed(
    job: HeldJob,
    failedReason: string,
    removal: Removal,
    token: string,
    fetchesNext: boolean,
    fields?: object,
  ): Promise<Finished> {
    const texts = new CallTexts();
    const outcome = {
      ...failureOf({ ...fields, failedReason }, texts),
      attempts: numberOf(job.opts.attempts),
      keep: keepOf(removal ?? this.options.removeOnFail),
    };
    if (outcome.attempts === Number.POSITIVE_INFINITY) outcome.attempts = Number.MAX_SAFE_INTEGER;
    return this.finish(
      job,
      { id: String(job.id), token: String(token), state: "failed", ...outcome },
      fetchesNext,
      texts,
    );
  }

  private finish({ id }: HeldJob, call: Finish, fetchesNext: boolean, texts: CallTexts): Promise<Finished> {
    const metricPoints = numberOf(Math.floor(Number(this.options.metrics?.maxDataPoints)));
    const argument = { ...call, metricPoints, next: fetchesNext ? this.takerOf(call.token) : undefined };
    return this.connection.write(
      { name: "finish", queue: this.qualifiedName, argument, texts },
      { command: "moveToFinished", jobId: id, state: "active" },
      ({ finishedOn, next }, itsTexts) => ({ finishedOn, result: next && this.deliveryOf(next, itsTexts) }),
    );
  }

  moveToDelayed(
    jobId: string,
    from: number,
    delay: number,
    token = "0",
    { skipAttempt, fieldsToUpdate, fetchNext }: MoveToDelayedOpts = {},
  ): Promise<Delivery | []> {
    const texts = new CallTexts();
    const timing = { from: Number(from), delay: Number(delay), isAttempt: !skipAttempt };
    const argument = {
      id: String(jobId),
      token: String(token),
      ...timing,
      ...failureOf(fieldsToUpdate, texts),
      next: fetchNext ? this.takerOf(token) : undefined,
    };
    return this.connection.write(
      { name: "postpone", queue: this.qualifiedName, argument, texts },
      { command: "moveToDelayed", jobId, state: "active" },
      (next, itsTexts) => {
        // BullMQ expects no more than a job here, and forgets when the next is due.
        if (next !== null) this.due = undefined;
        return next?.job === undefined ? [] : this.deliveryOf(next, itsTexts);
      },
    );
  }

  async retryJob(
    jobId: string,
    lifo: boolean,
    token = "0",
    { fieldsToUpdate }: RetryJobOpts = {},
  ): Promise<void> {
    const texts = new CallTexts();
    const argument = {
      id: String(jobId),
      token: String(token),
      lifo: Boolean(lifo),
      ...failureOf(fieldsToUpdate, texts),
    };
    await this.write("retry", argument, { command: "retryJob", jobId, state: "active" }, texts);
  }

  moveJobFromActiveToWait(jobId: string, token = "0"): Promise<number> {
    return this.write(
      "giveBack",
      { id: String(jobId), token: String(token) },
      { command: "moveJobFromActiveToWait", jobId, state: "active" },
    );
  }

  moveToWaitingChildren(
    jobId: string,
    token: string,
    { child }: MoveToWaitingChildrenOpts = {},
  ): Promise<boolean> {
    const argument = {
      id: String(jobId),
      token: String(token),
      child: child && { queue: child.queue, id: String(child.id) },
    };
    return this.write("awaitChildren", argument, {
      command: "moveToWaitingChildren",
      jobId,
      state: "active",
    });
  }

  /** @returns the ids of the jobs whose locks are lost. */
  async extendLocks(ids: string[], tokens: string[], lockMs: number): Promise<string[]> {
    const locks = ids.map((id, at) => [String(id), String(tokens[at])] as const);
    const renewals: Promise<string>[] = [];
    for (let at = 0; at < locks.length; at += renewalsMax)
      renewals.push(
        this.write("renew", { locks: locks.slice(at, at + renewalsMax), lockMs: Number(lockMs) }),
      );
    const codes = (await Promise.all(renewals)).join("");
    return ids.filter((_, at) => codes[at] !== "1");
  }

  async extendLock(id: string, token: string, lockMs: number): Promise<number> {
    return 1 - (await this.extendLocks([id], [token], lockMs)).length;
  }

  moveStalledJobsToWait(): Promise<string[]> {
    const stallsMax = Math.min(this.options.maxStalledCount ?? 1, Number.MAX_SAFE_INTEGER);
    return inParts((after) => this.write("sweep", { stallsMax, reason: stalledReason, after }));
  }
}
