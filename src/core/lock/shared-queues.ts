import { required } from "../base/assert.ts";
import { sharedCall } from "../base/shared-call.ts";
import type { Call, Done } from "../base/task.ts";
import type { Metadata } from "../io/metadata.ts";
import { countBefore, type Queue, type QueueMember, queueOf } from "./lock-znodes.ts";
import type { RequestWindow } from "./request-window.ts";

/** A list of this many names costs about as much as a request for one znode. */
const namesPerRequest = 64;

interface Listing {
  readonly call: Call<Queue>;
  /** The latest list, without the znodes that are known to have been deleted since. */
  known: QueueMember[];
  contenders: number;
}

/**
 * Lists the contenders of locks. Concurrent callers share a request, and later ones its result: otherwise n calls for
 * one lock would each fetch n names, and delay the renewals of the session.
 */
export class SharedQueues {
  private readonly metadata: Metadata;
  private readonly window: RequestWindow;
  /** The paths that have contenders. */
  private readonly listings = new Map<string, Listing>();

  constructor(metadata: Metadata, window: RequestWindow) {
    this.metadata = metadata;
    this.window = window;
  }

  /** A contender calls this before the other methods, and `leave` after them. */
  join(path: string): void {
    this.listings.getOrInsertComputed(path, () => this.newListing(path)).contenders += 1;
  }

  leave(path: string): void {
    if (--this.listingOf(path).contenders === 0) this.listings.delete(path);
  }

  /** The queue, from a request that is sent after this call. */
  list(path: string, done: Done<Queue>): void {
    this.listingOf(path).call(done);
  }

  /**
   * An earlier list that has this znode, and therefore every contender before it.
   * @returns undefined if there is none, or if a new list costs less than finding out which of those remain.
   */
  known(path: string, name: string): Queue | undefined {
    const { known } = this.listingOf(path);
    const ahead = countBefore(known, name);
    return known[ahead]?.name === name && ahead * namesPerRequest <= known.length ? known : undefined;
  }

  deleted(path: string, name: string): void {
    const { known } = this.listingOf(path);
    const at = countBefore(known, name);
    if (known[at]?.name === name) known.splice(at, 1);
  }

  private listingOf(path: string): Listing {
    return required(this.listings.get(path), "a contender has joined its queue");
  }

  private newListing(path: string): Listing {
    const request: Call<Queue> = (listed) =>
      this.window.send<readonly string[]>(
        path,
        (sent) => this.metadata.children(path, sent),
        (error, children) => {
          listing.known = queueOf(error ? [] : children);
          listed(error, listing.known);
        },
      );
    const listing: Listing = { call: sharedCall(request), known: [], contenders: 0 };
    return listing;
  }
}
