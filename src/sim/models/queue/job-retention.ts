import { runSteps, type Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { GroupCounts } from "../../../core/broker/consume/group-counts.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import { pause } from "../../../core/io/pause.ts";
import { TopicCreation } from "../../../core/queue/create-topic.ts";
import { DeadLetters } from "../../../core/queue/dead-letters.ts";
import { QueueFault } from "../../../core/queue/fault.ts";
import { Producer } from "../../../core/queue/producer.ts";
import { TopicLeaders } from "../../../core/queue/topic-leaders.ts";
import type { CreateService, ServiceWorld } from "../../engine/service.ts";
import { BrokerGroups } from "../broker/brokers.ts";
import { groupName } from "../broker/describe.ts";
import { parse } from "../broker/model/frames.ts";
import { JobHistory } from "./job-history.ts";
import { SupervisedWorker } from "./job-workers.ts";
import { plainBrokers, QueueProcess } from "./queue-process.ts";

const retentionTime: Micros = 1_500 * millisecond;
const queues = 2;
/** Without faults, this many empty pops must make a group known to the brokers. */
const calmPollsMax = 3;

/** A topic, what its clients have observed, and a worker for each of its groups. */
interface Workload {
  readonly topic: string;
  readonly history: JobHistory;
  readonly workers: ReadonlyMap<string, SupervisedWorker>;
}

/**
 * Brokers with the default rule of retention, and a short retention time. The groups of `orders` stop for several such
 * periods, and leave dead letters. `reports` has no group until the end. `clicks` is busy, and is consumed at once.
 * One group of `invoices` only polls the empty topic, and returns at the end.
 */
class JobRetention extends BrokerGroups {
  readonly restWithin: Micros = 120 * second;
  private readonly world: ServiceWorld;
  private readonly orders: Workload;
  private readonly reports: Workload;
  private readonly clicks: Workload;
  private readonly invoices: Workload;
  private idPrefixes = 0;
  /** What the final checks are waiting for. Undefined once they have passed. */
  private finalStep: string | undefined = "the topics are created";

  constructor(world: ServiceWorld) {
    super(world, { ...plainBrokers, retentionTime: () => retentionTime, isRetentionUnmonitored: true });
    this.world = world;
    this.orders = this.workloadOf("orders", ["billing", "shipping"]);
    this.reports = this.workloadOf("reports", ["archive"]);
    this.clicks = this.workloadOf("clicks", ["counters"]);
    this.invoices = this.workloadOf("invoices", ["mailer", "audit"]);
  }

  private get workloads(): readonly Workload[] {
    return [this.orders, this.reports, this.clicks, this.invoices];
  }

  override get acked(): number {
    return this.workloads.reduce((sum, { history }) => sum + history.acked, 0);
  }

  private newProcess(): QueueProcess {
    return new QueueProcess(this.world, this.clients.setup.hasAcl);
  }

  private workloadOf(topic: string, groups: readonly string[]): Workload {
    const history = new JobHistory(this.world, topic, groups);
    const run = {
      world: this.world,
      history,
      newProcess: () => this.newProcess(),
      isFinished: () => this.clients.isFinished,
      planFor: () => undefined,
    };
    const settings = { topic, concurrency: 4, attempts: 2, leaseMs: 1_000 };
    const workers = new Map(
      groups.map((group) => [group, new SupervisedWorker(run, { ...settings, group })]),
    );
    return { topic, history, workers };
  }

  override start(): void {
    const operator = this.newProcess();
    operator.after(0, () => runSteps(this.operate(operator)));
    this.run.accidents.start();
  }

  private fork(task: (process: QueueProcess) => Task<void>): void {
    const process = this.newProcess();
    process.after(0, () => runSteps(task(process)));
  }

  private *operate(operator: QueueProcess): Task<void> {
    for (const workload of this.workloads) {
      yield* new TopicCreation(operator.context, { name: workload.topic, queues }).run(() => false);
      if (workload !== this.invoices) this.fork((process) => this.produce(process, workload));
    }
    for (const worker of this.clicks.workers.values()) worker.start();
    for (const [group, worker] of this.orders.workers)
      this.fork((process) => this.interrupt(process, group, worker));
    yield* this.pollEmptyTopic(operator, this.invoices.topic, "audit");
    this.invoices.workers.get("mailer")?.start();
    yield* this.produce(operator, this.invoices);
    yield* this.until(operator, "the faults end", () => this.clients.isFinished);
    yield* this.checkFinally(operator);
  }

  /** Returns once the brokers owe the group every later job. A fault can lose the effect of an empty pop. */
  private *pollEmptyTopic(operator: QueueProcess, topic: string, group: string): Task<void> {
    this.finalStep = `${group} polls ${topic}`;
    const pop = { consumerGroup: group, maxMsgNums: "1", invisibleTime: "1000", pollTime: "300" };
    for (let calmPolls = 0; calmPolls < calmPollsMax;) {
      if (this.clients.isFinished) calmPolls += 1;
      yield* this.ask(operator, topic, requests.popMessage, pop, responseCodes.pullNotFound);
      if ((yield* this.countsOf(operator, topic)).some((row) => row.group === group)) return;
    }
  }

  private hasStarted({ history }: Workload, group: string): boolean {
    return history.jobs.some((job) => history.handlingOf(job, group).runs > 0);
  }

  private *produce({ dice, context }: QueueProcess, workload: Workload): Task<void> {
    const { topic, history, workers } = workload;
    const producer = new Producer(context, () => (++this.idPrefixes).toString(16).padStart(20, "0"));
    const isBusy = workload === this.clicks;
    do {
      // The brokers cannot wait for a second group that they have not seen yet.
      const isOwed =
        workload !== this.orders || [...workers.keys()].every((group) => this.hasStarted(workload, group));
      const data = new Uint8Array(isBusy ? 2_000 : dice.pick([0, 10, 300])).fill(dice.below(256));
      const key = isBusy || dice.oneIn(2) ? undefined : `key-${dice.below(3)}`;
      const job = history.add({ data, key }, workload === this.orders && dice.oneIn(8));
      const done = (error: Error | undefined, id: string): void => {
        history.sent(job, error, id);
        if (!isOwed && job.outcome === "stored") job.outcome = "unknown";
      };
      try {
        producer.send(topic, job, 10 * second, done);
      } catch (error) {
        if (!(error instanceof QueueFault)) throw error;
        done(error, "");
      }
      yield* pause(context.clock, dice.below((isBusy ? 100 : 300) * millisecond));
    } while (!this.clients.isFinished);
  }

  /** Runs a group's worker now and then. The last outage lasts until the final checks. */
  private *interrupt({ dice, context }: QueueProcess, group: string, worker: SupervisedWorker): Task<void> {
    while (!this.clients.isFinished) {
      worker.start();
      do yield* pause(context.clock, dice.between(200 * millisecond, 2 * second));
      while (!this.hasStarted(this.orders, group) && !this.clients.isFinished);
      if (this.clients.isFinished) return;
      worker.suspend(dice.oneIn(2));
      yield* pause(context.clock, dice.between(2 * retentionTime, 4 * retentionTime));
    }
  }

  private *until({ context }: QueueProcess, step: string, isDone: () => boolean | Task<boolean>): Task<void> {
    this.finalStep = step;
    for (;;) {
      yield* pause(context.clock, 300 * millisecond);
      const result = isDone();
      if (typeof result === "boolean" ? result : yield* result) return;
    }
  }

  private *ask(
    { context }: QueueProcess,
    topic: string,
    code: number,
    more: Fields = {},
    expectedCode: number = responseCodes.success,
  ): Task<RemotingCommand> {
    const leaders = new TopicLeaders(context, topic);
    for (;;) {
      const response = yield* leaders.call(groupName, { code, fields: { topic, ...more } }, () => false);
      if (response?.code !== expectedCode) continue;
      leaders.close();
      return response;
    }
  }

  private *countsOf(operator: QueueProcess, topic: string): Task<GroupCounts["counts"]> {
    return parse<GroupCounts>((yield* this.ask(operator, topic, requests.getGroupCounts)).body).counts;
  }

  /** Whether the brokers report that every group has nothing left to do. */
  private *isDrained(operator: QueueProcess, { topic, workers }: Workload): Task<boolean> {
    const counts = yield* this.countsOf(operator, topic);
    const isEmpty = yield* this.isEmpty(operator, topic);
    return [...workers.keys()].every((name) => {
      const row = counts.find(({ group }) => group === name);
      return row === undefined ? isEmpty : row.waiting + row.inFlight + row.retrying === 0;
    });
  }

  private *isEmpty(operator: QueueProcess, topic: string): Task<boolean> {
    for (let queue = 0; queue < queues; queue++) {
      const offsets: (string | undefined)[] = [];
      for (const code of [requests.getMinOffset, requests.getMaxOffset])
        offsets.push((yield* this.ask(operator, topic, code, { queueId: String(queue) })).fields["offset"]);
      if (offsets[0] !== offsets[1]) return false;
    }
    return true;
  }

  private *checkFinally(operator: QueueProcess): Task<void> {
    const { context } = operator;
    const isSent = (): boolean =>
      this.workloads.every(({ history }) => history.jobs.every(({ outcome }) => outcome !== "pending"));
    yield* this.until(operator, "the last sends end", isSent);
    yield* pause(context.clock, 2 * retentionTime);
    // Nothing more is sent, and the waiting jobs must not keep these in the log.
    yield* this.until(operator, "the finished jobs of clicks expire", () =>
      this.isEmpty(operator, this.clicks.topic),
    );
    for (const { workers } of this.workloads) for (const worker of workers.values()) worker.start();
    for (const workload of this.workloads) {
      const { topic, history, workers } = workload;
      yield* this.until(operator, `the groups of ${topic} catch up`, () =>
        this.isDrained(operator, workload),
      );
      for (const group of workers.keys()) {
        const letters = new DeadLetters(context, group);
        for (let jobs = yield* letters.readNext(); jobs !== undefined; jobs = yield* letters.readNext())
          for (const job of jobs) history.foundDead(group, job);
        letters.close();
      }
      history.checkKept();
      history.beginReplay();
      for (const group of workers.keys()) {
        const letters = new DeadLetters(context, group);
        while (yield* letters.replayNext());
        letters.close();
        if (letters.replayed > 0) this.world.world.count("dead-letters-replayed");
      }
      // A replayed job counts for its topic once a pop has adopted it.
      yield* this.until(
        operator,
        `the dead letters of ${topic} are completed`,
        () => !history.unfinished(false),
      );
    }
    for (const { topic } of this.workloads)
      yield* this.until(operator, `the finished jobs of ${topic} expire`, () =>
        this.isEmpty(operator, topic),
      );
    this.finalStep = undefined;
  }

  override waitingFor(): string | undefined {
    return this.finalStep ?? this.waitingForServers();
  }

  override checkEnd(): void {
    super.checkEnd();
    for (const { history } of this.workloads) history.checkEnd();
  }
}

export const jobRetention: CreateService = (world) => new JobRetention(world);
