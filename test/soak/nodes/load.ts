import { setTimeout as pause } from "node:timers/promises";

export interface Pace {
  /** Concurrent writes; with `perSecond`, their limit. */
  readonly lanes?: number;
  /** Between two writes of a lane. */
  readonly pauseMs?: number | (() => number);
  /** Issue writes at this rate, without waiting for earlier ones. */
  readonly perSecond?: number;
}

/** Write delays since the last sample. */
export interface Stalls {
  /** The longest time without an acknowledgement while writes were due. */
  readonly gapMs: number;
  /** The longest time that one write took. */
  readonly appendMs: number;
}

/** With `perSecond`, writes are issued in bursts at this interval. */
const tickMs = 4;
/** A client that fails at once must not starve the event loop. */
const failedPauseMsMin = 10;

/** Writes continuously, and measures the outcomes. A subclass knows what is written and how to verify it. */
export class Load {
  acknowledged = 0;
  /** A write that fails may or may not be stored. */
  readonly errors: { readonly at: number; readonly code: string; readonly message: string }[] = [];
  /** When the latest acknowledged write was sent. */
  servedFrom = 0;
  protected isStopped = false;
  private running: Promise<unknown> | undefined;
  private inFlight = 0;
  private quietSince = performance.now();
  private longest = { gapMs: 0, appendMs: 0 };

  protected start(
    write: (lane: number) => Promise<unknown>,
    { lanes = 1, pauseMs = 0, perSecond }: Pace,
  ): void {
    const runLane = async (lane: number): Promise<void> => {
      while (!this.isStopped) {
        const msMin = (await this.attempt(() => write(lane))) ? 0 : failedPauseMsMin;
        const ms = Math.max(msMin, typeof pauseMs === "number" ? pauseMs : pauseMs());
        if (ms > 0) await pause(ms);
      }
    };
    this.running =
      perSecond === undefined
        ? Promise.all(Array.from({ length: lanes }, (_, lane) => runLane(lane)))
        : this.runAtRate(() => write(0), perSecond, lanes);
  }

  private async runAtRate(
    write: () => Promise<unknown>,
    perSecond: number,
    inFlightMax: number,
  ): Promise<void> {
    for (let at = performance.now(), due = 0; !this.isStopped; await pause(tickMs)) {
      const since = at;
      at = performance.now();
      if (this.inFlight === 0) this.quietSince = at;
      // After a stall, catch up by at most one second. A larger burst would change the load.
      due = Math.min(due + ((at - since) * perSecond) / 1_000, perSecond);
      for (; due >= 1 && this.inFlight < inFlightMax; due--) void this.attempt(write);
    }
    while (this.inFlight > 0) await pause(tickMs);
  }

  /** Records the outcome of one write. @returns whether it was acknowledged. */
  protected async attempt(write: () => Promise<unknown>): Promise<boolean> {
    const sentAt = performance.now();
    this.inFlight += 1;
    try {
      await write();
      const now = performance.now();
      this.acknowledged += 1;
      this.servedFrom = Math.max(this.servedFrom, sentAt);
      this.longest.gapMs = Math.max(this.longest.gapMs, now - this.quietSince);
      this.longest.appendMs = Math.max(this.longest.appendMs, now - sentAt);
      this.quietSince = now;
      return true;
    } catch (error) {
      const { name, code = name, message } = error as NodeJS.ErrnoException;
      this.errors.push({ at: performance.now(), code, message });
      return false;
    } finally {
      this.inFlight -= 1;
    }
  }

  /** The number of failed writes, by error code. */
  get faults(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const { code } of this.errors) counts.set(code, (counts.get(code) ?? 0) + 1);
    return counts;
  }

  /** Takes a sample, and begins the next. */
  stalls(): Stalls {
    const { gapMs, appendMs } = this.longest;
    const waitingMs = this.inFlight > 0 ? performance.now() - this.quietSince : 0;
    this.longest = { gapMs: 0, appendMs: 0 };
    return { gapMs: Math.round(Math.max(gapMs, waitingMs)), appendMs: Math.round(appendMs) };
  }

  /** Stops writing, and waits for the writes in flight. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.running;
  }
}
