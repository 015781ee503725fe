import { second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";

/** The averaging windows in seconds. RocketMQ's tools expect these three. */
const spans = [10, 60, 600] as const;
const bucketCount = 601;

/** Measures the recent rate of an event. */
export class Rate {
  private readonly clock: Clock;
  /** A ring buffer with one count per second. */
  private readonly counts = new Uint32Array(bucketCount);
  /** The second that is being counted. */
  private latest: number;

  constructor(clock: Clock) {
    this.clock = clock;
    this.latest = Math.floor(clock.monotonic() / second);
  }

  add(count: number): void {
    this.advance();
    const at = this.latest % bucketCount;
    this.counts[at] = (this.counts[at] ?? 0) + count;
  }

  /** Clears the buckets of the seconds that passed without events. */
  private advance(): void {
    const now = Math.floor(this.clock.monotonic() / second);
    const from = Math.max(this.latest + 1, now - bucketCount + 1);
    for (let at = from; at <= now; at++) this.counts[at % bucketCount] = 0;
    this.latest = now;
  }

  /** The average per second over the last 10 seconds, minute and 10 minutes, separated by spaces. */
  get text(): string {
    this.advance();
    const over = (seconds: number): number => {
      let sum = 0;
      for (let back = 1; back <= seconds; back++)
        sum += this.counts[(this.latest - back + bucketCount) % bucketCount] ?? 0;
      return sum / seconds;
    };
    return spans.map((seconds) => over(seconds).toFixed(2)).join(" ");
  }
}
