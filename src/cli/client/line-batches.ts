import { mebibyte } from "../../core/base/units.ts";
import type { EncodedJob } from "../../core/queue/job-format.ts";
import { batchJobsMax } from "../../core/queue/topic-sender.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";

const batchBytesMax = mebibyte;

interface Line extends EncodedJob {
  readonly sent: PromiseWithResolvers<void>;
}

/**
 * Sends lines in batches, one request at a time. Unlike a `QueueClient`, it never repeats a request that may have been
 * stored, so the stored lines are a prefix of the input, in order and without duplicates.
 */
export class LineBatches {
  private readonly request: (batch: readonly EncodedJob[]) => Promise<unknown>;
  private readonly waiting: Line[] = [];
  /** Once a request has failed, no line is sent. */
  private state: "idle" | "sending" | "failed" = "idle";
  /** It is lowered when the broker refuses a batch, whose size limit is configurable. */
  private countMax = batchJobsMax;

  constructor(request: (batch: readonly EncodedJob[]) => Promise<unknown>) {
    this.request = request;
  }

  send(message: EncodedJob): Promise<void> {
    if (this.state === "failed") return Promise.reject(notSent());
    const sent = Promise.withResolvers<void>();
    this.waiting.push({ ...message, sent });
    if (this.state === "idle") void this.sendAll();
    return sent.promise;
  }

  private async sendAll(): Promise<void> {
    const { waiting } = this;
    this.state = "sending";
    while (waiting.length > 0) {
      const batch = this.nextBatch();
      try {
        await this.request(batch);
        for (const { sent } of waiting.splice(0, batch.length)) sent.resolve();
      } catch (error) {
        if (batch.length === 1 || !(error instanceof CommandFault) || error.code !== "bad-arguments")
          return this.fail(batch.length, error);
        this.countMax = Math.floor(batch.length / 2);
      }
    }
    this.state = "idle";
  }

  private nextBatch(): readonly Line[] {
    const batch: Line[] = [];
    let bytes = 0;
    for (const line of this.waiting) {
      bytes += line.data.length + line.properties.length;
      if (batch.length === this.countMax || (batch.length > 0 && bytes > batchBytesMax)) break;
      batch.push(line);
    }
    return batch;
  }

  /** @param count the lines of the request that has failed. */
  private fail(count: number, error: unknown): void {
    this.state = "failed";
    for (const [at, { sent }] of this.waiting.splice(0).entries())
      sent.reject(at < count ? error : notSent());
  }
}

const notSent = (): CommandFault => new CommandFault("cancelled", "an earlier line has failed");
