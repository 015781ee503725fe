import { invisibleMsMax } from "../../../core/broker/protocol/request-rules.ts";
import { Refusal } from "../../../core/program/json-outcome.ts";
import type { StoredJob } from "../../../core/queue/job-format.ts";
import type { Lease } from "../../../core/queue/lease.ts";
import type { JobResult } from "../../../core/queue/worker.ts";
import { escapeControls } from "../../platform/process/escape-controls.ts";
import { shown } from "../common/client-input.ts";
import { decompressed, isCompressed, LeasedJob, plainBytesMax } from "./jobs.ts";
import type { Job, WorkOptions } from "./queue-options.ts";

const backoffMsMin = 1_000;
const backoffMsMax = 600_000;

/** The jitter keeps jobs that have failed together from returning together. */
const defaultBackoffMs = (attempt: number): number =>
  Math.min(backoffMsMin * 2 ** (attempt - 1), backoffMsMax) * (1 - Math.random() / 4);

function printError(error: unknown, job: Job | undefined): void {
  const about = job === undefined ? "" : `job ${job.id} of ${job.topic} failed at attempt ${job.attempt}: `;
  const text = error instanceof Error ? error.message : shown(error);
  process.stderr.write(`quorumlog: ${escapeControls(about + text)}\n`);
}

/** Calls the application's functions for a worker. No exception of theirs escapes. */
export class JobRunner {
  private readonly handler: (job: Job) => unknown;
  private readonly backoffMs: NonNullable<WorkOptions["backoffMs"]>;
  private readonly onError: NonNullable<WorkOptions["onError"]>;

  constructor(
    handler: (job: Job) => unknown,
    { backoffMs = defaultBackoffMs, onError = printError }: WorkOptions,
  ) {
    this.handler = handler;
    this.backoffMs = backoffMs;
    this.onError = onError;
  }

  async run(stored: StoredJob, lease: Lease): Promise<JobResult> {
    const { message } = stored;
    // This also moves the handler out of the worker's call stack.
    const data = await (isCompressed(message) ? decompressed(message) : message.body);
    const job = new LeasedJob(stored, data ?? message.body, lease);
    const { handler } = this;
    try {
      if (data === undefined)
        throw new Refusal(`its compressed data is corrupt, or has more than ${plainBytesMax} bytes`);
      await handler(job);
      return { kind: "completed" };
    } catch (error) {
      this.report(error, job);
      return { kind: error instanceof Refusal ? "refused" : "failed", backoffMs: this.backoffOf(job, error) };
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
    Promise.resolve()
      .then(() => onError(error, job))
      .catch((thrown: unknown) => printError(thrown, undefined));
  }
}
