import { runTask } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { second } from "../../core/base/units.ts";
import type { Clock, Timer } from "../../core/io/clock.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import { bookieIds } from "../../core/ledger/metadata/registration.ts";

const pollInterval: Micros = 2 * second;

export interface ProxyDependencies {
  readonly clock: Clock;
  /** Holds the streams. */
  readonly metadata: Metadata;
  /** Holds the bookies, under `root`. It may be the same session. */
  readonly ledgerMetadata: Metadata;
  readonly root: string;
}

/** Checks whether the services that a write proxy depends on can accept a record. */
export class ProxyReadiness {
  private readonly on: ProxyDependencies;
  private readonly ackQuorumSize: number;
  private writable: number | undefined;
  private timer: Timer | undefined;
  private isStopped = false;

  constructor(on: ProxyDependencies, ackQuorumSize: number) {
    this.on = on;
    this.ackQuorumSize = ackQuorumSize;
  }

  /** @param polled is called after the first poll. */
  start(polled: () => void = () => undefined): void {
    const { clock, ledgerMetadata, root } = this.on;
    runTask(bookieIds(ledgerMetadata, root), (_, found) => {
      this.writable = found?.writable.length;
      if (!this.isStopped) this.timer = clock.at(clock.monotonic() + pollInterval, () => this.start());
      polled();
    });
  }

  get notReady(): readonly string[] {
    const { clock, metadata, ledgerMetadata } = this.on;
    const { writable, bookieShortage } = this;
    if (clock.monotonic() >= Math.min(metadata.leaseUntil(), ledgerMetadata.leaseUntil()))
      return ["no metadata server responds"];
    if (writable === undefined) return ["the list of bookies cannot be read"];
    return bookieShortage === undefined ? [] : [bookieShortage];
  }

  /** Set while too few bookies are writable. */
  get bookieShortage(): string | undefined {
    const { writable, ackQuorumSize } = this;
    if (writable === undefined || writable >= ackQuorumSize) return undefined;
    return `a record needs ${ackQuorumSize} bookies; writable: ${writable}`;
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }
}
