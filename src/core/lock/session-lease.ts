import type { Task } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import { readCurrent } from "../io/current-metadata.ts";
import { isMetadataFault, type MetadataFault } from "../io/metadata.ts";
import { PeriodicTask } from "../io/periodic-task.ts";
import type { LockPorts } from "./lock-ports.ts";

/** The part of the session timeout that is left for late timers, clock drift, and a holder that is stopping. */
const margin = 0.1;

export interface LeaseEvents {
  /** Whether the lease is still needed. */
  isWanted(): boolean;
  renewed(): void;
  lapsed(): void;
  /** The servers do not let this client renew it. */
  refused(fault: MetadataFault): void;
}

/**
 * The time for which the session cannot expire. `Metadata.leaseUntil` is not enough, because a follower of Apache
 * ZooKeeper answers pings and reads while it is cut off from its leader. So a renewal is a request through the leader.
 *
 * Apache's leader does not count even that as a heartbeat. It collects heartbeats from its followers every half tick,
 * which is at most a quarter of a session timeout. Renewals are at least that far apart, so the response to one proves
 * that the leader knows of the one before:
 *
 *     renewal 1 sent      renewal 2 sent, and answered          lapse      earliest expiry
 *     |---- timeout/4 ----|-------------------------------------|- margin -|
 *     |------------------------------ timeout -----------------------------|
 */
export class SessionLease {
  private readonly ports: LockPorts;
  private readonly events: LeaseEvents;
  private readonly renewals: PeriodicTask;
  /** Whether a renewal is in flight or scheduled. */
  private isRenewing = false;
  /** When the last answered renewal was sent; undefined after a pause of the renewals, and in a new session. */
  private lastSentAt: Micros | undefined;
  private validUntil: Micros = Number.NEGATIVE_INFINITY;
  /** Fires at `validUntil`. */
  private timer: Timer | undefined;

  constructor(ports: LockPorts, events: LeaseEvents) {
    this.ports = ports;
    this.events = events;
    this.renewals = new PeriodicTask(ports, {
      name: "lock-lease",
      round: () => this.renew(),
      next: ({ fault }) => (this.isRenewing ? Math.ceil(this.interval / (fault ? 8 : 1)) : undefined),
    });
  }

  get isValid(): boolean {
    return this.ports.clock.monotonic() < this.validUntil;
  }

  /** Whether a lock may be granted. A lease that would lapse before its next renewal is not enough. */
  get isFresh(): boolean {
    return this.ports.clock.monotonic() + this.interval < this.validUntil;
  }

  private get interval(): Micros {
    return Math.ceil(this.ports.metadata.sessionTimeout / 4);
  }

  /** Renews the lease from now on, until it is no longer wanted. */
  keep(): void {
    if (this.isRenewing) return;
    this.isRenewing = true;
    this.renewals.run();
  }

  private *renew(): Task<void> {
    const { clock, metadata } = this.ports;
    if (!this.events.isWanted()) {
      this.isRenewing = false;
      this.lastSentAt = undefined;
      return;
    }
    const sentAt = clock.monotonic();
    try {
      // The sync is the renewal. A read would need a permission.
      yield* readCurrent(metadata, function* () {});
    } catch (fault) {
      if (isMetadataFault(fault, "not-authorised")) this.events.refused(fault as MetadataFault);
      throw fault;
    }
    if (this.renewals.isStopped) return;
    const { sessionTimeout } = metadata;
    // Before the first renewal there are only pings, six per timeout. The leader has collected one within the last third.
    const knownAt = this.lastSentAt ?? sentAt - sessionTimeout / 3;
    this.lastSentAt = sentAt;
    this.validUntil = Math.floor(knownAt + sessionTimeout * (1 - margin));
    this.timer?.cancel();
    this.timer = clock.at(Math.max(this.validUntil, clock.monotonic()), () => this.events.lapsed());
    this.events.renewed();
  }

  sessionExpired(): void {
    this.lastSentAt = undefined;
    this.validUntil = Number.NEGATIVE_INFINITY;
    this.timer?.cancel();
  }

  close(): void {
    this.renewals.stop();
    this.timer?.cancel();
  }
}
