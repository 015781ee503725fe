import type { Micros } from "../base/units.ts";
import type { Clock } from "./clock.ts";

/**
 * The wall time by which stored data expires. A forward jump of the clock is not age, so it is ignored for at least
 * `span`, the retention period. By then, whatever was stored before the jump has really expired.
 */
export class SteadyWall {
  private readonly clock: Pick<Clock, "monotonic" | "wall">;
  private readonly span: Micros;
  private periodStart: Micros;
  /** The least that the wall clock was ahead of the monotonic one, in this period and in the previous one. */
  private offsetMin: Micros;
  private previousOffsetMin: Micros = Number.POSITIVE_INFINITY;

  constructor(clock: Pick<Clock, "monotonic" | "wall">, span: Micros = 0) {
    this.clock = clock;
    this.span = span;
    this.periodStart = clock.monotonic();
    this.offsetMin = clock.wall() - this.periodStart;
  }

  /** Never later than the wall clock. */
  now(): Micros {
    const monotonic = this.clock.monotonic();
    if (monotonic - this.periodStart >= this.span) {
      this.periodStart = monotonic;
      this.previousOffsetMin = this.offsetMin;
      this.offsetMin = Number.POSITIVE_INFINITY;
    }
    this.offsetMin = Math.min(this.offsetMin, this.clock.wall() - monotonic);
    return monotonic + Math.min(this.offsetMin, this.previousOffsetMin);
  }
}
