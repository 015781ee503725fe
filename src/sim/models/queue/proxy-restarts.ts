import { runSteps, type Task } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { pause } from "../../../core/io/pause.ts";
import { TopicCreation } from "../../../core/queue/create-topic.ts";
import type { Popped } from "../../../core/queue/fetcher.ts";
import { Producer } from "../../../core/queue/producer.ts";
import type { CreateService, ServiceWorld } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import { BrokerGroups } from "../broker/brokers.ts";
import { ProxyProcess, type PushClient, pushTimes, pushTopic } from "./proxy-process.ts";
import { plainBrokers, QueueProcess } from "./queue-process.ts";

const explanation =
  "A message stays with its push consumer while that consumer runs, also when the proxy restarts. Once the consumer has crashed, the message is redelivered in time.";
const period: Micros = pushTimes.periodMs * millisecond;
const adoptionTime: Micros = 120 * second;
/** The last message reaches one group for each case, and is being processed there during the last restart. */
const groups = ["survives", "crashes-before-adoption", "crashes-after-adoption"] as const;
type Group = (typeof groups)[number];

interface Consumer extends PushClient {
  readonly group: Group;
  readonly running: Set<Run>;
  /** Of its next receive call. It changes once a call has a response. */
  attempt: number;
  isReceiving: boolean;
  /** The start of its latest receive call that returned no message. */
  foundNothingAt: Micros;
}

/** A consumer's processing of one delivery. */
interface Run {
  readonly consumer: Consumer;
  readonly serial: number;
  /** In the commit log. */
  readonly offset: number;
  readonly receipt: string;
  readonly endsAt: Micros;
  /** No leader was available for a renewal, so the lease may have expired. */
  mayExpire: boolean;
}

const keyOf = (group: Group, serial: number): string => `${group} ${serial}`;

/** Push consumers behind a proxy that is restarted. Their own code runs in the process of the current proxy. */
class ProxyRestarts extends BrokerGroups {
  readonly restWithin: Micros = 360 * second;
  private readonly world: ServiceWorld;
  /** The consumers that have not crashed. */
  private readonly consumers = new Set<Consumer>();
  /** The serial numbers of the messages whose send has succeeded. */
  private readonly stored: number[] = [];
  /** The messages that a group has finished processing, by `keyOf`. */
  private readonly completed = new Set<string>();
  private readonly operator: QueueProcess;
  private readonly restarts: ServiceFault;
  private readonly crashes: ServiceFault;
  private proxy: ProxyProcess | undefined;
  private consumerCount = 0;
  private sentCount = 0;
  private idPrefixes = 0;
  /** The serial number of the last message, from its send until each group is processing it. */
  private probeSerial: number | undefined;
  private finalStep: string | undefined = "the topic is created";

  constructor(world: ServiceWorld) {
    super(world, plainBrokers);
    this.world = world;
    this.operator = this.newProcess();
    this.restarts = new ServiceFault(world, "proxyRestart");
    this.crashes = new ServiceFault(world, "workerCrash");
  }

  override get acked(): number {
    return this.completed.size;
  }

  private newProcess(): QueueProcess {
    return new QueueProcess(this.world, this.clients.setup.hasAcl);
  }

  private fail(serial: number, problem: string): void {
    const about = [`message ${serial}`];
    const message = `${about[0]} ${problem}`;
    this.world.fail({ checker: "push-lease", kind: "safety", message, explanation, about });
  }

  private runsOf(group: Group): Run[] {
    return [...this.consumers].filter((one) => one.group === group).flatMap(({ running }) => [...running]);
  }

  override start(): void {
    for (const group of groups) this.addConsumer(group);
    this.operator.after(0, () => runSteps(this.operate()));
    this.run.accidents.start();
  }

  private addConsumer(group: Group): void {
    const id = `consumer-${++this.consumerCount}`;
    this.consumers.add({ id, group, running: new Set(), attempt: 0, isReceiving: false, foundNothingAt: 0 });
    this.proxy?.renewals.connected(id);
  }

  /** Its replacement has another id. */
  private crash(consumer: Consumer): void {
    const { proxy } = this;
    this.consumers.delete(consumer);
    proxy?.process.after(0, () => proxy.renewals.disconnected(consumer.id, proxy.now()));
    this.addConsumer(consumer.group);
  }

  private startProxy(): void {
    const proxy = new ProxyProcess(this.newProcess(), (group, receipt) => {
      for (const run of this.runsOf(group as Group)) if (run.receipt === receipt) run.mayExpire = true;
    });
    this.proxy = proxy;
    for (const { id } of this.consumers) proxy.renewals.connected(id);
    const step = (): void => {
      if (!proxy.isAccepting || this.finalStep === undefined) return;
      for (const consumer of this.consumers) this.step(consumer, proxy);
      proxy.process.after(proxy.process.dice.between(100, 900) * millisecond, step);
    };
    proxy.process.after(0, step);
  }

  private *stopProxy(): Task<void> {
    const proxy = this.proxy as ProxyProcess;
    let isDrained = false;
    proxy.process.after(0, () => runSteps(proxy.drain(), () => (isDrained = true)));
    yield* this.until("the proxy stops", () => isDrained);
    proxy.process.crash();
    this.proxy = undefined;
  }

