import { LinkedQueue } from "../base/linked-queue.ts";
import { runSteps, type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import { deadLetterTopicOf, requests, responseCodes } from "../broker/protocol/codes.ts";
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
}

/** How a handler has ended. A job that was `refused` becomes a dead letter at once. */
export type JobResult =
  { readonly kind: "completed" } | { readonly kind: "failed" | "refused"; readonly backoffMs: number };

export interface WorkerEvents {
  /** Starts the handler. @param done must be called once, in a later turn. */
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
 * A delivery counts as an attempt even if no handler finishes it, as when its response is lost or its worker crashes.
 * The broker allows this many beyond the last attempt, and so ends a job that crashes every worker.
 */
const spareDeliveries = 5;
/** Results that may await the broker's response, beyond one for each handler, before the worker takes no more jobs. */
const unsettledMax = 64;
/** A worker that is busy for this long withdraws its pops, so that idle workers get the next jobs. */
const busyWithdrawalDelay: Micros = 100 * millisecond;
/** Longer than a failover. */
const outageWarningDelay: Micros = 3 * second;
/** How long a stopping worker whose handlers have ended waits for the brokers. */
const stopTimeMax: Micros = 5 * second;

/** Takes the jobs of one topic for a consumer group, runs a bounded number at once, and reports their results. */
export class Worker {
  private readonly context: QueueContext;
  private readonly settings: WorkerSettings;
  private readonly events: WorkerEvents;
  private readonly leaders: TopicLeaders;
  private readonly terms: LeaseTerms;
  private readonly fetcher: Fetcher;
  private readonly acknowledger: Acknowledger;
  /** Jobs for which no handler is free. There are some only if several broker groups have delivered at once. */
  private readonly waiting = new LinkedQueue<HeldJob>();
  /**
   * Jobs that have had several deliveries without a result. One of them may crash its workers, so they run one at a time,
   * each with a longer lease. After a crash, the others then return without it.
   */
  private readonly suspects = new LinkedQueue<HeldJob>();
  private runningSuspect: Lease | undefined;
  /** At most `concurrency`. */
  private readonly running = new Set<Lease>();
  /** The results that no broker has confirmed yet. */
  private unsettled = 0;
  private state: "working" | "stopping" | "ended" = "working";
  private failure: QueueFault | undefined;
  private stopTimer: Timer | undefined;
  /** Set while the leaders have a problem. Each outage is reported once. */
  private outage: { readonly since: Micros; isReported: boolean } | undefined;
  private isAdvanceScheduled = false;

  /** @param newPopId is unique among the pops of the client. */
  constructor(context: QueueContext, settings: WorkerSettings, newPopId: () => string, events: WorkerEvents) {
    const { topic, group, leaseMs, attempts } = settings;
    this.context = context;
    this.settings = settings;
    this.events = events;
    this.leaders = new TopicLeaders(context, topic, () => this.advance());
    this.terms = { clock: context.clock, leaders: this.leaders, topic, group, leaseMs };
    this.acknowledger = new Acknowledger(this.terms);
    this.fetcher = new Fetcher(this.terms, attempts + spareDeliveries, newPopId, {
      popped: (deliveries) => this.receive(deliveries),
      refused: (fault) => {
        this.failure ??= fault;
        this.stop();
      },
    });
    this.scheduleAdvance();
  }

  /** Takes no more jobs, and ends once those that it has are settled. */
  stop(): void {
    if (this.state !== "working") return;
    this.state = "stopping";
    this.scheduleAdvance();
  }

  /** Ends at once. The jobs that it has are redelivered when their leases expire. */
  abort(why: string): void {
    if (this.state === "ended") return;
    this.state = "ended";
    this.stopTimer?.cancel();
    for (const { lease } of [this.waiting, this.suspects].flatMap((jobs) => jobs.take(() => true)))
      lease.end();
    for (const lease of this.running) lease.lose(why);
    this.leaders.close();
    this.events.ended(this.failure);
  }

