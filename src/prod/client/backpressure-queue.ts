import { LogError } from "../../core/base/errors.ts";
import type { Micros } from "../../core/base/units.ts";
import type { CancelHandle } from "../../core/client/client.ts";
import type { Clock } from "../../core/io/clock.ts";

/**
 * Limits on the appends that wait for space in the client's queue. Beyond them, `append` fails with
 * `pending-full`.
 */
const waitersMax = 16_384;
const waiterBytesMax = 256 * 1_024 * 1_024;

export interface Waiter {
  readonly bytes: number;
  /** @throws LogError `pending-full` while the queue is full. */
  readonly begin: () => void;
  readonly refuse: (error: LogError) => void;
}

/** Holds appends, in call order, while the client's own queue is full. */
export class BackpressureQueue {
  private readonly clock: Clock;
  private readonly waiters: Waiter[] = [];
  private bytes = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /**
   * Starts an append, or queues it until its deadline.
   * @returns a handle to cancel it while it is queued; undefined if it has started.
   * @throws LogError `pending-full` if too many are queued.
   */
  submit(waiter: Waiter, deadline: Micros): CancelHandle | undefined {
    if (this.waiters.length === 0 && tryBegin(waiter)) return undefined;
    if (this.waiters.length >= waitersMax || this.bytes + waiter.bytes > waiterBytesMax) {
      const full = `${this.waiters.length} appends of ${this.bytes} bytes are already queued in this client`;
      throw new LogError("pending-full", full);
    }
    const leave = (error: LogError): void => {
      const at = this.waiters.indexOf(waiting);
      if (at < 0) return;
      this.waiters.splice(at, 1);
      this.bytes -= waiter.bytes;
      timer.cancel();
      waiter.refuse(error);
    };
    const late = "the client's queue stayed full until the timeout; nothing was appended";
    const timer = this.clock.at(deadline, () => leave(new LogError("timeout", late)));
    const begin = (): void => {
      waiter.begin();
      timer.cancel();
    };
    const waiting: Waiter = { bytes: waiter.bytes, begin, refuse: leave };
    this.waiters.push(waiting);
    this.bytes += waiter.bytes;
    return {
      cancel: () => leave(new LogError("cancelled", "cancelled while queued; nothing was appended")),
    };
  }

  /** Starts as many queued appends as now fit. */
  admit(): void {
    for (let first = this.waiters[0]; first !== undefined; first = this.waiters[0]) {
      try {
        if (!tryBegin(first)) return;
        this.waiters.shift();
        this.bytes -= first.bytes;
      } catch (error) {
        first.refuse(error as LogError);
      }
    }
  }

  refuseAll(error: LogError): void {
    for (const waiter of [...this.waiters]) waiter.refuse(error);
  }
}

function tryBegin({ begin }: Waiter): boolean {
  try {
    begin();
    return true;
  } catch (error) {
    if (error instanceof LogError && error.code === "pending-full") return false;
    throw error;
  }
}
