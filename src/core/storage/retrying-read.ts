import { type Done, type Task, wait } from "../base/task.ts";
import { DiskFault } from "../io/disk.ts";

/**
 * Called when a read that an operation needs has failed. Call `retry` without an error to retry, or with one
 * to fail the operation.
 */
export type ReadErrorHandler = (error: DiskFault, retry: Done<void>) => void;

/** Retries a read until it succeeds or the handler gives up. */
export function* readWithRetries<T>(read: () => Task<T>, onReadError: ReadErrorHandler | undefined): Task<T> {
  for (;;) {
    try {
      return yield* read();
    } catch (error) {
      if (onReadError === undefined || !(error instanceof DiskFault) || error.code !== "io") throw error;
      yield* wait<void>((done) => onReadError(error, done));
    }
  }
}
