import { forEachConcurrently, runSteps, type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { fixedTopicFields, requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import { pause } from "../../../core/io/pause.ts";
import { TopicCreation } from "../../../core/queue/create-topic.ts";
import { DeadLetters } from "../../../core/queue/dead-letters.ts";
import { QueueFault } from "../../../core/queue/fault.ts";
import { pollTime } from "../../../core/queue/fetcher.ts";
import type { Lease } from "../../../core/queue/lease.ts";
import { Producer } from "../../../core/queue/producer.ts";
import { TopicLeaders } from "../../../core/queue/topic-leaders.ts";
import type { CreateService, ServiceWorld } from "../../engine/service.ts";
import { BrokerGroups } from "../broker/brokers.ts";
import { groupName } from "../broker/describe.ts";
import { secondGroupName } from "../broker/second-group.ts";
import { JobHistory, type TrackedJob } from "./job-history.ts";
import { JobOperator } from "./job-operator.ts";
import { type HandlerPlan, SupervisedWorker } from "./job-workers.ts";
import { KeyExclusion } from "./key-exclusion.ts";
import { KeyProbe } from "./key-probe.ts";
import { plainBrokers, QueueProcess } from "./queue-process.ts";

const topic = "jobs";
const groups = ["mailers", "auditors"] as const;
const attempts = 3;
const leaseMs = 1_500;
/** Producers pause for the last part of each period, so that the number of queues can change. */
const period: Micros = 4 * second;
const busyTime: Micros = 2_200 * millisecond;
const probeDelayMs = 1_000;
/** Longer than a lease, so that a retry is not mistaken for an expiry. */
const probeBackoffMs = 2 * leaseMs;
/** The jobs of such keys fail for as long as the faults last, and wait seconds for each retry. */
const downSuffix = "-down";
/** Clocks drift. */
const tolerance = 0.9;

/** A job that is sent after the faults have ended, when its timing is known. */
interface Probe {
  readonly job: TrackedJob;
  /** For each group, the earliest time of its next run. */
  readonly notBefore: Map<string, Micros>;
  /** The leases of its runs in the first group. */
  readonly leases: Lease[];
}

/** The real queue client on two broker groups: producers, workers that crash and stall, and an operator. */
class JobQueues extends BrokerGroups {
  readonly restWithin: Micros = 120 * second;
  private readonly world: ServiceWorld;
  private readonly history: JobHistory;
  private readonly workers: SupervisedWorker[] = [];
  private readonly keyProbe: KeyProbe;
  private activeProbe: Probe | undefined;
  private crasherBatch: readonly TrackedJob[] = [];
  private idPrefixes = 0;
  /** What the final checks are waiting for. Undefined once they have passed. */
  private finalStep: string | undefined = "the topic is created";

  constructor(world: ServiceWorld) {
    super(world, plainBrokers);
    this.world = world;
    this.history = new JobHistory(world, topic, groups);
    this.keyProbe = new KeyProbe(this.history);
  }

  override get acked(): number {
    return this.history.acked;
  }

  private newProcess(): QueueProcess {
    return new QueueProcess(this.world, this.clients.setup.hasAcl);
  }

  override start(): void {
    const { world, history } = this;
    const operator = this.newProcess();
    const run = {
      world,
      history,
      exclusion: new KeyExclusion(history),
      newProcess: () => this.newProcess(),
      isFinished: () => this.clients.isFinished,
      planFor: (group: string, job: TrackedJob, lease: Lease) => this.planFor(group, job, lease),
    };
    // The workers start before their topic exists.
    for (const group of [groups[0], ...groups]) {
      const concurrency = operator.dice.pick([1, 3, 8]);
      this.workers.push(new SupervisedWorker(run, { topic, group, concurrency, attempts, leaseMs }));
    }
    for (const worker of this.workers) worker.start();
    operator.after(0, () => runSteps(this.operate(operator)));
    this.run.accidents.start();
  }

  private *operate(operator: QueueProcess): Task<void> {
    const { context, dice } = operator;
    // No client can know of a broker group that has never registered.
    while (!this.isSecondGroupListed()) yield* pause(context.clock, 20 * millisecond);
    yield* new TopicCreation(context, { name: topic, queues: dice.between(1, 4) }).run(() => false);
    for (let count = this.world.clients || 2; count > 0; count--) {
      const process = this.newProcess();
      process.after(0, () => runSteps(this.produce(process)));
    }
    this.finalStep = "the operator's last request ends";
    const repairs = new JobOperator(operator, this.history);
    const tasks = [
      this.changeQueueCounts(operator),
      repairs.run(
        () => this.clients.isFinished,
        () => this.world.isIdle(),
      ),
    ];
    yield* forEachConcurrently(tasks, tasks.length, (task) => task);
    yield* this.checkFinally(operator);
  }

  private isSecondGroupListed(): boolean {
    if ((this.world.machines["second"] ?? []).length === 0) return true;
    const models = Array.from(this.run.nameServers.values(), ({ model }) => model);
    return [groupName, secondGroupName].every((name) =>
      models.some((model) => model.leaderOf(name) !== undefined),
    );
  }

  private producerOf({ context }: QueueProcess): Producer {
    return new Producer(context, () => (++this.idPrefixes).toString(16).padStart(20, "0"));
  }

  /** Each producer has its own keys, because only the sends of one client have an order. */
  private *produce(process: QueueProcess): Task<void> {
    const { dice, context, host } = process;
    const producer = this.producerOf(process);
    const keys = [0, 1, 2].map((number) => `${host.name}-${number}`);
    // Such a key lets no change of the number of queues succeed.
    if (dice.oneIn(3)) keys.push(host.name + downSuffix);
    while (!this.clients.isFinished) {
      const isBusy = this.world.now() % period < busyTime && !this.world.isIdle();
      for (let left = isBusy ? dice.pick([1, 1, 2, 6]) : 0; left > 0; left--) {
        const job = this.history.add(
          {
            data: new Uint8Array(dice.pick([0, 10, 300])).fill(dice.below(256)),
            key: dice.oneIn(3) ? undefined : dice.pick(keys),
            delayMs: dice.oneIn(12) ? dice.between(1, 2_000) : undefined,
          },
          dice.oneIn(25),
        );
        this.send(process, producer, job);
      }
      yield* pause(context.clock, dice.below(250 * millisecond));
    }
  }

  private send(process: QueueProcess, producer: Producer, job: TrackedJob): void {
    const { dice, host } = process;
    const emit = (action: string, result = ""): void =>
      host.events.emit({ action, about: [`job ${job.serial}`], values: { key: job.key ?? "", result } });
    const done = (error: Error | undefined, id: string): void => {
      emit("ends the send of", error?.message ?? "stored");
      this.history.sent(job, error, id);
    };
    const isHasty = !this.clients.isFinished && dice.oneIn(10);
    emit("sends");
    try {
      const withdraw = producer.send(topic, job, isHasty ? dice.below(400 * millisecond) : 10 * second, done);
      if (isHasty && dice.oneIn(2))
        process.after(dice.below(20 * millisecond), () => withdraw(new QueueFault("cancelled", "cancelled")));
    } catch (error) {
      if (!(error instanceof QueueFault)) throw error;
      done(error, "");
    }
  }

  /** No change is forced, so each must be refused or harmless. Brokers consider only the groups that they know. */
  private *changeQueueCounts({ context, dice }: QueueProcess): Task<void> {
    const leaders = new TopicLeaders(context, topic);
    const isKnown = (group: string): boolean =>
      this.history.jobs.some((job) => this.history.handlingOf(job, group).runs > 0);
    while (!this.clients.isFinished) {
      yield* pause(context.clock, dice.below(700 * millisecond));
      if (!groups.every(isKnown) || this.world.isIdle()) continue;
      const writeQueueNums = String(dice.between(1, 6));
      // Without retention, a queue that has received a job can never be removed.
      const readQueueNums = dice.pick([writeQueueNums, "6"]);
      const fields = { ...fixedTopicFields, topic, readQueueNums, writeQueueNums, perm: "6" };
      const request = { code: requests.createTopic, fields };
      const response = yield* leaders.call(groupName, request, () => this.clients.isFinished);
      if (response?.code === responseCodes.success) this.world.world.count("queue-count-changed");
    }
    leaders.close();
  }

  private *until(
    process: QueueProcess,
    pending: () => string | undefined,
    between?: () => Task<void>,
  ): Task<void> {
    do {
      yield* pause(process.context.clock, 300 * millisecond);
      if (between !== undefined) yield* between();
      this.finalStep = pending() ?? "the final checks continue";
    } while (pending() !== undefined);
  }

  private *checkFinally(operator: QueueProcess): Task<void> {
    const { history } = this;
    // A pop on a half-open connection would take the probe's first attempt.
    this.finalStep = "the pops from the time of the faults expire";
    yield* pause(operator.context.clock, pollTime + 4 * second);
    // A late copy of a request may have paused a group again.
    for (const group of groups) yield* new JobOperator(operator, history).setPaused(group, false);
    yield* this.until(
      operator,
      () => history.unfinished(true),
      () => this.readDeadLetters(operator),
    );
    // Duplicates, and jobs whose send had an unknown outcome, may still be on their way to the dead letters.
    yield* this.runProbe(operator);
    yield* this.runCrasher(operator);
    this.finalStep = "healthy keys pass failing ones";
    yield* this.keyProbe.run(operator, this.producerOf(operator));
    this.finalStep = "a replayed job waits for its key";
    yield* this.keyProbe.replay(operator, this.producerOf(operator));
    yield* this.until(operator, () => history.unfinished(true));
    yield* this.readDeadLetters(operator);
    history.beginReplay();
    for (const group of groups) {
      this.finalStep = `the dead letters of ${group} are replayed`;
      const letters = new DeadLetters(operator.context, group);
      while (yield* letters.replayNext());
      letters.close();
      if (letters.replayed > 0) this.world.world.count("dead-letters-replayed");
    }
    yield* this.until(operator, () => history.unfinished(false));
    for (const worker of this.workers) worker.stop();
    yield* this.until(operator, () =>
      this.workers.some(({ stopping }) => stopping > 0) ? "the workers stop" : undefined,
    );
    this.finalStep = undefined;
  }

  private *readDeadLetters(process: QueueProcess): Task<void> {
    for (const group of groups) yield* new JobOperator(process, this.history).readDeadLetters(group);
  }

  /** The probe is delayed, outlasts several leases, and then fails at every attempt. */
  private *runProbe(operator: QueueProcess): Task<void> {
    const { history, world } = this;
    const job = history.add({ data: new Uint8Array(1), delayMs: probeDelayMs }, true);
    const due = world.now() + tolerance * probeDelayMs * millisecond;
    const probe: Probe = { job, notBefore: new Map(groups.map((group) => [group, due])), leases: [] };
    this.activeProbe = probe;
    this.finalStep = "the probe is sent";
    const id = yield* wait<string>(
      (done) => void this.producerOf(operator).send(topic, job, 30 * second, done),
    );
    history.sent(job, undefined, id);
    yield* this.until(
      operator,
      () => history.unfinished(true),
      () => this.readDeadLetters(operator),
    );
    this.activeProbe = undefined;
    const seen = probe.leases.map(({ attempt, loss }) =>
      loss === undefined ? attempt : `${attempt} (lost)`,
    );
    if (seen.join() !== "1,2,3")
      history.fail("queue-worker", job, `has the attempts ${seen.join(", ")} of ${attempts}`);
  }

  /** One job crashes every worker of the first group. The jobs that are sent with it must not die of that. */
  private *runCrasher(operator: QueueProcess): Task<void> {
    const { history } = this;
    const producer = this.producerOf(operator);
    const jobs = [true, false, false].map((isPoison) => history.add({ data: new Uint8Array(1) }, isPoison));
    this.crasherBatch = jobs;
    // Only one worker remains, and it is down for longer than a lease, so the jobs keep returning together.
    this.workers[0]?.suspend(false);
    for (const job of jobs)
      producer.send(topic, job, 30 * second, (error, id) => history.sent(job, error, id));
    yield* this.until(
      operator,
      () => history.unfinished(true),
      () => this.readDeadLetters(operator),
    );
    this.crasherBatch = [];
    this.workers[0]?.start();
    // The last crash may be recent.
    yield* pause(operator.context.clock, 2 * leaseMs * millisecond);
    for (const job of jobs)
      if (!job.isPoison && history.handlingOf(job, groups[0]).isDead)
        history.fail(
          "queue-worker",
          job,
          "becomes a dead letter, because another job has crashed its workers",
        );
  }

  private planFor(group: string, job: TrackedJob, lease: Lease): HandlerPlan | undefined {
    if (this.crasherBatch.includes(job))
      return job.isPoison && group === groups[0]
        ? { time: millisecond, result: { kind: "crashed", downTime: 1.2 * leaseMs * millisecond } }
        : { time: 20 * millisecond, result: { kind: "completed" } };
    const { activeProbe: probe, world } = this;
    if (job.key?.endsWith(downSuffix) && !this.clients.isFinished)
      return { time: 0, result: { kind: "failed", backoffMs: 2_000 * lease.attempt } };
    if (probe?.job !== job) return this.keyProbe.planFor(group, job);
    if (world.now() < (probe.notBefore.get(group) as Micros))
      this.history.fail("queue-worker", job, `reaches ${group} too early for attempt ${lease.attempt}`);
    if (group !== groups[0]) return { time: 0, result: { kind: "completed" } };
    const time = probe.leases.push(lease) === 1 ? 3 * leaseMs * millisecond : 0;
    probe.notBefore.set(group, world.now() + tolerance * (time + probeBackoffMs * millisecond));
    return { time, result: { kind: "failed", backoffMs: probeBackoffMs } };
  }

  override waitingFor(): string | undefined {
    return this.finalStep ?? this.waitingForServers();
  }

  override checkEnd(): void {
    super.checkEnd();
    this.history.checkEnd();
  }
}

export const jobQueues: CreateService = (world) => new JobQueues(world);
