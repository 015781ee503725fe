import { AsyncLocalStorage } from "node:async_hooks";
import { mebibyte } from "../../../core/base/units.ts";
import { sysFlags } from "../../../core/broker/protocol/codes.ts";
import type { RecordedError } from "../../../core/broker/protocol/failure.ts";
import type { StoredMessage } from "../../../core/broker/protocol/message.ts";
import type { QueueFault } from "../../../core/queue/fault.ts";
import type { StoredJob as JobMessage } from "../../../core/queue/job-format.ts";
import type { Lease } from "../../../core/queue/lease.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { checkingLease } from "../common/leased-signal.ts";
import type { FailedJob, Job, StoredJob } from "./queue-options.ts";

/** The limit on the data of a compressed message. */
export const plainBytesMax: number = 64 * mebibyte;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export const isCompressed = ({ sysFlag }: StoredMessage): boolean => (sysFlag & sysFlags.compressed) !== 0;

/** Apache's Java producer compresses bodies above 4 KiB. @returns undefined if it is corrupt or too large. */
export async function decompressed(message: StoredMessage): Promise<Uint8Array | undefined> {
  const { decompress } = await import("./compression.ts");
  return decompress(message, plainBytesMax)?.plain;
}

/** `text` and `signal` are created on first use, because most handlers need at most one of them. */
export class ReadJob implements StoredJob {
  readonly id: string;
  readonly topic: string;
  readonly key: string | undefined;
  readonly headers: StoredJob["headers"];
  readonly data: Uint8Array;

  constructor({ id, topic, key, headers }: JobMessage, data: Uint8Array) {
    this.id = id;
    this.topic = topic;
    this.key = key;
    this.headers = headers;
    // The jobs of a response share its buffer, and the caller may transfer or modify what it receives.
    this.data = new Uint8Array(data);
  }

  get text(): string {
    return decoder.decode(this.data);
  }
}

export class ReadFailedJob extends ReadJob implements FailedJob {
  readonly attempts: number;
  readonly error: RecordedError | undefined;
  readonly sentAt: number;
  readonly firstFailedAt: number | undefined;
  readonly lastFailedAt: number | undefined;

  private constructor(job: JobMessage, data: Uint8Array, attempts: number) {
    super(job, data);
    this.attempts = attempts;
    this.error = job.failure?.error;
    this.sentAt = job.message.bornAt;
    this.firstFailedAt = job.failure?.firstFailedAt;
    this.lastFailedAt = job.failure?.lastFailedAt;
  }

  static async of(job: JobMessage, attempts: number): Promise<ReadFailedJob> {
    const plain = isCompressed(job.message) ? await decompressed(job.message) : undefined;
    return new ReadFailedJob(job, plain ?? job.message.body, attempts);
  }
}

export class LeasedJob extends ReadJob implements Job {
  readonly attempt: number;
  readonly lastError: RecordedError | undefined;
  #timeout: QueueFault | undefined;
  readonly #lease: Lease;
  readonly #turns: Turns;
  #signal: AbortSignal | undefined;

  constructor(job: JobMessage, data: Uint8Array, lease: Lease, turns: Turns) {
    super(job, data);
    this.attempt = lease.attempt;
    this.lastError = job.failure?.error;
    this.#lease = lease;
    this.#turns = turns;
  }

  /** Aborts a job's signal. It is static, so that handlers do not see it. */
  static timeOut(job: LeasedJob, reason: QueueFault): void {
    job.#timeout = reason;
    // Reading the signal updates it.
    void job.#signal?.aborted;
  }

  get signal(): AbortSignal {
    if (this.#signal !== undefined) return this.#signal;
    const controller = new AbortController();
    const lease = this.#lease;
    const inCallersContext = AsyncLocalStorage.snapshot();
    const check = (): void => {
      this.#turns.enter();
      lease.check();
      const reason = this.#timeout ?? lease.loss;
      if (reason !== undefined) inCallersContext(() => controller.abort(reason));
    };
    // The listeners are the application's code, and must not run inside the worker's.
    lease.onLost = () => queueMicrotask(check);
    check();
    this.#signal = checkingLease(controller.signal, check);
    return this.#signal;
  }
}
