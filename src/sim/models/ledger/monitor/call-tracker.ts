import type { Done } from "../../../../core/base/task.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { ObservedCall } from "../../../engine/hook.ts";

/** Records when a client last made calls of one kind, by the client's clock. */
export class CallTracker {
  private readonly clock: Clock;
  private callsInFlight = 0;
  private lastCallEndedAt: Micros = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  track<T>(call: ObservedCall<void>, done: Done<T>): void {
    this.callsInFlight += 1;
    call.before(done, () => {
      this.callsInFlight -= 1;
      this.lastCallEndedAt = this.clock.monotonic();
    });
  }

  /** Whether a call is in flight, or has ended at this time or later. */
  isActiveSince(time: Micros): boolean {
    return this.callsInFlight > 0 || this.lastCallEndedAt >= time;
  }
}
