import type { Done } from "../base/task.ts";
import { isMetadataFault, type Metadata } from "../io/metadata.ts";
import type { RequestWindow } from "./request-window.ts";

/**
 * Waits for znodes to change. A watch cannot be removed, so waiters share one: otherwise a client that keeps trying a
 * lock with a timeout would accumulate watches on its holder.
 */
export class SharedWatches {
  private readonly metadata: Metadata;
  private readonly window: RequestWindow;
  /** The paths whose watch is set or being set. */
  private readonly waiting = new Map<string, Set<Done<void>>>();

  constructor(metadata: Metadata, window: RequestWindow) {
    this.metadata = metadata;
    this.window = window;
  }

  /**
   * Calls `done` once the znode has changed, or does not exist.
   * @returns a function that ends the wait.
   */
  onChange(path: string, done: Done<void>): () => void {
    const waiters = this.waiting.get(path) ?? this.watch(path);
    waiters.add(done);
    return () => void waiters.delete(done);
  }

  private watch(path: string): Set<Done<void>> {
    const waiters = new Set<Done<void>>();
    const fire = (error?: Error): void => {
      if (this.waiting.get(path) !== waiters) return;
      this.waiting.delete(path);
      for (const done of waiters) done(isMetadataFault(error, "no-node") ? undefined : error, undefined);
    };
    this.waiting.set(path, waiters);
    // Unlike `exists`, this leaves no watch on a znode that is gone.
    this.window.send(
      path,
      (sent) => this.metadata.get(path, sent, () => fire()),
      (error) => error && fire(error),
    );
    return waiters;
  }
}
