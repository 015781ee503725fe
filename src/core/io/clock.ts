import type { Micros } from "../base/units.ts";

/** An armed timer. Cancelling it twice, or after it has fired, has no effect. */
export interface Timer {
  /** After this call the timer never fires, even if it is already due in this turn. */
  cancel(): void;
}

/**
 * The clock port. A turn is one callback from any port; `monotonic` and `wall` are constant during a turn.
 *
 * - Timers are one-shot. They never fire early, but may be arbitrarily late if the process stalls. They fire
 *   in deadline order, with ties in the order of arming.
 * - A timer fires only after the input that was pending at its deadline has been delivered, so a busy node
 *   does not campaign while its leader's heartbeat is unread.
 * - `wall` may jump in either direction. It never decides alone that data is deleted.
 */
export interface Clock {
  monotonic(): Micros;
  /** Microseconds since the Unix epoch. */
  wall(): Micros;
  /** Calls `fire` in a separate turn, at or after `deadline` on the monotonic clock. */
  at(deadline: Micros, fire: () => void): Timer;
  /** Calls `fire` in a separate turn, after pending input has been delivered. Used to close a batch. */
  soon(fire: () => void): void;
}
