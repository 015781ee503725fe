import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "pino";
import { LogError } from "../../../core/base/errors.ts";
import { type Metadata, MetadataFault } from "../../../core/io/metadata.ts";
import { promised } from "../../platform/process/promised.ts";
import { logDependency } from "../logging/dependency-log.ts";

const retryMs = 250;
/** After this long the parent process is notified, so that the command that started a daemon returns. */
export const parentNoticeMs = 10_000;

/** Lets a startup wait for other services for as long as it takes, and reports what it is waiting for. */
export class StartupWait {
  /** What startup is waiting for now. */
  reason: string | undefined;
  /** Receives the reason when one wait has lasted `parentNoticeMs`. */
  onLongWait: (reason: string) => void = () => undefined;
  private readonly logger: Pick<Logger, "info" | "warn">;
  private wake = (): void => undefined;
  private isCancelled = false;

  constructor(logger: Pick<Logger, "info" | "warn">) {
    this.logger = logger;
  }

  /**
   * Repeats `attempt` while it fails because a dependency is unavailable.
   * @param reason is replaced by the message of a LogError, which is more specific.
   * @throws any other error of `attempt`; LogError stopping after `cancel`.
   */
  async until<T>(reason: string, attempt: () => Promise<T>): Promise<T> {
    this.reason = reason;
    const unwatch = logDependency(() => this.reason, this.logger);
    const notice = setTimeout(() => this.onLongWait(this.reason ?? reason), parentNoticeMs);
    try {
      while (!this.isCancelled) {
        try {
          const result = await this.unlessCancelled(attempt());
          if (result !== undefined && !this.isCancelled) return result.value;
        } catch (error) {
          if (!this.isCancelled && !isOutage(error)) throw error;
          if (error instanceof LogError) this.reason = `waiting: ${error.message}`;
          await this.unlessCancelled(pause(retryMs));
        }
      }
      throw new LogError("stopping", `stopped during startup, while ${reason}`);
    } finally {
      this.reason = undefined;
      clearTimeout(notice);
      unwatch();
    }
  }

  /** Waits until a metadata server responds. */
  forMetadata(
    metadata: Pick<Metadata, "exists"> & { readonly refusal?: { readonly why: string } | undefined },
    servers: string,
  ): Promise<void> {
    const explained = (error: Error | undefined): Error | undefined =>
      error && metadata.refusal ? new LogError("unavailable", metadata.refusal.why) : error;
    const probe = (): Promise<void> =>
      promised((done) => metadata.exists("/", (error) => done(explained(error), undefined)));
    return this.until(`waiting for a metadata server at ${servers}`, probe);
  }

  cancel(): void {
    this.isCancelled = true;
    this.wake();
  }

  private unlessCancelled<T>(work: Promise<T>): Promise<{ readonly value: T } | undefined> {
    return new Promise((resolve, reject) => {
      this.wake = () => resolve(undefined);
      work.then((value) => resolve({ value }), reject);
    });
  }
}

/** Whether an error means that another service is down, rather than that this one is misconfigured. */
export function isOutage(error: unknown): boolean {
  if (error instanceof MetadataFault)
    return ["connection-lost", "session-expired", "busy"].includes(error.code);
  // A port that is in use is `unavailable` too, but has the operating system's error as its cause.
  return error instanceof LogError && error.code === "unavailable" && (!error.cause || isOutage(error.cause));
}
