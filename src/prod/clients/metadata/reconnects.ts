import { type Task, wait } from "../../../core/base/task.ts";
import type { Metadata } from "../../../core/io/metadata.ts";
import { withRetries } from "../../../core/io/metadata-retries.ts";
import { promisedTask } from "../../platform/process/promised.ts";

/** Each reconnection is a write to the servers' log. */
const retryPauseMs = 50;

/**
 * `withRetries` for the steps of a command. A connection is lost in a failover, and also on a healthy ensemble: until it
 * has switched its format, shortly after its first start with SASL, a write with a SASL ACL closes the connection.
 */
export function acrossReconnects<T>(metadata: Metadata, attempt: (isRetry: boolean) => Task<T>): Task<T> {
  return withRetries(metadata, function* (isRetry) {
    if (isRetry) yield* wait<void>((done) => void setTimeout(() => done(undefined, undefined), retryPauseMs));
    return yield* attempt(isRetry);
  });
}

/** `acrossReconnects` with promises. */
export function repeatIfLost<T>(metadata: Metadata, attempt: (isRetry: boolean) => Promise<T>): Promise<T> {
  const task = (isRetry: boolean): Task<T> =>
    wait<T>((done) => {
      attempt(isRetry).then(
        (value) => done(undefined, value),
        (error: Error) => done(error, undefined as never),
      );
    });
  return promisedTask(acrossReconnects(metadata, task));
}

/** Lets each call continue through a failover of the metadata servers, also in a new session. */
export function retryFor(metadata: { retryWindow: Metadata["retryWindow"] }, timeoutMs: number): void {
  metadata.retryWindow = () => {
    const deadline = performance.now() + timeoutMs;
    return () => performance.now() < deadline;
  };
}
