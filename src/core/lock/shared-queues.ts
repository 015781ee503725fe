import { sharedCall } from "../base/shared-call.ts";
import type { Call, Done } from "../base/task.ts";
import type { Metadata } from "../io/metadata.ts";
import { type Queue, queueOf } from "./lock-znodes.ts";

/**
 * Lists the contenders of locks. Concurrent callers share a request: otherwise n calls for one lock would each fetch
 * n names, and delay the renewals of the session.
 */
export class SharedQueues {
  private readonly metadata: Metadata;
  /** The paths that have callers. */
  private readonly listings = new Map<string, { readonly call: Call<Queue>; callers: number }>();

  constructor(metadata: Metadata) {
    this.metadata = metadata;
  }

  /** The queue, from a request that is sent after this call. */
  list(path: string, done: Done<Queue>): void {
    const request: Call<Queue> = (listed) =>
      this.metadata.children(path, (error, children) => listed(error, queueOf(error ? [] : children)));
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