  private step(consumer: Consumer, proxy: ProxyProcess): void {
    proxy.adopt(consumer);
    for (const run of consumer.running)
      if (this.world.now() >= run.endsAt) {
        consumer.running.delete(run);
        this.completed.add(keyOf(consumer.group, run.serial));
        runSteps(proxy.acknowledge(consumer, run.receipt));
      }
    if (!consumer.isReceiving) runSteps(this.receive(consumer, proxy));
  }

  private *receive(consumer: Consumer, proxy: ProxyProcess): Task<void> {
    const { dice } = proxy.process;
    const startedAt = this.world.now();
    consumer.isReceiving = true;
    const deliveries = yield* proxy.receive(consumer, String(consumer.attempt), dice.between(1, 4));
    consumer.isReceiving = false;
    if (deliveries.length === 0) consumer.foundNothingAt = startedAt;
    const isResponseLost = !this.clients.isFinished && dice.oneIn(8);
    if (isResponseLost || !this.consumers.has(consumer)) return;
    consumer.attempt += 1;
    for (const delivery of deliveries) this.process(consumer, delivery, proxy.process);
  }

  private process(consumer: Consumer, { message, receipt }: Popped, { dice, host }: QueueProcess): void {
    const serial = Number(new TextDecoder().decode(message.body));
    // A repeated send may have stored a second copy, which has its own lease.
    const offset = message.commitLogOffset;
    const holder = this.runsOf(consumer.group).find((run) => run.offset === offset && !run.mayExpire);
    if (holder !== undefined)
      this.fail(serial, `is redelivered to ${consumer.group} while ${holder.consumer.id} is processing it`);
    host.events.emit({
      action: "delivers",
      about: [`message ${serial}`],
      values: { to: consumer.id, receipt },
    });
    const longest = this.clients.isFinished || dice.oneIn(2) ? 0 : 2 * period;
    const time = serial === this.probeSerial ? adoptionTime + period : dice.below(longest);
    consumer.running.add({
      consumer,
      serial,
      offset,
      receipt,
      endsAt: this.world.now() + time,
      mayExpire: false,
    });
  }

  private send(producer: Producer): number {
    const serial = this.sentCount++;
    const job = { data: new TextEncoder().encode(String(serial)), headers: {} };
    producer.send(pushTopic, job, 30 * second, (error) => error ?? this.stored.push(serial));
    return serial;
  }

  private *until(step: string, isDone: () => boolean): Task<void> {
    this.finalStep = step;
    while (!isDone()) yield* pause(this.operator.context.clock, 100 * millisecond);
  }

  private *operate(): Task<void> {
    const { context, dice } = this.operator;
    yield* new TopicCreation(context, { name: pushTopic, queues: dice.between(1, 4) }).run(() => false);
    this.startProxy();
    const producer = new Producer(context, () => (++this.idPrefixes).toString(16).padStart(20, "0"));
    while (!this.clients.isFinished) {
      this.send(producer);
      yield* pause(context.clock, dice.below(second));
      if (this.crashes.strikes()) this.crash(dice.pick([...this.consumers]));
      if (!this.restarts.strikes()) continue;
      yield* this.stopProxy();
      yield* pause(context.clock, dice.pick([0, 0, second, period]));
      this.startProxy();
    }
    yield* this.runProbe(producer);
    yield* this.until("every group completes every message", () =>
      this.stored.every((serial) => groups.every((group) => this.completed.has(keyOf(group, serial)))),
    );
    this.finalStep = undefined;
  }

  /** Without faults, the time of a redelivery is known. */
  private *runProbe(producer: Producer): Task<void> {
    const { clock } = this.operator.context;
    const consumerOf = (group: Group) => [...this.consumers].find((one) => one.group === group) as Consumer;
    yield* this.until("the brokers recover", () => this.waitingForServers() === undefined);
    const serial = this.send(producer);
    this.probeSerial = serial;
    yield* this.until("every group receives the last message", () =>
      groups.every((group) => this.runsOf(group).some((run) => run.serial === serial)),
    );
    this.probeSerial = undefined;
    yield* this.stopProxy();
    this.crash(consumerOf("crashes-before-adoption"));
    this.startProxy();
    yield* pause(clock, period / 2);
    this.crash(consumerOf("crashes-after-adoption"));
    const crashedAt = this.world.now();
    for (const [group, time] of [
      ["crashes-after-adoption", period],
      ["crashes-before-adoption", adoptionTime],
    ] as const) {
      const isRedelivered = (): boolean =>
        this.completed.has(keyOf(group, serial)) || this.runsOf(group).some((run) => run.serial === serial);
      // The message must be visible by then. The crashed consumer's other messages may precede it, a few in each call.
      yield* this.until(
        `the last message is redelivered to ${group}`,
        () => isRedelivered() || consumerOf(group).foundNothingAt >= crashedAt + time,
      );
      if (!isRedelivered()) this.fail(serial, `is not redelivered in time to ${group}`);
    }
  }

  override waitingFor(): string | undefined {
    return this.finalStep ?? this.waitingForServers();
  }
}

export const proxyRestarts: CreateService = (world) => new ProxyRestarts(world);
