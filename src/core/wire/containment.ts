import { AssertionError } from "../base/assert.ts";
import { LogError } from "../base/errors.ts";
import type { WireConnection } from "../io/wire.ts";

/**
 * An exception in the code that serves one client must not end the process.
 *
 * - `WireStream` contains whatever an event of an accepted connection throws, and closes that connection.
 * - A protocol that can answer with an error wraps its handler in `contain`, so that only the request fails. So does
 *   every continuation that runs in a later turn (a disk read, a commit, a timer): the stream cannot see those.
 * - Code that leaves shared state half changed if it throws runs in `critical`. That includes buffers that several
 *   connections share, unless they are reset before each use.
 *
 * A contained exception is still a bug. Production logs it; the simulator fails the run.
 */

/** An exception that left replicated or durable state half changed. It is never contained. */
export class CriticalError extends Error {
  override readonly name = "CriticalError";
}

/** Whether the process must stop: an invariant was violated, or state may be partially updated. */
export function isFatal(error: unknown): boolean {
  if (error instanceof LogError) return error.code === "program-failed";
  return error instanceof AssertionError || error instanceof CriticalError;
}

/**
 * Runs a change that must complete or stop the process.
 * @param what completes "failed while ...", for example "applying an entry".
 */
export function critical<T>(what: string, change: () => T): T {
  try {
    return change();
  } catch (cause) {
    if (isFatal(cause)) throw cause;
    throw new CriticalError(`failed while ${what}: ${String(cause)}`, { cause });
  }
}

/**
 * Runs part of one request. If it throws, the exception is reported and `failed` sends an error response. The
 * request may already have taken effect, so the response must not claim otherwise.
 * @throws any exception for which `isFatal` is true.
 */
export function contain(
  connection: Pick<WireConnection, "report">,
  handle: () => void,
  failed: (error: unknown) => void,
): void {
  try {
    handle();
  } catch (error) {
    reportUnlessFatal(connection, error);
    failed(error);
  }
}

/** The `catch` of `contain`, for a path that is too hot to allocate its callbacks. */
export function reportUnlessFatal(connection: Pick<WireConnection, "report">, error: unknown): void {
  if (isFatal(error)) throw error;
  connection.report(error);
}
