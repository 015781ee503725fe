import type { Micros } from "../base/units.ts";
import { between } from "./random.ts";

/** Exponential backoff with jitter: each delay is 50-100% of a bound that doubles from min to max. */
export class Backoff {
  private readonly min: Micros;
  private readonly max: Micros;
  private readonly random: () => number;
  private bound: Micros;

  constructor(delays: { readonly min: Micros; readonly max: Micros }, random: () => number) {
    this.min = delays.min;
    this.max = delays.max;
    this.random = random;
    this.bound = delays.min;
  }

  /** The next delay; a longer one each time until `reset`. */
  next(): Micros {
    const bound = this.bound;
    this.bound = Math.min(bound * 2, this.max);
    return between(this.random(), Math.floor(bound / 2), bound);
  }

  reset(): void {
    this.bound = this.min;
  }
}
