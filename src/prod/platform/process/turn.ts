import type { Micros } from "../../../core/base/units.ts";
import { Handles } from "./handles.ts";

/**
 * The event-loop turn shared by all ports of one node. Every port callback begins with `enter`, and the time
 * stays constant until the next one. Reading the clock is therefore cheap, and all events of a turn have the
 * same timestamp.
 */
export class Turns {
  /** What those ports hold open. */
  readonly handles: Handles = new Handles();
  /** -1 until the clock is read in this turn. */
  private sampled: Micros = -1;
  private sampledWall: Micros = -1;

  /** Begins a turn: the next read samples the system clocks again. */
  enter(): void {
    this.sampled = -1;
    this.sampledWall = -1;
  }

  /** Microseconds of the host's monotonic clock, from an arbitrary origin. */
  now(): Micros {
    if (this.sampled === -1) this.sampled = hostMicros();
    return this.sampled;
  }

  /** Microseconds since the Unix epoch. */
  wall(): Micros {
    if (this.sampledWall === -1) this.sampledWall = Date.now() * 1_000;
    return this.sampledWall;
  }
}

/** Reads the monotonic clock directly, outside a turn. */
export function hostMicros(): Micros {
  return Math.floor(performance.now() * 1_000);
}
