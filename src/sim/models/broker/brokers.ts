import { kibibyte, millisecond, second } from "../../../core/base/units.ts";
import { BrokerState } from "../../../core/broker/state/broker-state.ts";
import { type Dice, worldDice } from "../../engine/dice.ts";
import type { MachineAddress } from "../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import { groupName } from "./describe.ts";
import { IndexAccidents } from "./index-accidents.ts";
import { importMaster } from "./legacy/import.ts";
import { LegacyMaster } from "./legacy/master.ts";
import { type BrokerRun, brokerPort, brokerRole, nameServerRole, servicePort } from "./machines.ts";
import { readMessage } from "./model/messages.ts";
import { StateModel } from "./model/state.ts";
import { ForwardingModel } from "./monitor/forwarding.ts";
import { secondGroupRole } from "./second-group.ts";
import { drawSetup, type FixedSetup } from "./setup.ts";
import { Administrator } from "./workload/administrator.ts";
import { sendEdgeCases, sendLargest } from "./workload/boundaries.ts";
import { produceWithCachedRoute } from "./workload/cached-routes.ts";
import { BrokerClient, type Clients } from "./workload/client.ts";
import { administerGroups } from "./workload/group-administrator.ts";
import { Lifecycles } from "./workload/lifecycles.ts";
import { mainTopic, producerIds } from "./workload/names.ts";
import { actAsOtherBrokers } from "./workload/other-brokers.ts";
import { PopConsumer } from "./workload/pop-consumer.ts";
import { probeAvailability } from "./workload/probe.ts";
import { Producer } from "./workload/producers.ts";
import { PullConsumer } from "./workload/pull-consumer.ts";
import { exchangeReplies } from "./workload/request-reply.ts";
import { followStaleRoutes } from "./workload/stale-routes.ts";
import { TransactionAudit } from "./workload/transaction-audit.ts";
import { TransactionalProducer } from "./workload/transactional-producer.ts";

/** The default number of producers, of pop consumers, and of pull consumers in the larger group. */
const clientsDefault = 2;
const backlog: FixedSetup = { backlogBytes: 320 * kibibyte, delayMsMax: 7_200_000 };

/**
 * A broker group with its name servers and clients. The clients only generate requests: a monitor at each
 * server's ports compares its responses, entries and state with the reference model.
 */
export class BrokerGroups implements SimService {
  readonly roles: SimService["roles"];
  protected readonly run: BrokerRun;
  readonly clients: Clients;
  private readonly dice: Dice;
  private readonly audit: TransactionAudit;
  private readonly probe: BrokerClient;

  constructor(world: ServiceWorld, fixed: FixedSetup = {}) {
    this.dice = worldDice(world, "setup");
    const drawn = drawSetup(this.dice, fixed.speed);
    const capacity = { ...drawn.capacity, ...fixed.capacity };
    const setup = { ...drawn, ...(world.hasLargeState && backlog), ...fixed, capacity };
    if (!new ServiceFault(world, "brokerClockError").strikes()) setup.clockError = 0;
    if (!new ServiceFault(world, "brokerDiskLimit").strikes()) setup.diskLimitAt = undefined;
    const { legacy } = setup;
    this.clients = { world, setup, seen: [], acked: 0, isFinished: false };
    this.probe = new BrokerClient(this.clients);
    this.audit = new TransactionAudit(new BrokerClient(this.clients));
    const master = legacy && new LegacyMaster(this.dice, legacy === "dledger", this.probe.nowMs);
    for (const [offset, { id: key }] of master?.transactions ?? []) {
      const intent = this.dice.pick(["commit", "commit", "rollback", "hang"] as const);
      this.audit.payments.set(key, { key, intent, isAudited: true, offset });
    }
    const base = master?.end ?? 0;
    const messages = new Map([...(master?.messages ?? [])].map(([at, bytes]) => [at, readMessage(bytes)]));
    this.run = {
      world,
      setup,
      history: {
        capacity,
        delayLevels: setup.delayLevels,
        groupConfig: { createsGroups: setup.createsGroups, imported: master?.groups ?? new Map() },
        base,
        entries: new Map(),
        last: -1,
        expired: 0,
        messages,
        waitingSince: new Map(),
        seenGrants: new Map(),
        now: () => world.now() * setup.speed,
        refused: new Set(),
        initialModel: () => master?.expectedState(capacity) ?? new StateModel(capacity),
        spare: new BrokerState(base, capacity),
      },
      imported: master && importMaster(master, setup, this.dice, world),
      accidents: new IndexAccidents(world),
      forwarding: new ForwardingModel(),
      isFinished: () => this.clients.isFinished,
      brokers: new Map(),
      groups: new Map(),
      nameServers: new Map(),
    };
    this.roles = {
      broker: brokerRole(this.run),
      names: nameServerRole(this.run),
      second: secondGroupRole(this.run),
    };
  }

