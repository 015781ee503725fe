import { runSteps, type Task, wait } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import { invisibleMsMax } from "../broker/protocol/request-rules.ts";
import type { Clock, Timer } from "../io/clock.ts";
import { QueueFault, remarkOf } from "./fault.ts";
import type { TopicLeaders } from "./topic-leaders.ts";

/** What the leases of one worker share. */
export interface LeaseTerms {
  readonly clock: Clock;
  readonly leaders: TopicLeaders;
  readonly topic: string;
  readonly group: string;
  readonly leaseMs: number;
}

/** A lease is renewed this many times in its duration, so that it outlasts a failover. */
const renewalsPerLease = 3;

/** A worker's claim on one delivery of a job. It renews itself until it is settled or lost. */
export class Lease {
  readonly brokerGroup: string;
  readonly receipt: string;
  /** Starts at 1. */
  readonly attempt: number;
  /** Set once another worker may receive the job. */
  loss: QueueFault | undefined;
  onLost: (reason: QueueFault) => void = () => undefined;
  private readonly terms: LeaseTerms;
  /** What each renewal asks the broker for. At least `leaseMs`. */
  private invisibleMs: number;
  private expiresAt: Micros = 0;
  /** The next renewal or, during one, the expiry. Not armed once the lease has ended. */
  private timer: Timer | undefined;
  /** Set during a renewal. It holds the task that waits for its end, if any. */
  private renewal: { ended?: () => void } | undefined;
  private hasEnded = false;

  constructor(terms: LeaseTerms, brokerGroup: string, receipt: string) {
    this.terms = terms;
    this.brokerGroup = brokerGroup;
    this.receipt = receipt;
    this.invisibleMs = terms.leaseMs;
    this.attempt = Number(receipt.split(":")[2]);
    this.grantedAt(terms.clock.monotonic());
  }

  /** Unlike `loss`, this does not wait for a timer, which cannot fire while the event loop is blocked. */
  get hasExpired(): boolean {
    return this.loss !== undefined || this.terms.clock.monotonic() >= this.expiresAt;
  }

  /** If the worker dies from now on, this job is redelivered later than its others. */
  *lengthen(): Task<void> {
    this.invisibleMs = Math.min(2 * this.terms.leaseMs, invisibleMsMax);
    const fields = { invisibleTime: String(this.invisibleMs) };
    const response = yield* this.call(requests.changeInvisibleTime, fields, () => this.hasEnded);
    if (response?.code !== responseCodes.success) this.lose("it could not be extended");
  }

  private grantedAt(start: Micros): void {
    const { clock, leaseMs } = this.terms;
    this.expiresAt = start + leaseMs * millisecond;
    this.timer?.cancel();
    this.timer = clock.at(start + Math.floor((leaseMs * millisecond) / renewalsPerLease), () =>
      runSteps(this.renew()),
    );
  }

  private *renew(): Task<void> {
    const { clock, leaders, leaseMs } = this.terms;
    this.timer = clock.at(this.expiresAt, () =>
      this.lose(
        `it was not renewed for ${leaseMs} ms: ${leaders.problem ?? "the process was blocked or slow"}`,
      ),
    );
    const renewal: Lease["renewal"] = {};
    this.renewal = renewal;
    // The broker's new deadline counts from a time after that of the attempt.
    let attemptedAt = clock.monotonic();
    const isOver = (): boolean => {
      attemptedAt = clock.monotonic();
      return this.hasEnded;
    };
    const response = yield* this.call(
      requests.changeInvisibleTime,
      { invisibleTime: String(this.invisibleMs) },
      isOver,
    );
    this.renewal = undefined;
    if (this.hasEnded || response === undefined) return renewal.ended?.();
    if (response.code === responseCodes.success) this.grantedAt(attemptedAt);
    else this.lose(remarkOf(response));
  }

  private call(code: number, more: Fields, isOver: () => boolean): Task<RemotingCommand | undefined> {
    const { leaders, topic, group } = this.terms;
    const fields = { consumerGroup: group, topic, extraInfo: this.receipt, ...more };
    return leaders.call(this.brokerGroup, { code, fields }, isOver);
  }

  /** Stops the renewals, and notifies the holder. */
  lose(why: string): void {
    if (this.hasEnded) return;
    this.end();
    this.loss = new QueueFault("lease-lost", `the lease on the job has ended: ${why}`);
    this.onLost(this.loss);
  }

  /** Stops the renewals. Unless the job is settled, it is redelivered when the lease expires. */
  end(): void {
    this.hasEnded = true;
    this.timer?.cancel();
  }

  /**
   * Ends the lease with a request about its receipt, which is repeated for up to the duration of a lease. That is worth
   * trying even after an expiry, because the job may not have been redelivered yet.
   * @returns undefined if no broker has responded.
   */
  *settle(code: number, fields: Fields = {}): Task<RemotingCommand | undefined> {
    const { clock, leaseMs } = this.terms;
    const { renewal } = this;
    this.end();
    // A renewal that arrived later would replace the time of the retry.
    if (renewal !== undefined && code === requests.changeInvisibleTime)
      yield* wait<void>((done) => {
        renewal.ended = () => done(undefined, undefined);
      });
    const deadline = clock.monotonic() + leaseMs * millisecond;
    return yield* this.call(code, fields, () => clock.monotonic() >= deadline);
  }
}