  private receive(deliveries: readonly Popped[]): void {
    if (this.state === "ended") return;
    for (const { brokerGroup, receipt, message } of deliveries) {
      const lease = new Lease(this.terms, brokerGroup, receipt);
      const isSuspect = lease.attempt > this.settings.attempts + 1;
      (isSuspect ? this.suspects : this.waiting).push({ job: jobOf(message), lease });
    }
    this.startHandlers();
    this.scheduleAdvance();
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
    if (this.state === "stopping") return this.continueStop();
    const { concurrency } = this.settings;
    const free = concurrency - this.running.size - this.waiting.size - this.suspects.size;
    if (free <= 0) this.fetcher.withdraw(busyWithdrawalDelay);
    else if (this.unsettled < concurrency + unsettledMax) this.fetcher.fetch(free);
    this.reportOutage();
  }

  private continueStop(): void {
    const { clock } = this.context;
    const end = (): void => this.abort("the worker has stopped");
    this.fetcher.withdraw(0);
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
    while (this.running.size < this.settings.concurrency) {
      const suspect = this.runningSuspect === undefined ? this.suspects.shift() : undefined;
      const held = suspect ?? this.waiting.shift();
      if (held === undefined) return;
      const { lease } = held;
      if (lease.loss !== undefined) continue;
      this.running.add(lease);
      if (suspect === undefined) this.run(held);
      else {
        this.runningSuspect = lease;
        runSteps(lease.lengthen(), () =>
          lease.loss === undefined ? this.run(held) : this.freeHandler(lease),
        );
      }
    }
  }

  private run(held: HeldJob): void {
    this.events.run(held.job, held.lease, (result) => {
      if (this.state === "ended") return;
      this.unsettled += 1;
      runSteps(this.settle(held, result), () => {
        this.unsettled -= 1;
        this.scheduleAdvance();
      });
      this.freeHandler(held.lease);
    });
  }

  private freeHandler(lease: Lease): void {
    this.running.delete(lease);
    if (this.runningSuspect === lease) this.runningSuspect = undefined;
    this.scheduleAdvance();
  }

  private *settle({ job, lease }: HeldJob, result: JobResult): Task<void> {
    const { topic, group, attempts } = this.settings;
    if (lease.hasExpired) {
      const why =
        lease.loss?.message ??
        `the event loop was blocked for longer than leaseMs (${this.settings.leaseMs})`;
      this.warn(job, `it may run again, because ${why}`);
    }
    if (result.kind === "completed") return yield* this.report(job, this.acknowledge(lease));
    // The handler has probably failed because of its signal, which is no fault of the job.
    if (lease.loss !== undefined) return;
    const isLast = result.kind === "refused" || lease.attempt >= attempts;
    // The copy of a group's own dead letter would be delivered again, and copied in turn.
    if (isLast && topic !== deadLetterTopicOf(group)) {
      const response = yield* lease.settle(requests.sendMessageBack);
      if (response === undefined || isSettled(response.code)) return;
      this.warn(job, `it cannot become a dead letter, and is retried: ${remarkOf(response)}`);
    }
    const retry = { invisibleTime: String(result.backoffMs), retry: "true" };
    yield* this.report(job, lease.settle(requests.changeInvisibleTime, retry));
  }

  private acknowledge(lease: Lease): Task<RemotingCommand | undefined> {
    return wait((done) => this.acknowledger.add(lease, (response) => done(undefined, response)));
  }

  private *report(job: StoredJob, settlement: Task<RemotingCommand | undefined>): Task<void> {
    const response = yield* settlement;
    if (response !== undefined && isSettled(response.code)) return;
    const why =
      response === undefined ? (this.leaders.problem ?? "no broker has responded") : remarkOf(response);
    this.warn(job, `its result was not recorded, so it will be delivered again: ${why}`);
  }

  private warn({ id, topic }: StoredJob, text: string): void {
    if (this.state !== "ended")
      this.events.warn(new QueueFault("unavailable", `job ${id} of ${topic}: ${text}`));
  }
}

/** A stale receipt means that an earlier attempt of the request has succeeded, or that the job has been redelivered. */
const isSettled = (code: number): boolean =>
  code === responseCodes.success || code === responseCodes.staleReceipt;
