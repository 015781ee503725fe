import type { Task } from "../../../core/base/task.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import type { Metadata } from "../../../core/io/metadata.ts";
import { PeriodicTask, type TaskPorts } from "../../../core/io/periodic-task.ts";
import type { Bookies } from "../../../core/ledger/client/bookies.ts";
import { bookieIds } from "../../../core/ledger/metadata/registration.ts";
import { DependencyProbes } from "../../runtime/lifecycle/dependency-probes.ts";

const pollInterval: Micros = 2 * second;
const probeTimeout: Micros = 5 * second;
/** A bookie without recent failures is probed only with every so many polls. */
const pollsPerProbe = 5;

export interface ProxyDependencies extends TaskPorts {
  /** Holds the streams. */
  readonly metadata: Metadata;
  /** Holds the bookies, under `root`. It may be the same session. */
  readonly ledgerMetadata: Metadata;
  readonly root: string;
  /** The connections that carry its records. */
  readonly links: Pick<Bookies, "sendRequest" | "isSuspect">;
}

/** Checks whether the services that a write proxy depends on can accept a record. */
export class ProxyReadiness {
  private readonly on: ProxyDependencies;
  private readonly ackQuorumSize: number;
  private polled: (() => void) | undefined;
  private polls = 0;
  private writable: number | undefined;
  private readonly task: PeriodicTask;
  private readonly probes = new DependencyProbes((bookie, done) =>
    this.on.links.sendRequest(bookie, { type: "bookie-info", requested: 0 }, probeTimeout, (response) =>
      done(response !== undefined && response.status !== "EUA"),
    ),
  );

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
    const writable = (yield* this.task.attempt(bookieIds(ledgerMetadata, root)))?.writable;
    this.writable = writable?.length;
    const isDue = ++this.polls % pollsPerProbe === 0;
    if (writable !== undefined)
      this.probes.check(writable, (bookie) => isDue || this.on.links.isSuspect(bookie));
    this.polled?.();
    this.polled = undefined;
  }

  /** The writable bookies that do not respond to this proxy, or refuse it. */
  get unreachable(): readonly string[] {
    return this.probes.unreachable;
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
    const { writable, ackQuorumSize, unreachable } = this;
    if (writable === undefined || writable - unreachable.length >= ackQuorumSize) return undefined;
    const lost = unreachable.length === 0 ? "" : `, of which ${unreachable.length} cannot be reached`;
    return `a record needs ${ackQuorumSize} bookies; writable: ${writable}${lost}`;
  }

  stop(): void {
    this.task.stop();
  }
}
