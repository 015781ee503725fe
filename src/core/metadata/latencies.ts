import type { Micros } from "../base/units.ts";

/** Statistics for the four-letter words. Latency is measured from the request frame to the response. */
export class Latencies {
  count = 0;
  sum: Micros = 0;
  min: Micros = 0;
  max: Micros = 0;
  last: Micros = 0;

  add(latency: Micros): void {
    this.min = this.count === 0 ? latency : Math.min(this.min, latency);
    this.max = Math.max(this.max, latency);
    this.sum += latency;
    this.last = latency;
    this.count += 1;
  }

  get mean(): Micros {
    return this.sum / Math.max(1, this.count);
  }
}
