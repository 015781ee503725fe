import { type ELDHistogram, monitorEventLoopDelay } from "node:perf_hooks";

/** The sampling interval. Node.js measures the time between two samples, so this much of it is not delay. */
const resolutionMs = 20;
const windowMs = 60_000;

type Measured = Pick<ELDHistogram, "enable" | "disable" | "reset" | "percentile" | "max">;

/**
 * Event loop delay over the last one to two minutes. Reading does not reset it, so every scraper that polls
 * once a minute sees a stall.
 */
export class LoopDelay {
  /**
   * Two histograms, reset alternately. The older one covers at least a full window, unless the process is
   * younger than that.
   */
  private older: Measured;
  private newer: Measured;
  private readonly timer: NodeJS.Timeout;

  constructor(make: () => Measured = () => monitorEventLoopDelay({ resolution: resolutionMs })) {
    this.older = make();
    this.newer = make();
    this.older.enable();
    this.newer.enable();
    this.timer = setInterval(() => this.rotate(), windowMs);
    this.timer.unref();
  }

  /** Begins the next window. */
  rotate(): void {
    this.older.reset();
    [this.older, this.newer] = [this.newer, this.older];
  }

  get p99Seconds(): number {
    return delay(this.older.percentile(99));
  }

  get maxSeconds(): number {
    return delay(this.older.max);
  }

  close(): void {
    clearInterval(this.timer);
    this.older.disable();
    this.newer.disable();
  }
}

function delay(nanoseconds: number): number {
  return Math.max(0, nanoseconds / 1e9 - resolutionMs / 1e3);
}
