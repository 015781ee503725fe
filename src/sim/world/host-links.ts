import { type Micros, second } from "../../core/base/units.ts";
import { type HeapHandle, noHandle } from "./event-heap.ts";
import type { Link } from "./link.ts";
import type { SimProcess } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";
import type { WorldSettings } from "./settings.ts";

/** One direction of a connection. */
export interface Flow {
  readonly link: Link;
  /** Whether its queued frames are discarded. */
  readonly isBroken: boolean;
}

/** Finite, because a limit may be lifted while frames are queued. */
const unlimited = Number.MAX_SAFE_INTEGER;

interface Transfer {
  remainingBytes: number;
  readonly done: () => void;
}

interface Backlog {
  /** Never empty. Only the first one advances. */
  readonly transfers: Transfer[];
  bytesPerMicro: number;
}

/**
 * The links of all hosts, each with `network.hostBytesPerSecond` in either direction, or for a client
 * `client.bytesPerSecond`. The connections that have data
 * share a link equally, so a heartbeat never waits behind another connection's backlog. A frame passes the links of
 * both hosts at the same time, at the smaller of its two shares.
 */
export class HostLinks {
  private readonly scheduler: Scheduler;
  private readonly settings: WorldSettings;
  private readonly backlogs = new Map<Flow, Backlog>();
  /** When `remainingBytes` was last brought up to date. */
  private advancedAt: Micros = 0;
  private nextCompletion: HeapHandle = noHandle;

  constructor(scheduler: Scheduler, settings: WorldSettings) {
    this.scheduler = scheduler;
    this.settings = settings;
  }

  /** Whether one of the two hosts has a limit. */
  limits({ from, to }: Link): boolean {
    return Math.min(this.bandwidthOf(from), this.bandwidthOf(to)) < unlimited;
  }

  private bandwidthOf({ conditions }: SimProcess): number {
    const { settings } = this;
    return (
      (conditions && settings["client.bytesPerSecond"]) || settings["network.hostBytesPerSecond"] || unlimited
    );
  }

  /** Whether earlier frames of the flow are still queued. */
  isQueued(flow: Flow): boolean {
    return this.backlogs.size > 0 && this.backlogs.has(flow);
  }

  /** Calls `done` in a later turn, when the bytes and all earlier ones of the flow have passed. */
  add(flow: Flow, bytes: number, done: () => void): void {
    const transfer = { remainingBytes: bytes, done };
    const backlog = this.backlogs.get(flow);
    if (backlog !== undefined) return void backlog.transfers.push(transfer);
    this.advance();
    this.backlogs.set(flow, { transfers: [transfer], bytesPerMicro: 0 });
    this.share();
  }

  private advance(): void {
    const elapsed = this.scheduler.now - this.advancedAt;
    this.advancedAt = this.scheduler.now;
    for (const { transfers, bytesPerMicro } of this.backlogs.values())
      (transfers[0] as Transfer).remainingBytes -= elapsed * bytesPerMicro;
  }

  private complete(): void {
    this.advance();
    const completed: Transfer[] = [];
    for (const [flow, { transfers }] of this.backlogs) {
      // Less than a byte is a rounding error.
      if (!flow.isBroken && (transfers[0] as Transfer).remainingBytes < 1)
        completed.push(transfers.shift() as Transfer);
      if (flow.isBroken || transfers.length === 0) this.backlogs.delete(flow);
    }
    this.share();
    for (const { done } of completed) done();
  }

  private share(): void {
    const { scheduler, backlogs } = this;
    const outbound: number[] = [];
    const inbound: number[] = [];
    for (const { link } of backlogs.keys()) {
      outbound[link.from.index] = (outbound[link.from.index] ?? 0) + 1;
      inbound[link.to.index] = (inbound[link.to.index] ?? 0) + 1;
    }
    let wait = Number.POSITIVE_INFINITY;
    for (const [{ link }, backlog] of backlogs) {
      backlog.bytesPerMicro = Math.min(
        this.bandwidthOf(link.from) / second / (outbound[link.from.index] ?? 1),
        this.bandwidthOf(link.to) / second / (inbound[link.to.index] ?? 1),
      );
      wait = Math.min(wait, (backlog.transfers[0] as Transfer).remainingBytes / backlog.bytesPerMicro);
    }
    scheduler.cancel(this.nextCompletion);
    this.nextCompletion =
      backlogs.size === 0
        ? noHandle
        : scheduler.call(scheduler.now + Math.max(0, Math.ceil(wait)), () => this.complete());
  }
}
