import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import { invisibleMsMax } from "../../../core/broker/protocol/request-rules.ts";
import { Refusal } from "../../../core/program/json-outcome.ts";
import { QueueFault } from "../../../core/queue/fault.ts";
import type { StoredJob } from "../../../core/queue/job-format.ts";
import type { Lease } from "../../../core/queue/lease.ts";
import type { JobResult } from "../../../core/queue/worker.ts";
import { escapeControls } from "../../platform/process/escape-controls.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { checkedTimeoutMs, shown } from "../common/client-input.ts";
import { decompressed, isCompressed, LeasedJob, plainBytesMax } from "./jobs.ts";
import type { Job, WorkOptions } from "./queue-options.ts";
import { errorText, recordedErrorOf } from "./recorded-errors.ts";

const backoffMsMin = 1_000;
const backoffMsMax = 600_000;

/** The jitter keeps jobs that have failed together from returning together. */
const defaultBackoffMs = (attempt: number): number =>
  Math.min(backoffMsMin * 2 ** (attempt - 1), backoffMsMax) * (1 - Math.random() / 4);

function printError(error: unknown, job: Job | undefined): void {
  const about = job === undefined ? "" : `job ${job.id} of ${job.topic} failed at attempt ${job.attempt}: `;
  // The stack of the worker's own report would explain nothing.
  const isReport = job === undefined && error instanceof QueueFault;
  const text = isReport ? escapeControls(error.message) : errorText(recordedErrorOf(error));
  process.stderr.write(`quorumlog: ${escapeControls(about)}${text}\n`);
}

/** A handler that exceeds its time is abandoned, and so is whatever it throws afterwards. */
async function runWithin(timeoutMs: number, handler: (job: Job) => unknown, job: LeasedJob): Promise<void> {
  const limit = Promise.withResolvers<never>();
  const timer = setTimeout(() => {
    const fault = new QueueFault("timeout", `the handler has exceeded timeoutMs (${timeoutMs})`);
    limit.reject(fault);
    LeasedJob.timeOut(job, fault);
  }, timeoutMs);
  // A handler that never ends must not keep the process alive after `close`.
  timer.unref();
  try {
    await Promise.race([limit.promise, handler(job)]);
  } finally {
    clearTimeout(timer);
  }
}

/** Calls the application's functions for a worker, in the asynchronous context of its creation. No exception of theirs escapes. */
export class JobRunner {
  private readonly handler: (job: Job) => unknown;
  private readonly backoffMs: NonNullable<WorkOptions["backoffMs"]>;
  private readonly onError: NonNullable<WorkOptions["onError"]>;
  private readonly timeoutMs: number | undefined;
  private readonly turns: Turns;
  private readonly inCallersContext = AsyncLocalStorage.snapshot();
  /** The turn of the last compressed job. The worker cannot see how long such a job's handler blocks, so each gets its own. */
  private lastTurn: Promise<unknown> = Promise.resolve();

  constructor(
    handler: (job: Job) => unknown,
    { backoffMs = defaultBackoffMs, onError = printError, timeoutMs }: WorkOptions,
    turns: Turns,
  ) {
    this.turns = turns;
    this.handler = handler;
    this.backoffMs = backoffMs;
    this.onError = onError;
    this.timeoutMs = timeoutMs && checkedTimeoutMs(timeoutMs);
  }

  /** Calls the handler before it returns, unless the job is compressed. */
  run(stored: StoredJob, lease: Lease): Promise<JobResult> {
    const { message } = stored;
    return this.inCallersContext(() =>
      isCompressed(message) ? this.runCompressed(stored, lease) : this.handle(stored, message.body, lease),
    );
  }

  private async runCompressed(stored: StoredJob, lease: Lease): Promise<JobResult> {
    const plain = this.lastTurn.then(() => nextTurn()).then(() => decompressed(stored.message));
    this.lastTurn = plain;
    const data = await plain;
    this.turns.enter();
    lease.check();
    // The worker ignores the failure of a job whose lease is lost.
    return lease.loss === undefined
      ? await this.handle(stored, data, lease)
      : { kind: "failed", backoffMs: 0 };
  }

  private async handle(stored: StoredJob, data: Uint8Array | undefined, lease: Lease): Promise<JobResult> {
    const job = new LeasedJob(stored, data ?? stored.message.body, lease, this.turns);
    const { handler, timeoutMs } = this;
    try {
      if (data === undefined)
        throw new Refusal(`its compressed data is corrupt, or has more than ${plainBytesMax} bytes`);
      await (timeoutMs === undefined ? handler(job) : runWithin(timeoutMs, handler, job));
      return { kind: "completed" };
    } catch (error) {
      this.report(error, job);
      const kind = error instanceof Refusal ? "refused" : "failed";
      return { kind, backoffMs: this.backoffOf(job, error), error: recordedErrorOf(error) };
    }
  }

  private backoffOf(job: Job, failure: unknown): number {
    const { backoffMs } = this;
    try {
      const ms = typeof backoffMs === "number" ? backoffMs : backoffMs(job.attempt, failure);
      if (typeof ms === "number" && ms >= 0) return Math.min(Math.ceil(ms), invisibleMsMax);
      throw new TypeError(`backoffMs returned ${shown(ms)}; allowed: a number from 0`);
    } catch (error) {
      this.report(error, job);
      return Math.ceil(defaultBackoffMs(job.attempt));
    }
  }

  report(error: unknown, job?: Job): void {
    const { onError } = this;
    // It may be an async function.
    this.inCallersContext(() =>
      Promise.resolve()
        .then(() => onError(error, job))
        .catch((thrown: unknown) => printError(thrown, undefined)),
    );
  }
}
