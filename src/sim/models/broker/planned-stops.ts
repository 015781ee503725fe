import { type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { defaultCapacity } from "../../../core/broker/capacity.ts";
import { responseCodes } from "../../../core/broker/protocol/codes.ts";
import type { MachineAddress } from "../../engine/scenario.ts";
import type { CreateService, ServiceWorld } from "../../engine/service.ts";
import type { FaultControls } from "../../faults/fault-controls.ts";
import { BrokerGroups } from "./brokers.ts";
import { aboutGroup, codeName, groupName } from "./describe.ts";
import { brokerPort, servicePort } from "./machines.ts";
import { failureReporter } from "./monitor/violations.ts";
import {
  consumeWithCachedRoute,
  produceWithCachedRoute,
  routeCacheTime,
  type SendResult,
} from "./workload/cached-routes.ts";
import { BrokerClient, noResponse } from "./workload/client.ts";
import { pipelineSends, produceAtEveryBroker } from "./workload/stale-routes.ts";

const latencyMax: Micros = second;
const slowSyncs = { "disk.syncMin": 350 * millisecond, "disk.syncMax": 600 * millisecond };
/** Longer than the timeout of a send. */
const pauseTime: Micros = 4 * second;
const slowPause: Micros = 1_200 * millisecond;
/** How long a broker may stay after its last send, plus three of its producers' pauses, and when its whole group stops. */
const lingerMax: Micros = 3 * second;
const groupStopMax: Micros = 4 * second;
/** After a kill: a restart, an election and a registration. */
const recoveryTime: Micros = 1_500 * millisecond;
/** Long enough for a stop to begin, and for the leadership to move. */
const pipelineTime: Micros = 300 * millisecond;

/**
 * An operator restarts brokers under clients that cache their routes. There are no other faults, so every send must
 * succeed promptly, except with slow disks, and just after a kill, a pause or a stop of the whole group.
 */
class PlannedStops extends BrokerGroups {
  private readonly world: ServiceWorld;
  private readonly machines: readonly MachineAddress[];
  private readonly operator: BrokerClient;
  private readonly lastSendAt = new Map<string, Micros>();
  private readonly longestPause = new Map<string, Micros>();
  /** Sends from this time on must succeed. */
  private availableFrom: Micros = Number.POSITIVE_INFINITY;
  /** Producers send without pauses while leadership moves. */
  private busyUntil: Micros = 0;
  /** Sends from this time on may be refused or late, but a broker knows their outcome. */
  private slowStopFrom: Micros = Number.POSITIVE_INFINITY;
  /** The sends, by topic and sequence, that have timed out at a paused broker. */
  private readonly abandoned = new Set<string>();
  private isPausing = false;
  private faults: FaultControls | undefined;
  private isOperating = true;
  /** The last round and the restart that follows it may each use the whole drain time. */
  readonly restWithin: Micros = 55 * second;

  constructor(world: ServiceWorld) {
    super(world, {
      speed: 1,
      capacity: defaultCapacity,
      legacy: undefined,
      hasAcl: false,
      drainTime: 20 * second,
    });
    this.world = world;
    this.machines = world.machines["broker"] ?? [];
    this.operator = new BrokerClient(this.clients);
  }

  override start(): void {
    const { dice } = this.operator;
    const brief = (): Micros => dice.below((this.world.now() < this.busyUntil ? 4 : 300) * millisecond);
    // If these leave early, only the slow producer keeps a broker from exiting.
    const cacheTime = dice.pick([routeCacheTime, 300 * millisecond, 300 * millisecond]);
    // Together they stay below the simulated log's limit on pending appends.
    for (const topic of ["first", "second"]) this.produce(topic, topic === "first" ? 3 : 2, brief, cacheTime);
    this.produce("slow", 1, () => slowPause, routeCacheTime);
    this.consume("first");
    produceAtEveryBroker(new BrokerClient(this.clients), () => this.isPausing, this.trackProducer());
    this.run.forwarding.onExecuted = ({ fields, body }) => {
      const send = `send ${new TextDecoder().decode(body)} to ${fields["b"]}`;
      if (this.abandoned.has(send)) this.fail(`${send} is forwarded after its producer has timed out`);
    };
    this.operator.fork(this.operate());
    this.operator.repeat(10, () => this.checkRoute());
  }

  injectFaults(faults: FaultControls): void {
    this.faults = faults;
  }

  private fail(problem: string): void {
    failureReporter(this.world, this.operator.host.name)("broker-drain", [aboutGroup], problem);
  }

  private produce(topic: string, inFlight: number, pause: () => Micros, cacheTime: Micros): void {
    const { world } = this;
    const completed = ({ sequence, sentAt, response }: SendResult): void => {
      const [send, latency] = [`send ${sequence} to ${topic}`, world.now() - sentAt];
      if (response.fields["quorumlogForwarded"] !== undefined) world.world.count("send-forwarded");
      if (this.isPausing && response === noResponse) this.abandoned.add(send);
      if (sentAt >= this.slowStopFrom && response.code === responseCodes.systemError)
        this.fail(`${send} has an unknown outcome after a planned stop with slow disks`);
      if (sentAt < this.availableFrom) return;
      if (response.code !== 0) this.fail(`${send} fails with ${codeName(response.code)}`);
      else if (latency > latencyMax) this.fail(`${send} takes ${Math.round(latency / millisecond)} ms`);
    };
    produceWithCachedRoute(new BrokerClient(this.clients), {
      topic,
      inFlight,
      pause,
      cacheTime,
      sent: this.trackProducer(),
      completed,
    });
  }

  /** The topic always has new messages. A broker that is missing from the route can be found only in the next one. */
  private consume(topic: string): void {
    const { world } = this;
    let waitingSince = 0;
    consumeWithCachedRoute(new BrokerClient(this.clients), topic, ({ code, knowsAll }) => {
      const waited = world.now() - Math.max(waitingSince, this.availableFrom);
      if (code === responseCodes.success || !knowsAll) waitingSince = world.now();
      else if (waited > latencyMax && !this.clients.isFinished)
        this.fail(`the consumer of ${topic} has received nothing for ${Math.round(waited / millisecond)} ms`);
    });
  }

  /** @returns the function that one producer calls at each send. Its pauses decide how long a broker stays. */
  private trackProducer(): (to: string) => void {
    const previous = new Map<string, Micros>();
    return (to) => {
      const now = this.world.now();
      const paused = now - (previous.get(to) ?? now);
      this.longestPause.set(to, Math.max(paused, this.longestPause.get(to) ?? 0));
      for (const times of [previous, this.lastSendAt]) times.set(to, now);
    };
  }

  private *checkRoute(): Task<void> {
    for (const [node, { model }] of this.run.nameServers)
      if (this.world.now() >= this.availableFrom && model.leaderOf(groupName) === undefined)
        this.fail(`the route at ${node} has no leader`);
    if (this.world.now() >= this.busyUntil) yield* this.operator.pause(100 * millisecond);
  }

  private *operate(): Task<void> {
    const { operator, world } = this;
    yield* operator.pause(3 * second);
    this.availableFrom = world.now();
    for (let round = 0; !this.clients.isFinished; round++) {
      this.busyUntil = world.now() + 500 * millisecond;
      yield* operator.pause(300 * millisecond);
      const leader = this.machines.find(({ node }) => this.run.brokers.get(node)?.isServing());
      const action = round === 0 ? "leader" : operator.dice.pick(["slow", "pause", "any", "kill", "all"]);
      if (leader === undefined) this.fail("the group has no leader");
      else if (action === "all") yield* this.stopAll();
      else if (action === "slow") yield* this.restartWithSlowDisks(leader);
      else if (action === "pause") yield* this.pause(leader);
      else if (action === "kill") yield* this.kill(leader);
      else yield* this.restart(action === "leader" ? leader : operator.dice.pick(this.machines));
      yield* operator.pause(500 * millisecond);
    }
    yield* this.restartUnderPipelinedSends();
    this.isOperating = false;
  }

  /**
   * A follower receives new sends while the old leader returns earlier ones of the same connection. They may exceed the
   * log's limit on pending appends, so this waits until the producers whose sends must succeed have finished.
   */
  private *restartUnderPipelinedSends(): Task<void> {
    const { operator } = this;
    yield* operator.pause(latencyMax);
    const leader = this.machines.find(({ node }) => this.run.brokers.get(node)?.isServing());
    if (leader === undefined) return;
    for (const { address } of this.machines.filter((machine) => machine !== leader))
      operator.fork(pipelineSends(operator, servicePort(address, brokerPort), pipelineTime));
    yield* operator.pause(50 * millisecond);
    yield* this.cycle([leader]);
  }

  private *kill({ node }: MachineAddress): Task<void> {
    const { world } = this;
    this.availableFrom = world.now() + recoveryTime;
    world.at(world.now(), () => world.restart(node));
    yield* this.operator.pause(recoveryTime);
  }

  private *pause({ node }: MachineAddress): Task<void> {
    const { world } = this;
    const recoveredAfter = pauseTime + routeCacheTime + recoveryTime;
    this.availableFrom = world.now() + recoveredAfter;
    this.isPausing = true;
    world.at(world.now(), () => this.faults?.pause(node));
    world.at(world.now() + pauseTime, () => {
      this.isPausing = false;
      this.faults?.resume(node);
    });
    yield* this.operator.pause(recoveredAfter);
  }

  /** Stops the brokers, and starts them again a moment after the last has exited. @returns when that was. */
  private *cycle(machines: readonly MachineAddress[]): Task<Micros> {
    const { world, operator } = this;
    const starts: (() => void)[] = [];
    yield* wait<void>((done) => {
      for (const { node } of machines)
        world.at(world.now() + operator.dice.below(50 * millisecond), () =>
          world.shutDown(node, (start) => {
            if (starts.push(start) === machines.length)
              operator.host.clock.soon(() => done(undefined, undefined));
          }),
        );
    });
    const exitedAt = world.now();
    yield* operator.pause(second);
    for (const start of starts) world.at(world.now(), start);
    return exitedAt;
  }

  private *restart(machine: MachineAddress): Task<void> {
    const from = this.world.now();
    const exitedAt = yield* this.cycle([machine]);
    const address = servicePort(machine.address, brokerPort);
    const lastSendAt = this.lastSendAt.get(address) ?? 0;
    if (lastSendAt > from + routeCacheTime + latencyMax)
      this.fail(`${machine.node} stays in the route while it stops`);
    if (exitedAt > Math.max(from, lastSendAt) + lingerMax + 3 * (this.longestPause.get(address) ?? 0))
      this.fail(`${machine.node} stays after its clients have left`);
  }

  private *restartWithSlowDisks(machine: MachineAddress): Task<void> {
    const { world, operator } = this;
    const { settings } = world.world;
    const usual = { "disk.syncMin": settings["disk.syncMin"], "disk.syncMax": settings["disk.syncMax"] };
    this.availableFrom = Number.POSITIVE_INFINITY;
    Object.assign(settings, slowSyncs);
    // Until the leader has measured the other disks, it may blame its own and hand over.
    yield* operator.pause(2 * second);
    this.slowStopFrom = world.now();
    yield* operator.pause(second);
    yield* this.cycle([machine]);
    this.slowStopFrom = Number.POSITIVE_INFINITY;
    Object.assign(settings, usual);
    yield* operator.pause(2 * recoveryTime);
    this.availableFrom = world.now();
  }

  private *stopAll(): Task<void> {
    const from = this.world.now();
    this.availableFrom = Number.POSITIVE_INFINITY;
    const exitedAt = yield* this.cycle(this.machines);
    // The end of the faults starts the brokers that are down.
    if (exitedAt > from + groupStopMax && !this.clients.isFinished)
      this.fail("a broker waits, although its whole group stops");
    yield* this.operator.pause(2 * recoveryTime);
    this.availableFrom = this.world.now();
  }

  override waitingFor(): string | undefined {
    return this.isOperating ? "the operator restarts a broker" : this.waitingForServers();
  }
}

export const brokersWithPlannedStops: CreateService = (world) => new PlannedStops(world);
