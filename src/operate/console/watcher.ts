import { EventEmitter, once } from "node:events";
import { Collector, type Sources } from "../inspect/collect/collector.ts";
import { overviewOf } from "../inspect/diagnose/overview.ts";
import type { Snapshot } from "../inspect/snapshot.ts";
import type { Live } from "../page/api.ts";
import { History } from "./history.ts";

/** The pauses between rounds while a page is open, and otherwise. */
const [watchedMs, idleMs] = [500, 10_000];

interface Round {
  readonly snapshot: Snapshot;
  readonly live: Live;
  readonly endedAt: number;
}

/** Polls the cluster for all open pages. */
export class ClusterWatcher {
  private readonly collector: Collector;
  private readonly history = new History();
  private readonly rounds = new EventEmitter().setMaxListeners(0);
  private readonly onError: (error: unknown) => void;
  private last: Round | undefined;
  /** Undefined during a round. */
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;
  /** No round has begun yet. */
  private isAsleep: boolean;

  constructor(sources: Sources, onError: (error: unknown) => void, waitsForVisitor = false) {
    this.collector = new Collector(sources);
    this.onError = onError;
    this.isAsleep = waitsForVisitor;
    if (!waitsForVisitor) void this.poll();
  }

  /** A recent round other than the given one. */
  async next(after: number, signal: AbortSignal): Promise<Round> {
    const { last } = this;
    const ageMs = performance.now() - (last?.endedAt ?? 0);
    if (last !== undefined && last.live.round !== after && ageMs < 2 * watchedMs) return last;
    if (this.isAsleep) this.schedule(0);
    else if (this.timer !== undefined) this.schedule(watchedMs - ageMs);
    this.isAsleep = false;
    return (await once(this.rounds, "round", { signal }))[0] as Round;
  }

  /** The latest snapshot. Unlike `next`, it does not wait for servers that are paused. */
  async snapshot(signal: AbortSignal): Promise<Snapshot> {
    return (this.last ?? (await this.next(0, signal))).snapshot;
  }

  private schedule(ms: number): void {
    clearTimeout(this.timer);
    if (!this.isClosed) this.timer = setTimeout(() => void this.poll(), Math.max(0, ms));
  }

  private async poll(): Promise<void> {
    this.timer = undefined;
    // Servers report their counters when the round begins.
    const [at, elapsedMs] = [Date.now(), performance.now()];
    try {
      const snapshot = await this.collector.collect();
      const overview = overviewOf(snapshot);
      this.history.add(snapshot, overview, at, elapsedMs);
      const live = { round: (this.last?.live.round ?? 0) + 1, ...overview, ...this.history.view };
      this.last = { snapshot, live, endedAt: performance.now() };
      this.rounds.emit("round", this.last);
    } catch (error) {
      this.onError(error);
    }
    this.schedule(idleMs);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    await this.collector.close();
  }
}
