import { entryBodyBytesMax } from "../base/entry.ts";
import { mebibyte } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";

/** Entry bytes served to clients per turn. More would delay heartbeats and could depose the leader. */
const turnBytesMax = mebibyte;

/** Concurrent disk reads per client. Further reads queue. */
const loadsMax = 4;
/**
 * A response may contain one entry of the maximum size. In-flight reads should fit twice into the limit for
 * unread responses.
 */
const loadBytes = 2 * entryBodyBytesMax;

/** The number of concurrent reads for a client with this limit on unread responses. */
export function loadsWithin(responseBytesMax: number): number {
  return Math.min(loadsMax, Math.max(1, Math.floor(responseBytesMax / loadBytes)));
}

/** What a query counts towards the bytes of a turn. Even a short answer has run the program. */
export function queryCost(answer: Uint8Array): number {
  return Math.max(answer.length, turnBytesMax / 128);
}

/** Decides when entries are fetched. */
export interface ReadGate {
  /** Calls `load` now or later. `load` must call `loaded` once it has responded. */
  admit(load: (loaded: () => void) => void): void;
}

/** For callers that throttle their own reads. */
export const openGate: ReadGate = { admit: (load) => load(() => undefined) };

/**
 * The read budget per turn, shared by all clients of a node. When it is spent, readers continue in later
 * turns, in FIFO order.
 */
export class ReadBudget {
  private readonly clock: Clock;
  private spent = 0;
  private scheduled = false;
  private readonly waiting: (() => void)[] = [];

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get hasBudget(): boolean {
    return this.spent < turnBytesMax;
  }

  /** The budget is refilled only in a new turn, which is scheduled when a reader waits. */
  spend(bytes: number): void {
    this.spent += bytes;
  }

  /** Calls `resume` once, in a later turn. */
  wait(resume: () => void): void {
    this.waiting.push(resume);
    this.schedule();
  }

  private schedule(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    this.clock.soon(() => {
      this.scheduled = false;
      this.spent = 0;
      // A reader that waits again goes to the back of the queue.
      for (let left = this.waiting.length; left > 0 && this.hasBudget; left--) this.waiting.shift()?.();
      if (this.waiting.length > 0) this.schedule();
    });
  }
}

export interface ReadThrottleOptions {
  readonly budget: ReadBudget;
  /** The maximum number of concurrent disk reads. */
  readonly loadsMax: number;
  /** Whether the client's connection accepts more responses now. */
  isWritable(): boolean;
}

/**
 * Throttles one client's reads. No entries are fetched while the client has unread responses or the turn's
 * budget is spent. A client that pipelines reads therefore just waits longer, and costs the node neither
 * memory nor heartbeats.
 */
export class ReadThrottle implements ReadGate {
  private readonly options: ReadThrottleOptions;
  private readonly parked: ((loaded: () => void) => void)[] = [];
  private loading = 0;
  private pumping = false;
  private waitingForBudget = false;

  constructor(options: ReadThrottleOptions) {
    this.options = options;
  }

  admit(load: (loaded: () => void) => void): void {
    this.parked.push(load);
    this.pump();
  }

  /** Starts queued reads. Called when the connection has drained or a read has completed. */
  pump(): void {
    // In-memory entries are served synchronously within `load`, which re-enters this method.
    if (this.pumping || this.waitingForBudget) return;
    this.pumping = true;
    const { budget, loadsMax } = this.options;
    while (this.parked.length > 0 && this.loading < loadsMax && this.options.isWritable()) {
      if (!budget.hasBudget) {
        this.waitingForBudget = true;
        budget.wait(() => {
          this.waitingForBudget = false;
          this.pump();
        });
        break;
      }
      this.loading += 1;
      this.parked.shift()?.(() => {
        this.loading -= 1;
        this.pump();
      });
    }
    this.pumping = false;
  }

  /** Drops the queued reads, because the client is gone. */
  clear(): void {
    this.parked.length = 0;
  }
}