  get acked(): number {
    return this.clients.acked;
  }

  protected get members(): readonly MachineAddress[] {
    return this.run.world.machines["broker"] ?? [];
  }

  start(): void {
    const { world } = this.run;
    const client = (): BrokerClient => new BrokerClient(this.clients);
    for (let n = 0; n < (world.clients || clientsDefault); n++) {
      new Producer(client()).start();
      new PopConsumer(client()).start();
      new PullConsumer(client(), `consumer-${n}`, "pull-a").start();
      actAsOtherBrokers(client());
    }
    // A second process under the first one's identity.
    new PullConsumer(client(), "consumer-0", "pull-b").start();
    new Administrator(client()).start();
    new Lifecycles(client()).start();
    administerGroups(client());
    sendEdgeCases(client());
    this.audit.start();
    for (const id of producerIds) {
      const producer = client();
      new TransactionalProducer(producer, id, this.audit).start();
      exchangeReplies(producer);
    }
    for (const usesThisGroup of [false, true]) followStaleRoutes(client(), usesThisGroup);
    const pause = () => this.dice.below(400 * millisecond);
    produceWithCachedRoute(client(), { topic: mainTopic, inFlight: 3, pause });
    this.run.accidents.start();
    probeAvailability(this.probe);
    if (this.run.setup.backlogBytes > 0) {
      new Producer(client()).sendBacklog();
      new Producer(client()).sendImminent();
    }
    if (this.dice.oneIn(2)) {
      const sender = client();
      world.at(2 * second + this.dice.below(8_000) * millisecond, () => sender.fork(sendLargest(sender)));
    }
  }

  finish(): void {
    this.clients.isFinished = true;
    this.run.accidents.finish();
  }

  waitingFor(): string | undefined {
    return this.waitingForServers() ?? this.audit.waitingFor();
  }

  protected waitingForServers(): string | undefined {
    const { brokers, nameServers } = this.run;
    const leaders = this.members.filter(({ node }) => brokers.get(node)?.isServing());
    if (leaders[0] === undefined || leaders.length > 1) return "exactly one broker is the leader";
    const leader = servicePort(leaders[0].address, brokerPort);
    for (const [node, { model }] of nameServers)
      if (model.leaderOf(groupName) !== leader)
        return `${node} reports ${model.leaderOf(groupName) ?? "no leader"}, but the leader is ${leader}`;
    // The audits run concurrently. On slow disks, they would not finish in time one after another.
    const audits = this.members.map(({ node }) => ({ node, waiting: brokers.get(node)?.indexModel.audit() }));
    const unfinished = audits.find(({ waiting }) => waiting !== undefined);
    return unfinished && `${unfinished.node} ${unfinished.waiting}`;
  }

  checkEnd(): void {
    for (const { replica } of this.run.brokers.values()) replica.compare();
  }
}

export const brokerGroups: CreateService = (world) => new BrokerGroups(world);

/**
 * Brokers whose retention time passes several times during the faults. Afterwards it is long, because a log in which a
 * backlog is copied every second never comes to rest.
 */
export const agingBrokers: CreateService = (world) => {
  const seconds = worldDice(world, "retention").between(1, 3);
  return new BrokerGroups(world, { retentionTime: (hasFaults) => (hasFaults ? seconds : 3_600) * second });
};

/** Brokers that owe more delayed messages than retention keeps, from before an upgrade, with a clock that jumps. */
export const brokersWithBacklog: CreateService = (world) =>
  new BrokerGroups(world, {
    ...backlog,
    // A flush of the index takes many writes, so retention can overtake it.
    capacity: { indexPageBytes: 256, indexPagesPerWrite: 1, indexFlushBytes: 30 * kibibyte },
    speed: 4,
    keepsBacklogsFrom: 5 * second,
    clockError: 300 * second,
  });
