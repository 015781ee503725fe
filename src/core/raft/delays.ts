import { type Micros, second } from "../base/units.ts";

/** A delay counts once it has occurred this often within `memory`. Fewer are faults, and say nothing about the hardware. */
const occurrencesMin = 3;
const memory: Micros = 10 * second;
const delaysMax = 128;

/** Finds the delay that keeps occurring, on a long link or a starved CPU. */
export class RecurringDelay {
  private readonly delays: { readonly endedAt: Micros; length: Micros }[] = [];

  record(length: Micros, now: Micros): void {
    const last = this.delays.at(-1);
    // One pause makes a timer, a heartbeat and a probe late, but is one occurrence.
    if (last !== undefined && now - length < last.endedAt) last.length = Math.max(last.length, length);
    else if (this.delays.push({ endedAt: now, length }) > delaysMax) this.delays.shift();
  }

  /** 0 if there is none. */
  estimate(now: Micros): Micros {
    const { delays } = this;
    while (now - (delays[0]?.endedAt ?? now) > memory) delays.shift();
    if (delays.length < occurrencesMin) return 0;
    return delays.map(({ length }) => length).sort((a, b) => b - a)[occurrencesMin - 1] ?? 0;
  }
}

/** Measures how long an index or a round takes to be confirmed. Like TCP, it times one at a time. */
export class Stopwatch {
  /** What is being timed; Infinity for nothing. */
  target: number = Number.POSITIVE_INFINITY;
  startedAt: Micros = 0;

  /** Does nothing while an earlier target is being timed. */
  start(target: number, now: Micros): void {
    if (this.target !== Number.POSITIVE_INFINITY) return;
    this.target = target;
    this.startedAt = now;
  }

  /** @returns the elapsed time if `reached` includes the target. */
  stop(reached: number, now: Micros): Micros | undefined {
    if (reached < this.target) return undefined;
    this.cancel();
    return now - this.startedAt;
  }

  cancel(): void {
    this.target = Number.POSITIVE_INFINITY;
  }
}

const ackSamplesMax = 4;

/** How long a follower takes to acknowledge entries: a round trip and its sync. */
export class AckTime {
  readonly stopwatch: Stopwatch = new Stopwatch();
  /** The shortest of the latest samples, because any of them may include a retransmission. */
  estimate: Micros = 0;
  latest: Micros = 0;
  private readonly samples: Micros[] = [];
  private count = 0;
  private lastSent = -1;

  /**
   * Entries up to `index` were sent. A retransmission is not timed, because the follower may have been syncing
   * the original for most of the time. Source: Karn and Partridge (1987).
   */
  sent(index: number, now: Micros): void {
    if (index <= this.lastSent) return;
    this.lastSent = index;
    this.stopwatch.start(index, now);
  }

  /** The follower did not take the entries that were sent. */
  rejected(): void {
    this.lastSent = -1;
    this.stopwatch.cancel();
  }

  acknowledged(index: number, now: Micros): void {
    const elapsed = this.stopwatch.stop(index, now);
    if (elapsed === undefined) return;
    this.samples[this.count++ % ackSamplesMax] = elapsed;
    this.latest = elapsed;
    this.estimate = elapsed;
    for (const sample of this.samples) this.estimate = Math.min(this.estimate, sample);
  }
}
