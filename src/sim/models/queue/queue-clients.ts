import { forEachConcurrently, runSteps, type Task, wait } from "../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../core/base/units.ts";
import { bodyBytesMax } from "../../../core/broker/limits.ts";
import { pause } from "../../../core/io/pause.ts";
import { TopicCreation } from "../../../core/queue/create-topic.ts";
import { QueueFault } from "../../../core/queue/fault.ts";
import type { NewJob, StoredJob } from "../../../core/queue/job-format.ts";
import type { Lease } from "../../../core/queue/lease.ts";
import { Producer } from "../../../core/queue/producer.ts";
import { type JobResult, stopTimeMax, Worker } from "../../../core/queue/worker.ts";
import { worldDice } from "../../engine/dice.ts";
import type { CreateService, ServiceWorld } from "../../engine/service.ts";
import { BrokerGroups } from "../broker/brokers.ts";
import { nodeLimits } from "../system/overload/loaded-service.ts";
import { JobHistory, type TrackedJob } from "./job-history.ts";
import { plainBrokers, QueueProcess } from "./queue-process.ts";

const topic = "jobs";
const group = "mailers";
const patience: Micros = 300 * second;

/** On a thin link, the large backlog takes longer than its lease. */
const backlogs = {
  small: { jobs: 48, bytes: 100, leaseMs: 3_000 },
  large: { jobs: 24, bytes: 120 * kibibyte, leaseMs: 9_000 },
  /** One of these jobs takes up to 34 s to arrive, which its lease must cover. */
  largest: { jobs: 2, bytes: bodyBytesMax - kibibyte, leaseMs: 60_000 },
};

/** The real queue client on healthy brokers. No handler fails, so only the client's conditions can repeat a job. */
class QueueClients extends BrokerGroups {
  readonly restWithin: Micros = 600 * second;
  private readonly world: ServiceWorld;
  private readonly history: JobHistory;
  private readonly backlog: (typeof backlogs)["small"];
  /** The highest attempt that a handler has started, by the commit log offset of the stored copy. */
  private readonly attempts = new Map<number, number>();
  /** This describes the whole run, although the pauses end with the faults. */
  private readonly hasPauses: boolean;
  /** A stopping worker waits only so long for the brokers, and slow lookups can take all of that time. */
  private hasAbandonedPop = false;
  private idPrefixes = 0;
  private workers = 0;
  /** Undefined at the end. */
  private step: (() => string) | undefined = () => "the topic is created";

  constructor(world: ServiceWorld) {
    const hasLargest = world.hasLargePayloads && worldDice(world, "backlog").oneIn(3);
    super(world, { ...plainBrokers, ...(hasLargest && { nodeLimits }) });
    this.backlog = backlogs[hasLargest ? "largest" : world.hasLargePayloads ? "large" : "small"];
    this.world = world;
    this.history = new JobHistory(world, topic, [group]);
    this.hasPauses = world.world.settings["client.pause"] > 0;
  }

  override get acked(): number {
    return this.history.acked;
  }

  private newProcess(): QueueProcess {
    return new QueueProcess(this.world, this.clients.setup.hasAcl);
  }

  private producerOf({ context }: QueueProcess): Producer {
    return new Producer(context, () => (++this.idPrefixes).toString(16).padStart(20, "0"));
  }

  override start(): void {
    const operator = this.newProcess();
    operator.after(0, () => runSteps(this.operate(operator)));
  }

  private *operate(operator: QueueProcess): Task<void> {
    const { context, dice } = operator;
    const { world, history } = this;
    yield* new TopicCreation(context, { name: topic, queues: 4 }).run(() => false);
    this.step = () => "the sends to many topics end";
    if (!world.hasLargePayloads) yield* this.overload(operator);
    const { jobs, bytes, leaseMs } = this.backlog;
    this.step = () => "the jobs are sent";
    const producer = this.producerOf(operator);
    const backlog = Array.from({ length: jobs }, () => history.add({ data: new Uint8Array(bytes) }, false));
    yield* forEachConcurrently(backlog, jobs, (job) => this.send(producer, job, patience));
    const stops = [0, 1].map(() => this.startWorker(leaseMs));
    for (let bursts = 0; bursts < 6; bursts++) {
      yield* pause(context.clock, dice.below(4 * second));
      // A worker that stops hands back the jobs that it has not started.
      if (dice.oneIn(3)) {
        stops.shift()?.();
        stops.push(this.startWorker(leaseMs));
      }
      yield* this.sendBurst(world.hasFreshClients ? this.newProcess() : operator);
    }
    this.step = () => history.unfinished(false) ?? "the workers stop";
    while (history.unfinished(false) !== undefined) yield* pause(context.clock, second);
    for (const stop of stops) stop();
    while (this.workers > 0) yield* pause(context.clock, second);
    this.step = undefined;
  }

