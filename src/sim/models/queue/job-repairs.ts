import { runSteps, type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { pause } from "../../../core/io/pause.ts";
import { TopicCreation } from "../../../core/queue/create-topic.ts";
import { DeadLetters } from "../../../core/queue/dead-letters.ts";
import { QueueFault } from "../../../core/queue/fault.ts";
import { pollTime } from "../../../core/queue/fetcher.ts";
import { GroupControl, type JobCounts } from "../../../core/queue/group-control.ts";
import type { NewJob, StoredJob } from "../../../core/queue/job-format.ts";
import type { Lease } from "../../../core/queue/lease.ts";
import { Producer } from "../../../core/queue/producer.ts";
import { Retries } from "../../../core/queue/retries.ts";
import { type JobResult, Worker, type WorkerSettings } from "../../../core/queue/worker.ts";
import type { CreateService, ServiceWorld } from "../../engine/service.ts";
import { BrokerGroups } from "../broker/brokers.ts";
import { plainBrokers, QueueProcess } from "./queue-process.ts";

const topics = ["payments", "refunds"] as const;
const group = "ledger";
const attempts = 2;
const retentionTime: Micros = 3 * second;
const yearMs = 365 * 86_400_000;
const never = (): boolean => false;

const explanation =
  "A failed job records its last error and its attempts. A dead letter that was replayed or discarded stays so. A paused " +
  "group gets no job, a group that starts at the end gets exactly the later jobs, and the counts agree with the listings.";

const messageOf = (id: string, attempt: number): string => `${id} failed at attempt ${attempt}`;

/** Every job fails until the end, while an operator pauses the group, and replays or discards single dead letters. */
class JobRepairs extends BrokerGroups {
  readonly restWithin: Micros = 120 * second;
  private readonly world: ServiceWorld;
  /** The dead letters that the brokers have confirmed as replayed or discarded, by commit log offset. */
  private readonly resolved = new Set<number>();
  /** The ids of the jobs that a handler of `group` has received. */
  private readonly received: string[] = [];
  private sends = 0;
  private idPrefixes = 0;
  private isFixed = false;
  /** What the final checks are waiting for. Undefined once they have passed. */
  private finalStep: string | undefined = "the topics are created";

  constructor(world: ServiceWorld) {
    super(world, {
      ...plainBrokers,
      delayMsMax: yearMs,
      retentionTime: () => retentionTime,
      isRetentionUnmonitored: true,
    });
    this.world = world;
  }

  override get acked(): number {
    return this.sends;
  }

  private check(holds: boolean, message: string): void {
    if (!holds) this.world.fail({ checker: "queue-repair", kind: "safety", message, explanation, about: [] });
  }

  private fork(task: (process: QueueProcess) => Task<void>): void {
    const process = new QueueProcess(this.world, this.clients.setup.hasAcl);
    process.after(0, () => runSteps(task(process)));
  }

  override start(): void {
    this.fork((process) => this.operate(process));
    this.run.accidents.start();
  }

  private *operate(operator: QueueProcess): Task<void> {
    for (const topic of topics) {
      yield* new TopicCreation(operator.context, { name: topic, queues: 2 }).run(never);
      this.work(operator, { topic, group }, (job, lease) => this.handle(job, lease));
    }
    this.fork((process) => this.produce(process));
    this.finalStep = "the operator's last request ends";
    while (!this.clients.isFinished) yield* this.repair(operator);
    yield* this.checkFinally(operator);
    this.finalStep = undefined;
  }

  private work(
    process: QueueProcess,
    settings: Pick<WorkerSettings, "topic" | "group" | "from">,
    handle: (job: StoredJob, lease: Lease) => JobResult,
  ): void {
    const newPopId = (): string => String(++this.idPrefixes);
    new Worker(process.context, { ...settings, concurrency: 4, attempts, leaseMs: 1_500 }, newPopId, {
      run: (job, lease, done) => {
        const result = handle(job, lease);
        process.after(0, () => done(result));
      },
      warn: () => undefined,
      ended: (fault) => this.check(false, `a worker of ${settings.group} ends: ${fault?.message}`),
    });
  }

  private handle({ id, failure, headers }: StoredJob, { attempt }: Lease): JobResult {
    this.received.push(id);
    const isProbe = headers["probe"] !== undefined;
    const earlier = Array.from({ length: attempt - 1 }, (_, at) => messageOf(id, at + 1));
    if (failure !== undefined || (isProbe && attempt > 1))
      this.check(
        earlier.includes(failure?.error?.message ?? ""),
        `attempt ${attempt} of ${id} has the last error ${failure?.error?.message}`,
      );
    if (this.isFixed && !(isProbe && attempt === 1)) return { kind: "completed" };
    const error = {
      name: "Error",
      message: messageOf(id, attempt),
      causes: [{ name: "Error", message: "why" }],
    };
    return { kind: "failed", backoffMs: isProbe ? 3_000 : 50, error };
  }

  /** @returns undefined if the send has failed. */
  private send(
    { context }: QueueProcess,
    topic: string,
    job: Partial<NewJob> = {},
  ): Task<string | undefined> {
    const producer = new Producer(context, () => (++this.idPrefixes).toString(16).padStart(20, "0"));
    return wait((done) => {
      producer.send(topic, { data: new Uint8Array(10), ...job }, 30 * second, (error, id) => {
        if (error === undefined) this.sends += 1;
        done(undefined, error === undefined ? id : undefined);
      });
    });
  }

  private *produce(process: QueueProcess): Task<void> {
    const { dice, context } = process;
    while (!this.clients.isFinished) {
      yield* this.send(process, dice.pick(topics), {
        key: dice.oneIn(2) ? undefined : `key-${dice.below(3)}`,
      });
      yield* pause(context.clock, dice.below(300 * millisecond));
    }
  }

  private *list({ context }: QueueProcess): Task<readonly StoredJob[]> {
    const letters = new DeadLetters(context, group);
    const all: StoredJob[] = [];
    try {
      for (let jobs = yield* letters.readNext(); jobs !== undefined; jobs = yield* letters.readNext())
        all.push(...jobs);
    } finally {
      letters.close();
    }
    for (const { id, failure, message } of all) {
      const { reconsumed, commitLogOffset, storedAt } = message;
      const { error, firstFailedAt = 0 } = failure ?? {};
      this.check(!this.resolved.has(commitLogOffset), `${id} is listed after it was replayed or discarded`);
      const isExplained = error?.message === messageOf(id, reconsumed) && error.causes[0]?.message === "why";
      this.check(
        (isExplained || error?.name === "NoResult") && reconsumed >= attempts && firstFailedAt > 0,
        `${id} died at ${storedAt} after ${reconsumed} attempts, with ${JSON.stringify(failure)}`,
      );
    }
    return all;
  }

  private *repair(operator: QueueProcess): Task<void> {
    const { dice, context } = operator;
    yield* pause(context.clock, dice.below(400 * millisecond));
    const isPaused = dice.oneIn(4);
    if (isPaused) yield* new GroupControl(context, group).setPaused(true, never);
    const letters = new DeadLetters(context, group);
    try {
      const all = yield* this.list(operator);
      const letter = all.length === 0 ? undefined : dice.pick(all);
      if (letter !== undefined) {
        yield* letters.resolve(letter.id, dice.pick(["replayed", "discarded"] as const));
        // The job may have a second dead letter, and only one of them is certainly resolved.
        if (all.filter(({ id }) => id === letter.id).length === 1)
          this.resolved.add(letter.message.commitLogOffset);
        this.world.world.count("dead-letters-replayed");
      }
    } catch (error) {
      // A leader that has been replaced does not find the letter, and retention may pass a listing.
      if (!(error instanceof QueueFault && (error.code === "no-such-job" || error.code === "trimmed")))
        throw error;
    }
    letters.close();
    if (isPaused) yield* new GroupControl(context, group).setPaused(false, never);
  }

  private counts({ context }: QueueProcess, topic?: string): Task<JobCounts> {
    return new GroupControl(context, group).counts(topic, never);
  }

  private *drain(operator: QueueProcess, step: string): Task<void> {
    this.finalStep = step;
    for (let left = 1; left > 0;) {
      yield* pause(operator.context.clock, 300 * millisecond);
      const { waiting, inFlight, retrying } = yield* this.counts(operator);
      left = waiting + inFlight + retrying;
    }
  }

  private *checkFinally(operator: QueueProcess): Task<void> {
    const { context } = operator;
    this.finalStep = "the requests from the time of the faults expire";
    yield* pause(context.clock, pollTime + 4 * second);
    yield* new GroupControl(context, group).setPaused(false, never);
    yield* this.send(operator, topics[0], { delayMs: yearMs });
    yield* this.drain(operator, "every job becomes a dead letter");
    const dead = yield* this.list(operator);
    for (const topic of topics) {
      const [counts, listed] = [
        yield* this.counts(operator, topic),
        dead.filter((job) => job.topic === topic),
      ];
      this.check(
        counts.dead === listed.length,
        `${topic} counts ${counts.dead} dead letters, and lists ${listed.length}`,
      );
    }
    this.isFixed = true;
    const before = this.received.length;
    const letters = new DeadLetters(context, group);
    while (yield* letters.replayNext());
    letters.close();
    yield* this.drain(operator, "the replayed jobs are completed");
    const [replayed, listed] = [this.received.slice(before), dead.map(({ id }) => id)];
    this.check(
      replayed.sort().join() === listed.sort().join(),
      `the replay delivers ${replayed} instead of ${listed}`,
    );
    yield* this.checkPauseAndRetry(operator);
    yield* this.checkStart(operator);
    const { scheduled, dead: left } = yield* this.counts(operator);
    this.check(
      scheduled === 1 && left === 0,
      `${scheduled} jobs are scheduled instead of 1, and ${left} are dead`,
    );
  }

  private *checkPauseAndRetry(operator: QueueProcess): Task<void> {
    const { context } = operator;
    this.finalStep = "a paused group is resumed";
    yield* new GroupControl(context, group).setPaused(true, never);
    const probe = yield* this.send(operator, topics[0], { headers: { probe: "true" } });
    yield* pause(context.clock, second);
    const { waiting, isPaused } = yield* this.counts(operator);
    this.check(waiting === 1 && isPaused, `a paused group has ${waiting} waiting jobs instead of 1`);
    yield* new GroupControl(context, group).setPaused(false, never);
    while (!this.received.includes(probe ?? "")) yield* pause(context.clock, 100 * millisecond);
    yield* pause(context.clock, second);
    const retries = new Retries(context, group, topics[0]);
    const [retry] = (yield* retries.readNext()) ?? [];
    retries.close();
    this.check(
      retry?.failure?.error?.message === messageOf(probe ?? "", 1),
      "a retry is not listed with its error",
    );
    yield* this.drain(operator, "the retry is completed");
  }

  private *checkStart(operator: QueueProcess): Task<void> {
    const [, topic] = topics;
    const seen: string[] = [];
    yield* this.send(operator, topic);
    yield* pause(operator.context.clock, second);
    const latecomer = new QueueProcess(this.world, this.clients.setup.hasAcl);
    latecomer.after(0, () =>
      this.work(latecomer, { topic, group: "latecomers", from: "end" }, ({ id }) => {
        seen.push(id);
        return { kind: "completed" };
      }),
    );
    // This job is stored while the worker is still connecting.
    yield* pause(operator.context.clock, millisecond);
    const id = yield* this.send(operator, topic);
    this.finalStep = "a group that starts at the end receives a later job";
    while (seen.length === 0) yield* pause(operator.context.clock, 300 * millisecond);
    yield* pause(operator.context.clock, second);
    this.check(seen.join() === id, `a group that starts at the end receives ${seen} instead of ${id}`);
  }

  override waitingFor(): string | undefined {
    return this.finalStep ?? this.waitingForServers();
  }
}

export const jobRepairs: CreateService = (world) => new JobRepairs(world);
