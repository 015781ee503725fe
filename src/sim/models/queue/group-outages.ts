import { forEachConcurrently, runSteps, type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { RemotingRequest } from "../../../core/broker/client/remoting-links.ts";
import type { RegisteredGroup } from "../../../core/broker/client/topic-route.ts";
import { requests } from "../../../core/broker/protocol/codes.ts";
import type { RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import { pause } from "../../../core/io/pause.ts";
import { ClusterCalls } from "../../../core/queue/cluster-calls.ts";
import { TopicCreation } from "../../../core/queue/create-topic.ts";
import { DeadLetters } from "../../../core/queue/dead-letters.ts";
import { GroupCalls } from "../../../core/queue/group-calls.ts";
import { GroupControl } from "../../../core/queue/group-control.ts";
import { Producer } from "../../../core/queue/producer.ts";
import { Worker } from "../../../core/queue/worker.ts";
import type { CreateService, ServiceWorld } from "../../engine/service.ts";
import { BrokerGroups } from "../broker/brokers.ts";
import { groupName } from "../broker/describe.ts";
import { json, parse } from "../broker/model/frames.ts";
import { secondGroupName } from "../broker/second-group.ts";
import { plainBrokers, QueueProcess } from "./queue-process.ts";

const topic = "orders";
const group = "billing";
const lateGroup = "latecomers";
const pausedGroup = "paused";
const queues = 2;
const keys = Array.from({ length: 32 }, (_, number) => `customer-${number}`);
const workerSettings = { topic, group, concurrency: 8, attempts: 1, leaseMs: 5_000 };
const never = (): boolean => false;

const explanation =
  "While a broker group is down, no key moves to another, and no creation, count or listing succeeds without it, even " +
  "for a new client after a restart of the name server. Keys use every queue of every group. A consumer group " +
  "that starts at the end does so at the same time in every broker group. The jobs of a response that is lost " +
  "are delivered again under the same attempt. A broker group learns of a pause before it gains a topic.";

/** One of two broker groups stops for a while. Every job becomes a dead letter, and shows where it was stored. */
class GroupOutages extends BrokerGroups {
  readonly restWithin: Micros = 240 * second;
  private readonly world: ServiceWorld;
  /** The broker group and the queue of each key. */
  private readonly places = new Map<string, string>();
  private stored = 0;
  /** The jobs that were stored before `lateGroup` started. Undefined until then. */
  private early: number | undefined;
  private idPrefixes = 0;
  private isDown = false;
  private hasRedelivered = false;
  private haveFaultsEnded = false;
  /** Undefined at the end. */
  private step: string | undefined = "both groups register";

  constructor(world: ServiceWorld) {
    super(world, plainBrokers);
    this.world = world;
  }

  override get acked(): number {
    return this.stored;
  }

  private check(holds: boolean, message: string): void {
    if (!holds) this.world.fail({ checker: "queue-outage", kind: "safety", message, explanation, about: [] });
  }

  private newProcess(): QueueProcess {
    return new QueueProcess(this.world, this.clients.setup.hasAcl);
  }

  override start(): void {
    const operator = this.newProcess();
    operator.after(0, () => runSteps(this.operate(operator)));
  }

  override finish(): void {
    super.finish();
    this.haveFaultsEnded = true;
  }

  private *operate(operator: QueueProcess): Task<void> {
    const { context, dice } = operator;
    const { world } = this;
    const isRegistered = (): boolean =>
      this.waitingForServers() === undefined &&
      [...this.run.nameServers.values()].every(({ model }) => model.leaderOf(secondGroupName) !== undefined);
    while (!isRegistered()) yield* pause(context.clock, 300 * millisecond);
    yield* this.createDuringPause(operator);
    const workers = this.newProcess();
    workers.losesNextDelivery = true;
    workers.after(0, () => this.work(workers));
    const producer = this.producerOf(operator);
    yield* this.sendAll(producer, 30 * second);
    yield* this.untilAllAreDead(operator);
    this.check(
      !workers.losesNextDelivery && !this.hasRedelivered,
      "a lost delivery costs its jobs an attempt",
    );
    const used = new Set(this.places.values()).size;
    this.check(used === 2 * queues, `the keys use ${used} of ${2 * queues} queues`);
    // The leaders record each other within one round of registrations.
    yield* pause(context.clock, 4 * second);
    // The end of the faults would start the stopped machines.
    while (!this.haveFaultsEnded) yield* pause(context.clock, 300 * millisecond);
    yield* this.startInSecondGroup(operator);

    this.step = "the second group is down";
    const starts: (() => void)[] = [];
    const members = world.machines["second"] ?? [];
    world.at(world.now(), () => {
      for (const { node } of members) world.shutDown(node, (start) => void starts.push(start));
    });
    while (starts.length < members.length) yield* pause(context.clock, 100 * millisecond);
    this.isDown = true;
    if (!dice.oneIn(3))
      world.at(world.now(), () => {
        for (const { node } of world.machines["names"] ?? []) world.restart(node);
      });
    // The longer time exceeds the memory of a client.
    const outageTime = dice.pick([2 * second, 65 * second]);
    yield* this.sendAll(producer, 3 * second);
    yield* pause(context.clock, outageTime);
    let calls = 0;
    for (const call of [this.create, this.count, this.list]) {
      const process = this.newProcess();
      calls += 1;
      process.after(0, () => runSteps(call.call(this, process), () => void calls--));
    }
    for (const sender of [producer, this.producerOf(this.newProcess())])
      yield* this.sendAll(sender, 3 * second);

    this.step = "the calls end after the second group has returned";
    this.isDown = false;
    world.at(world.now(), () => {
      for (const start of starts) start();
    });
    while (calls > 0) yield* pause(context.clock, 300 * millisecond);
    yield* this.sendAll(producer, 30 * second);
    yield* this.untilAllAreDead(operator);
    yield* this.workLate(operator);
    this.step = undefined;
  }

  /** The second broker group has missed the pause, as if it had been added later. */
  private *createDuringPause({ context }: QueueProcess): Task<void> {
    const calls = new ClusterCalls(context, undefined);
    const ask = (name: string, request: Omit<RemotingRequest, "timeout">): Task<RemotingCommand> =>
      calls.repeat(never, (groups) =>
        calls.ask(groups.find((one) => one.name === name) as RegisteredGroup, request),
      );
    const body = json({ groupName: pausedGroup, consumeEnable: false });
    yield* ask(groupName, { code: requests.createConsumerGroup, body });
    yield* new TopicCreation(context, { name: topic, queues }).run(never);
    const settings = yield* ask(secondGroupName, {
      code: requests.getConsumerGroup,
      fields: { group: pausedGroup },
    });
    const { consumeEnable } = parse<{ consumeEnable: boolean }>(settings.body);
    this.check(!consumeEnable, "a broker group gains a topic without the pause of a consumer group");
  }

  /** As a worker with `from: "end"` does that crashes before it reaches the first broker group. */
  private *startInSecondGroup({ context }: QueueProcess): Task<void> {
    const calls = new GroupCalls(context, lateGroup, topic);
    const { fields } = yield* calls.ask(secondGroupName, requests.startGroup, {});
    yield* calls.ask(secondGroupName, requests.startGroup, { timestamp: fields["now"] ?? "" });
    calls.close();
    this.early = this.stored;
  }

  private *workLate(process: QueueProcess): Task<void> {
    const { context } = process;
    this.step = "a group that has started in one broker group receives the later jobs of both";
    const ids = new Set<string>();
    new Worker(
      context,
      { ...workerSettings, group: lateGroup, from: "end" },
      () => String(++this.idPrefixes),
      {
        run: ({ id, message }, _, done) => {
          this.check(message.body[0] === 1, `a group that starts at the end receives the earlier job ${id}`);
          ids.add(id);
          process.after(0, () => done({ kind: "completed" }));
        },
        warn: () => undefined,
        ended: (fault) => this.check(false, `the worker ends: ${fault?.message}`),
      },
    );
    while (ids.size < this.stored - (this.early as number)) yield* pause(context.clock, 300 * millisecond);
  }

  private work(process: QueueProcess): void {
    new Worker(process.context, workerSettings, () => String(++this.idPrefixes), {
      run: ({ key = "", message }, { brokerGroup, attempt }, done) => {
        this.hasRedelivered ||= attempt > 1;
        const place = `queue ${message.queue} of ${brokerGroup}`;
        const former = this.places.getOrInsert(key, place);
        this.check(place === former, `the key ${key} moves from ${former} to ${place}`);
        process.after(0, () => done({ kind: "refused", backoffMs: 0 }));
      },
      warn: () => undefined,
      ended: (fault) => this.check(false, `the worker ends: ${fault?.message}`),
    });
  }

  private producerOf({ context }: QueueProcess): Producer {
    return new Producer(context, () => (++this.idPrefixes).toString(16).padStart(20, "0"));
  }

  /** Sends a job for each key. */
  private sendAll(producer: Producer, timeout: Micros): Task<void> {
    const send = (key: string): Task<void> =>
      wait((done) => {
        producer.send(
          topic,
          { data: Uint8Array.of(Number(this.early !== undefined)), key },
          timeout,
          (error) => {
            if (error === undefined) this.stored += 1;
            done(undefined, undefined);
          },
        );
      });
    return forEachConcurrently(keys, keys.length, send);
  }

  private *untilAllAreDead({ context }: QueueProcess): Task<void> {
    this.step = "every job becomes a dead letter";
    for (;;) {
      yield* pause(context.clock, 500 * millisecond);
      const { dead, waiting, inFlight } = yield* new GroupControl(context, group).counts(topic, never);
      if (dead >= this.stored && waiting + inFlight === 0) return;
    }
  }

  private *create({ context }: QueueProcess): Task<void> {
    yield* new TopicCreation(context, { name: "refunds", queues }).run(never);
    this.check(!this.isDown, "a topic is created without a group that is down");
  }

  private *count({ context }: QueueProcess): Task<void> {
    yield* new GroupControl(context, group).counts(undefined, never);
    this.check(!this.isDown, "jobs are counted without a group that is down");
  }

  private *list({ context }: QueueProcess): Task<void> {
    const letters = new DeadLetters(context, group);
    while ((yield* letters.readNext()) !== undefined);
    letters.close();
    this.check(!this.isDown, "dead letters are listed without a group that is down");
  }

  override waitingFor(): string | undefined {
    return this.step ?? this.waitingForServers();
  }
}

export const groupOutages: CreateService = (world) => new GroupOutages(world);
