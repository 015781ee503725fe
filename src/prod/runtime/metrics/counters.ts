/** Counts by one label, in first-seen order. Labels are our own codes, never user input. */
export class LabelledCounts {
  private readonly counts = new Map<string, number>();

  add(label: string, count = 1): void {
    this.counts.set(label, (this.counts.get(label) ?? 0) + count);
  }

  entries(): Iterable<readonly [label: string, count: number]> {
    return this.counts.entries();
  }
}

/** Bucket bounds in seconds, the unit that Prometheus expects. */
const boundsSeconds: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5,
];

/**
 * A latency histogram on plain counters, because an observation through the metrics library costs more than a
 * write.
 */
export class DurationHistogram {
  private readonly buckets = new Float64Array(boundsSeconds.length + 1);
  private total = 0;
  private sumSeconds = 0;

  observe(seconds: number): void {
    let at = 0;
    while (at < boundsSeconds.length && seconds > (boundsSeconds[at] as number)) at += 1;
    this.buckets[at] = (this.buckets[at] as number) + 1;
    this.total += 1;
    this.sumSeconds += seconds;
  }

  get count(): number {
    return this.total;
  }

  get sum(): number {
    return this.sumSeconds;
  }

  /** Cumulative counts by upper bound, ending with `+Inf`. */
  cumulative(): { readonly le: string; readonly count: number }[] {
    let seen = 0;
    return [...boundsSeconds.map(String), "+Inf"].map((le, at) => {
      seen += this.buckets[at] as number;
      return { le, count: seen };
    });
  }
}
