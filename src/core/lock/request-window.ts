import { LinkedQueue } from "../base/linked-queue.ts";
import type { Call, Done } from "../base/task.ts";
import type { Clock } from "../io/clock.ts";
import { DelayWindow, requestOverheadBytes } from "../io/delay-window.ts";
import { metadataCallsMax } from "../io/metadata.ts";

/** A request or its response also carries an ACL or a stat, and the owner's name. */
const overheadBytes = 2 * requestOverheadBytes;
/** Leaves most of the port's calls to the renewals and pings, however fast the servers are. */
const inFlightBytesMax = (metadataCallsMax / 4) * overheadBytes;

interface Waiting {
  readonly path: string;
  readonly call: Call<unknown>;
  readonly done: Done<unknown>;
  readonly isWanted?: () => boolean;
}

/**
 * Bounds the delay of the contenders' requests on their session. Servers answer in order, so without it a burst of calls
 * would delay the renewals, which bypass it, until the client has lost the locks that it holds.
 */
export class RequestWindow {
  private readonly clock: Clock;
  private readonly window = new DelayWindow();
  /** The requests of contenders that have begun. They go first, so that a release does not wait for a burst. */
  private readonly continuing = new LinkedQueue<Waiting>();
  private readonly beginning = new LinkedQueue<Waiting>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  send<T>(path: string, call: Call<T>, done: Done<T>): void {
    this.continuing.push({ path, call, done: done as Done<unknown> });
    this.release();
  }

  /** Sends a contender's first request. @param done receives undefined if it was no longer wanted at its turn. */
  begin<T>(path: string, isWanted: () => boolean, call: Call<T>, done: Done<T | undefined>): void {
    this.beginning.push({ path, call, done: done as Done<unknown>, isWanted });
    this.release();
  }

  private release(): void {
    const { clock, window } = this;
    while (window.hasRoom && window.inFlightBytes < inFlightBytesMax) {
      const next = this.continuing.shift() ?? this.beginning.shift();
      if (next === undefined) return;
      if (next.isWanted?.() === false) clock.soon(() => next.done(undefined, undefined));
      else this.transmit(next);
    }
  }

  private transmit({ path, call, done }: Waiting): void {
    const { clock, window } = this;
    const ticket = window.sent(overheadBytes + path.length, clock.monotonic());
    call((error, value) => {
      if (error === undefined) window.completed(ticket, clock.monotonic());
      else window.abandoned(ticket);
      done(error, value);
      this.release();
    });
  }
}
