import { LinkedQueue } from "../base/linked-queue.ts";
import { forEachConcurrently, runSteps, type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import { deadLetterTopicOf, requests, responseCodes } from "../broker/protocol/codes.ts";
import type { RecordedError } from "../broker/protocol/failure.ts";
import type { RemotingCommand } from "../broker/protocol/remoting.ts";
import type { Timer } from "../io/clock.ts";
import { Acknowledger } from "./acknowledger.ts";
import { QueueFault, remarkOf } from "./fault.ts";
import { Fetcher, type Popped } from "./fetcher.ts";
import { jobOf, type StoredJob } from "./job-format.ts";
import { Lease, type LeaseTerms } from "./lease.ts";
import { type QueueContext, TopicLeaders } from "./topic-leaders.ts";

export interface WorkerSettings {
  readonly topic: string;
  readonly group: string;
  readonly concurrency: number;
  /** A job that fails at this attempt, or a later one, becomes a dead letter. */
  readonly attempts: number;
  readonly leaseMs: number;
  /** Where a new group begins; by default at the oldest job. */
  readonly from?: "start" | "end" | undefined;
}

/** How a handler has ended. A job that was `refused` becomes a dead letter at once. */
export type JobResult =
  | { readonly kind: "completed" }
  | { readonly kind: "failed" | "refused"; readonly backoffMs: number; readonly error?: RecordedError };

export interface WorkerEvents {
  /**
   * Calls the handler. If that blocks the event loop, the clock must show it afterwards.
   * @param done must be called once, in a later turn.
   */
  run(job: StoredJob, lease: Lease, done: (result: JobResult) => void): void;
  /** A problem that the worker waits out or works around. An outage is reported once. */
  warn(fault: QueueFault): void;
  /** The last event. @param fault why the worker could not continue. */
  ended(fault: QueueFault | undefined): void;
}

interface HeldJob {
  readonly job: StoredJob;
  readonly lease: Lease;
}

/**
 * A delivery counts as an attempt even if no handler finishes it, as when its worker crashes.
 * The broker allows this many beyond the last attempt, and so ends a job that crashes every worker.
 */
const spareDeliveries = 5;
/** Results that may await the broker's response, beyond one for each handler, before the worker takes no more jobs. */
const unsettledMax = 64;
/** A worker that is busy for this long withdraws its pops, so that idle workers get the next jobs. */
const busyWithdrawalDelay: Micros = 100 * millisecond;
/** A worker in which no handler has become free for this long hands back the jobs that wait for one. */
const handBackDelay: Micros = 500 * millisecond;
/** After handlers have blocked the event loop for this long, the next one waits for a later turn, so that renewals can run. */
const sliceTime: Micros = 10 * millisecond;
/** The time that an aborted handler has to end, before its job is redelivered. */
const abortGraceMs = 1_000;
/** How long an aborted worker waits for the brokers to take back its jobs. */
const abortTimeMax: Micros = second;
/** Longer than a failover. */
const outageWarningDelay: Micros = 3 * second;
/** How long a stopping worker whose handlers have ended waits for the brokers. */
export const stopTimeMax: Micros = 5 * second;

/** Takes the jobs of one topic for a consumer group, runs a bounded number at once, and reports their results. */
export class Worker {
  private readonly context: QueueContext;
  private readonly settings: WorkerSettings;
  private readonly events: WorkerEvents;
  private readonly leaders: TopicLeaders;
  private readonly terms: LeaseTerms;
  private readonly fetcher: Fetcher;
  private readonly acknowledger: Acknowledger;
  /** Jobs that wait for a later turn or, if several broker groups have delivered at once, for a free handler. */
  private readonly waiting = new LinkedQueue<HeldJob>();
  /** Jobs whose lease may be about to end. They return to `waiting` once a broker has renewed it. */
  private readonly unconfirmed = new Set<HeldJob>();
  /** Armed while jobs wait for a free handler. */
  private handBackTimer: Timer | undefined;
  /** Armed from the end of a slice until handlers may start again. */
  private sliceTimer: Timer | undefined;
  /**
   * Jobs that have had several deliveries without a result. One of them may crash its workers, so they run one at a time,
   * each with a longer lease. After a crash, the others then return without it.
   */
  private readonly suspects = new LinkedQueue<HeldJob>();
  private runningSuspect: Lease | undefined;
  /** At most `concurrency`. */
  private readonly running = new Set<Lease>();
  /** The results and returned jobs that no broker has confirmed yet. */
  private unsettled = 0;
  private state: "working" | "stopping" | "aborting" | "ended" = "working";
  private failure: QueueFault | undefined;
  private stopTimer: Timer | undefined;
  /** Set while the leaders have a problem. Each outage is reported once. */
  private outage: { readonly since: Micros; isReported: boolean } | undefined;
  private isAdvanceScheduled = false;

  /** @param newPopId is unique among the pops of all clients. */
  constructor(context: QueueContext, settings: WorkerSettings, newPopId: () => string, events: WorkerEvents) {
    const { topic, group, leaseMs, attempts } = settings;
    this.context = context;
    this.settings = settings;
    this.events = events;
    this.leaders = new TopicLeaders(context, topic, () => this.advance());
    const startAt = settings.from === "end" ? context.clock.monotonic() : undefined;
    this.terms = { clock: context.clock, leaders: this.leaders, topic, group, leaseMs, startAt };
    this.acknowledger = new Acknowledger(this.terms);
    this.fetcher = new Fetcher(this.terms, attempts + spareDeliveries, newPopId, {
      popped: (deliveries, sentAt) => this.receive(deliveries, sentAt),
      ready: () => this.scheduleAdvance(),
      refused: (fault) => {
        this.failure ??= fault;
        this.stop();
      },
    });
    this.scheduleAdvance();
  }

  /** Starts no more handlers, and ends once the jobs of those that run are settled. */
  stop(): void {
    if (this.state !== "working") return;
    this.state = "stopping";
    this.scheduleAdvance();
  }

  /** Waits for no handler. It ends the leases of their jobs, and lets the brokers redeliver those soon. */
  abort(why: string): void {
    if (this.isAborted) return;
    const { clock } = this.context;
    this.state = "aborting";
    for (const lease of this.running) {
      lease.lose(why);
      this.track(lease.settle(requests.changeInvisibleTime, { invisibleTime: String(abortGraceMs) }));
    }
    this.running.clear();
    this.stopTimer?.cancel();
    this.stopTimer = clock.at(clock.monotonic() + abortTimeMax, () => this.end());
    this.continueStop();
  }

  private get isAborted(): boolean {
    return this.state === "aborting" || this.state === "ended";
  }

  private end(): void {
    this.state = "ended";
    this.sliceTimer?.cancel();
    this.stopTimer?.cancel();
    this.leaders.close();
    this.events.ended(this.failure);
  }

  private receive(deliveries: readonly Popped[], sentAt: Micros): void {
    if (this.state === "ended") return;
    for (const { brokerGroup, receipt, message, failure } of deliveries) {
      const lease = new Lease(this.terms, brokerGroup, receipt, sentAt);
      const isSuspect = lease.attempt > this.settings.attempts + 1;
      (isSuspect ? this.suspects : this.waiting).push({ job: jobOf(message, failure), lease });
    }
    if (this.state === "working") this.startHandlers();
    else this.handBack();
    this.scheduleAdvance();
  }

  /** Returns the jobs that no handler has started. */
  private handBack(): void {
    this.cancelHandBack();
    const queued = [this.waiting, this.suspects].flatMap((jobs) => jobs.take(() => true));
    for (const { lease } of [...queued, ...this.unconfirmed]) {
      this.fetcher.owe(lease.brokerGroup);
      this.track(lease.handBack());
    }
    this.unconfirmed.clear();
  }

  private cancelHandBack(): void {
    this.handBackTimer?.cancel();
    this.handBackTimer = undefined;
  }

  private track(settlement: Task<unknown>): void {
    this.unsettled += 1;
    runSteps(settlement, () => {
      this.unsettled -= 1;
      this.scheduleAdvance();
    });
  }

  /** The handlers that end in one turn share a pop. */
  private scheduleAdvance(): void {
    if (this.isAdvanceScheduled) return;
    this.isAdvanceScheduled = true;
    this.context.clock.soon(() => {
      this.isAdvanceScheduled = false;
      this.advance();
    });
  }

  private advance(): void {
    if (this.state === "ended") return;
    this.startHandlers();
    if (this.state !== "working") return this.continueStop();
    const { concurrency } = this.settings;
    const free =
      concurrency - this.running.size - this.waiting.size - this.suspects.size - this.unconfirmed.size;
    if (free <= 0) this.fetcher.withdraw(busyWithdrawalDelay);
    else if (this.unsettled < concurrency + unsettledMax) this.fetcher.fetch(free);
    this.reportOutage();
  }

  private continueStop(): void {
    const { clock } = this.context;
    const end = (): void => this.end();
    this.fetcher.withdraw(0);
    this.handBack();
    if (this.running.size > 0) {
      this.stopTimer?.cancel();
      this.stopTimer = undefined;
    } else if (this.fetcher.isIdle && this.unsettled === 0) end();
    else this.stopTimer ??= clock.at(clock.monotonic() + stopTimeMax, end);
  }

  private reportOutage(): void {
    const { problem } = this.leaders;
    const now = this.context.clock.monotonic();
    this.outage = problem === undefined ? undefined : (this.outage ?? { since: now, isReported: false });
    if (this.outage?.isReported !== false || now - this.outage.since < outageWarningDelay) return;
    this.outage.isReported = true;
    this.events.warn(
      new QueueFault("unavailable", `the worker of ${this.settings.topic} is waiting: ${problem}`),
    );
  }

  private startHandlers(): void {
    const { clock } = this.context;
    const startedAt = clock.monotonic();
    while (this.running.size < this.settings.concurrency) {
      if (this.state !== "working" || this.sliceTimer !== undefined) return;
      this.cancelHandBack();
      const suspect = this.runningSuspect === undefined ? this.suspects.shift() : undefined;
      const held = suspect ?? this.waiting.shift();
      if (held === undefined) return;
      if (suspect !== undefined) this.runSuspect(suspect);
      else if (held.lease.start()) this.run(held);
      else this.confirm(held);
      const duration = clock.monotonic() - startedAt;
      if (duration >= sliceTime) this.endSlice(duration);
    }
    if (this.waiting.size + this.suspects.size > 0)
      this.handBackTimer ??= clock.at(clock.monotonic() + handBackDelay, () => {
        this.handBackTimer = undefined;
        if (this.running.size === this.settings.concurrency) this.handBack();
      });
  }

  /** A renewal may take several turns, so the next handler waits for those that are due, at most for as long as the slice took. */
  private endSlice(duration: Micros): void {
    const { clock } = this.context;
    const held = [...this.running, ...[...this.waiting, ...this.suspects].map(({ lease }) => lease)];
    const due = held.filter(({ needsRenewal }) => needsRenewal);
    const resume = (): void => {
      if (this.sliceTimer !== timer) return;
      timer.cancel();
      this.sliceTimer = undefined;
      this.scheduleAdvance();
    };
    const timer = clock.at(clock.monotonic() + duration, resume);
    this.sliceTimer = timer;
    const renewals = forEachConcurrently(due, Math.max(1, due.length), (lease) => lease.confirm());
    runSteps(renewals, () => clock.soon(resume));
  }

  private confirm(held: HeldJob): void {
    this.unconfirmed.add(held);
    runSteps(held.lease.confirm(), () => {
      if (!this.unconfirmed.delete(held)) return;
      if (held.lease.loss === undefined) this.waiting.push(held);
      else this.skip(held);
      this.scheduleAdvance();
    });
  }

  private runSuspect(held: HeldJob): void {
    const { lease } = held;
    this.running.add(lease);
    this.runningSuspect = lease;
    runSteps(lease.lengthen(), () => {
      if (lease.start()) return this.run(held);
      this.skip(held);
      this.freeHandler(lease);
    });
  }

  private skip({ job, lease }: HeldJob): void {
    this.warn(job, `it was not started, because ${lease.loss?.message}`);
  }

  private run(held: HeldJob): void {
    this.running.add(held.lease);
    this.events.run(held.job, held.lease, (result) => {
      if (this.isAborted) return;
      this.track(this.settle(held, result));
      this.freeHandler(held.lease);
    });
  }

  private freeHandler(lease: Lease): void {
    this.running.delete(lease);
    if (this.runningSuspect === lease) this.runningSuspect = undefined;
    this.scheduleAdvance();
  }

  private *settle(held: HeldJob, result: JobResult): Task<void> {
    const { job, lease } = held;
    const { topic, group, attempts } = this.settings;
    // The broker may not have redelivered an expired job yet, so its result is still worth reporting.
    const wasLost = lease.loss !== undefined;
    lease.check();
    if (lease.loss !== undefined) this.warn(job, `it may run again, because ${lease.loss.message}`);
    if (result.kind === "completed") return this.report(held, yield* this.acknowledge(lease));
    // The handler has probably failed because of its signal, which is no fault of the job.
    if (wasLost) return;
    const report = result.error === undefined ? {} : { error: JSON.stringify(result.error) };
    const isLast = result.kind === "refused" || lease.attempt >= attempts;
    // The copy of a group's own dead letter would be delivered again, and copied in turn.
    if (isLast && topic !== deadLetterTopicOf(group)) {
      const response = yield* lease.settle(requests.sendMessageBack, report);
      if (response === undefined || isFinal(response.code)) return this.report(held, response);
      this.warn(job, `it cannot become a dead letter, and is retried: ${remarkOf(response)}`);
    }
    const retry = { invisibleTime: String(result.backoffMs), retry: "true", ...report };
    this.report(held, yield* lease.settle(requests.changeInvisibleTime, retry));
  }

  private acknowledge(lease: Lease): Task<RemotingCommand | undefined> {
    return wait((done) => this.acknowledger.add(lease, (response) => done(undefined, response)));
  }

  private report({ job, lease }: HeldJob, response: RemotingCommand | undefined): void {
    if (response?.code === responseCodes.success) return;
    if (response?.code === responseCodes.staleReceipt) {
      // The loss of a lease has been reported already.
      if (!lease.mayBeSettled && lease.loss === undefined)
        this.warn(
          job,
          "its result was not recorded, because the broker has redelivered it, or its group was reset",
        );
      return;
    }
    const why =
      response === undefined ? (this.leaders.problem ?? "no broker has responded") : remarkOf(response);
    this.warn(job, `its result was not recorded, so it will be delivered again: ${why}`);
  }

  private warn({ id, topic }: StoredJob, text: string): void {
    if (!this.isAborted) this.events.warn(new QueueFault("unavailable", `job ${id} of ${topic}: ${text}`));
  }
}

/** After these responses, no request can use the receipt. */
const isFinal = (code: number): boolean =>
  code === responseCodes.success || code === responseCodes.staleReceipt;
