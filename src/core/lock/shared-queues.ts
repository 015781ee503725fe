import { sharedCall } from "../base/shared-call.ts";
import type { Call, Done } from "../base/task.ts";
import type { Metadata } from "../io/metadata.ts";
import { type Queue, queueOf } from "./lock-znodes.ts";
import type { RequestWindow } from "./request-window.ts";

/**
 * Lists the contenders of locks. Concurrent callers share a request: otherwise n calls for one lock would each fetch
 * n names, and delay the renewals of the session.
 */
export class SharedQueues {
  private readonly metadata: Metadata;
  private readonly window: RequestWindow;
  /** The paths that have callers. */
  private readonly listings = new Map<string, { readonly call: Call<Queue>; callers: number }>();

  constructor(metadata: Metadata, window: RequestWindow) {
    this.metadata = metadata;
    this.window = window;
  }

  /** The queue, from a request that is sent after this call. */
  list(path: string, done: Done<Queue>): void {
    const request: Call<Queue> = (listed) =>
      this.window.send<readonly string[]>(
        path,
        (sent) => this.metadata.children(path, sent),
        (error, children) => listed(error, queueOf(error ? [] : children)),
      );
    const listing = this.listings.getOrInsertComputed(path, () => ({
      call: sharedCall(request),
      callers: 0,
    }));
    listing.callers += 1;
    listing.call((error, queue) => {
      listing.callers -= 1;
      if (listing.callers === 0) this.listings.delete(path);
      done(error, queue);
    });
  }
}
