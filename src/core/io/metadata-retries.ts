import { type Call, type Task, wait } from "../base/task.ts";
import { isMetadataFault, type Metadata } from "./metadata.ts";

/** Unless a caller's timeout allows more. Each attempt waits up to a session timeout for a connection. */
const attemptsMax = 5;

/**
 * Repeats an operation whose response was lost. By the time that a later call is answered, the lost one has
 * taken effect or never will.
 * @param attempt must be idempotent or, if `isRetry`, recognise its own earlier effect.
 */
export function* withRetries<T>(metadata: Metadata, attempt: (isRetry: boolean) => Task<T>): Task<T> {
  let hasTimeLeft: (() => boolean) | undefined;
  for (let attempts = 1; ; attempts++) {
    try {
      return yield* attempt(attempts > 1);
    } catch (fault) {
      hasTimeLeft ??= metadata.retryWindow?.();
      const isReplaced = hasTimeLeft !== undefined && isMetadataFault(fault, "session-expired");
      if (!isReplaced && !isMetadataFault(fault, "connection-lost")) throw fault;
      if (exhausted.has(fault) || (attempts >= attemptsMax && hasTimeLeft?.() !== true)) {
        exhausted.add(fault);
        throw fault;
      }
    }
  }
}

/** Faults that a nested operation has given up on. Repeating the outer one would multiply the attempts. */
const exhausted = new WeakSet<Error>();

/** Makes an idempotent call, and repeats it if its response is lost. */
export function retried<T>(metadata: Metadata, call: Call<T>): Task<T> {
  return withRetries(metadata, () => wait(call));
}