  /** @returns the job's id, or the error. */
  private sendTo(producer: Producer, name: string, job: NewJob, timeout: Micros): Task<Error | string> {
    return wait((done) => {
      try {
        producer.send(name, job, timeout, (error, id) => done(undefined, error ?? id));
      } catch (error) {
        if (!(error instanceof QueueFault)) throw error;
        done(undefined, error);
      }
    });
  }

  private *send(producer: Producer, job: TrackedJob, timeout: Micros): Task<void> {
    const result = yield* this.sendTo(producer, topic, job, timeout);
    if (typeof result === "string") return this.history.sent(job, undefined, result);
    this.history.sent(job, result, "");
    if (timeout === patience) this.history.fail("queue-progress", job, `is not stored: ${result.message}`);
  }

  /** Each burst has its own keys, because only the sends of one client have an order. */
  private *sendBurst(process: QueueProcess): Task<void> {
    const { dice } = process;
    const producer = this.producerOf(process);
    const keys = [1, 2].map((number) => `key-${this.history.jobs.length}-${number}`);
    const jobs = Array.from({ length: 8 }, () =>
      this.history.add({ data: new Uint8Array(10), key: dice.pick(keys) }, false),
    );
    yield* wait<void>((done) => process.after(0, () => done(undefined, undefined)));
    yield* forEachConcurrently(jobs, jobs.length, (job) =>
      this.send(producer, job, dice.oneIn(8) ? dice.below(50 * millisecond) : patience),
    );
  }

  /** @returns a function that stops it. */
  private startWorker(leaseMs: number): () => void {
    const process = this.newProcess();
    const settings = { topic, group, concurrency: process.dice.pick([2, 32]), attempts: 100, leaseMs };
    let [pops, stoppedAt] = [0, 0];
    this.workers += 1;
    const worker = new Worker(process.context, settings, () => `${process.host.name}-${++pops}`, {
      run: (job, lease, done) => this.handle(process, job, lease, done),
      warn: ({ message }) => process.host.events.emit({ action: "reports", about: [], values: { message } }),
      ended: () => {
        this.workers -= 1;
        this.hasAbandonedPop ||= this.world.now() - stoppedAt >= stopTimeMax;
        process.context.links.close();
      },
    });
    return () => {
      stoppedAt = this.world.now();
      process.host.events.emit({ action: "stops", about: [], values: {} });
      process.after(0, () => worker.stop());
    };
  }

  private handle(
    process: QueueProcess,
    received: StoredJob,
    lease: Lease,
    done: (result: JobResult) => void,
  ): void {
    const { history, attempts } = this;
    const { dice, host } = process;
    const job = history.started(group, received);
    if (job === undefined) return;
    const { attempt } = lease;
    const { commitLogOffset } = received.message;
    host.events.emit({ action: "starts", about: [`job ${job.serial}`], values: { group, attempt } });
    const readSignal = (successorsFrom: number): void => {
      lease.check();
      const latest = attempts.get(commitLogOffset) ?? 0;
      if (lease.loss === undefined && latest >= successorsFrom)
        history.fail(
          "queue-lease",
          job,
          `has a live signal at attempt ${attempt}, after attempt ${latest} has started`,
        );
    };
    readSignal(attempt);
    attempts.set(commitLogOffset, Math.max(attempt, attempts.get(commitLogOffset) ?? 0));
    if (attempt > 1 && !this.hasPauses && !this.hasAbandonedPop)
      history.fail("queue-progress", job, `is delivered ${attempt} times`);
    host.process.conditions?.runHandler();
    process.after(dice.oneIn(8) ? dice.below(2 * second) : 0, () => {
      readSignal(attempt + 1);
      history.completed(group, job);
      done({ kind: "completed" });
    });
  }

  /** Offers a thin link more than it carries within the timeout, spread over many topics. */
  private *overload(process: QueueProcess): Task<void> {
    if (this.hasPauses || this.world.world.settings["client.bytesPerSecond"] === 0) return;
    const names = Array.from({ length: 16 }, (_, number) => `tenant-${number}`);
    for (const name of names) yield* new TopicCreation(process.context, { name, queues: 1 }).run(() => false);
    const producer = this.producerOf(process);
    for (const name of names) yield* this.sendTo(producer, name, { data: new Uint8Array(1) }, patience);
    const sends = names.flatMap((name) => Array.from({ length: 12 }, () => name));
    const job = { data: new Uint8Array(16 * kibibyte) };
    const send = (name: string): Task<Error | string> => this.sendTo(producer, name, job, 5 * second);
    let unknown = 0;
    yield* forEachConcurrently(sends, sends.length, function* (name) {
      const result = yield* send(name);
      if (result instanceof QueueFault && result.retry === "unknown") unknown += 1;
    });
    if (unknown > sends.length / 10)
      this.history.fail(
        "queue-progress",
        undefined,
        `${unknown} of ${sends.length} sends have an unknown outcome`,
      );
  }

  override waitingFor(): string | undefined {
    return this.step?.() ?? this.waitingForServers();
  }

  override checkEnd(): void {
    super.checkEnd();
    this.history.checkEnd();
  }
}

export const queueClients: CreateService = (world) => new QueueClients(world);
