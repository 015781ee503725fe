import type { Task } from "../../core/base/task.ts";
import type { Micros } from "../../core/base/units.ts";
import { second } from "../../core/base/units.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import type { TaskPorts } from "../../core/io/periodic-task.ts";
import { PeriodicTask } from "../../core/io/periodic-task.ts";
import { bookieIds } from "../../core/ledger/metadata/registration.ts";

const pollInterval: Micros = 2 * second;

export interface ProxyDependencies extends TaskPorts {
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
  private polled: (() => void) | undefined;
  private writable: number | undefined;
  private readonly task: PeriodicTask;

  constructor(on: ProxyDependencies, ackQuorumSize: number) {
    this.on = on;
    this.ackQuorumSize = ackQuorumSize;
    this.task = new PeriodicTask(on, {
      name: "bookie-discovery",
      round: () => this.poll(),
      next: () => pollInterval,
    });
  }

  /** @param polled is called after the first poll. */
  start(polled?: () => void): void {
    this.polled = polled;
    this.task.run();
  }

  private *poll(): Task<void> {
    const { ledgerMetadata, root } = this.on;
    this.writable = (yield* this.task.attempt(bookieIds(ledgerMetadata, root)))?.writable.length;
    this.polled?.();
    this.polled = undefined;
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
    this.task.stop();
  }
}
