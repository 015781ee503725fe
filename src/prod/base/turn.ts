import type { Micros } from "../../core/base/units.ts";

/**
 * The event-loop turn shared by all ports of one node. Every port callback begins with `enter`, and the time
 * stays constant until the next one. Reading the clock is therefore cheap, and all events of a turn have the
 * same timestamp.
 */
export class Turns {
  private sampled: Micros;
  private sampledWall: Micros;
  private fresh = true;

  constructor() {
    this.sampled = hostMicros();
    this.sampledWall = Date.now() * 1_000;
  }

  /** Begins a turn: the next read samples the system clocks again. */
  enter(): void {
    this.fresh = false;
  }

  /** Microseconds of the host's monotonic clock, from an arbitrary origin. */
  now(): Micros {
    if (!this.fresh) this.sample();
    return this.sampled;
  }

  /** Microseconds since the Unix epoch. */
  wall(): Micros {
    if (!this.fresh) this.sample();
    return this.sampledWall;
  }

  private sample(): void {
    this.sampled = hostMicros();
    this.sampledWall = Date.now() * 1_000;
    this.fresh = true;
  }
}

/** Reads the monotonic clock directly, outside a turn. */
export function hostMicros(): Micros {
  return Math.floor(performance.now() * 1_000);
}
