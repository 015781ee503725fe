import type { NodeId } from "../base/brand.ts";
import { runSteps, type Task } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import { type Drainable, waitWhile } from "../io/drain.ts";
import { pause } from "../io/pause.ts";
import type { Broker } from "./broker.ts";
import { holdTimeMax } from "./forward/request-queue.ts";
import type { BrokerGroup } from "./raft-log.ts";

export interface BrokerDrainOptions {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly broker: Broker;
  group(): BrokerGroup | undefined;
  /** The term of the last entry that the broker's state has applied. */
  appliedTerm(): number;
  register(): void;
}

const transferTimeMax: Micros = 4 * second;
/** The head start of the successor's registration. */
const registrationLead: Micros = 100 * millisecond;
/** Longer than an election. After that, the rest of the group has probably stopped too. */
const leaderlessMax: Micros = second;

/** A broker's planned stop. */
export class BrokerDrain implements Drainable {
  /**
   * Set until the successor has replaced this leader at the name servers. A route without a leader would fail every
   * send, whereas this broker can forward them.
   */
  keepsRoute = false;
  private readonly options: BrokerDrainOptions;
  private leaderSeenAt: Micros = Number.NEGATIVE_INFINITY;

  constructor(options: BrokerDrainOptions) {
    this.options = options;
  }

  handOver(done: () => void): void {
    const group = this.options.group();
    if (group === undefined) done();
    else runSteps(this.resign(group), done);
  }

  private *resign(group: BrokerGroup): Task<void> {
    const { self, clock, broker, appliedTerm, register } = this.options;
    const { term } = group;
    this.keepsRoute = broker.isLeaderReady;
    // The first choice may be stopping too.
    for (let attempt = 0; attempt < 2 && group.leader === self; attempt++) yield* this.transfer(group);
    if (group.leader !== self) {
      // It still votes and stores entries, but leadership must not come back.
      group.setReadOnly(true, () => undefined);
      this.leaderSeenAt = clock.monotonic();
      if (!this.keepsRoute) return;
      // The successor registers when it applies its first entry, which it does before any follower.
      yield* waitWhile(clock, holdTimeMax, () => appliedTerm() <= term && this.canForward());
      yield* pause(clock, registrationLead);
    }
    this.keepsRoute = false;
    register();
  }

  private *transfer(group: BrokerGroup): Task<void> {
    const { clock, broker } = this.options;
    broker.isHandingOver = true;
    // A transfer would make the outcome of the writes in flight unknown. New requests are held meanwhile.
    yield* waitWhile(clock, holdTimeMax, () => broker.isWriting);
    let isPending = true;
    group.handOver(() => {
      isPending = false;
    });
    // Raft limits a transfer by the delays that it measures. An operator's may be in progress instead of ours.
    yield* waitWhile(clock, transferTimeMax, () => isPending || group.isTransferring);
    broker.isHandingOver = false;
  }

  private canForward(): boolean {
    const { self, clock, group } = this.options;
    const leader = group()?.leader ?? "";
    if (leader !== "" && leader !== self) this.leaderSeenAt = clock.monotonic();
    return clock.monotonic() < this.leaderSeenAt + leaderlessMax;
  }

  isNeeded(): boolean {
    return this.canForward() && this.options.broker.producers.expectsMore;
  }

  stopAccepting(): void {
    this.options.broker.stopAccepting();
  }

  isBusy(): boolean {
    const { broker } = this.options;
    return broker.forwarder.isBusy || broker.isWriting;
  }
}
