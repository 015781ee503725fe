import { groupId, type NodeId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import type { Group } from "../../../../core/node/group.ts";
import type { History } from "../../../engine/history.ts";
import type { ClientHost, MachineAddress } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { coreNode, simulatedLimits } from "../../log/core-node.ts";
import { FinalRead } from "../../log/workload/final-read.ts";
import { LoadClient, type LoadWorld } from "../../log/workload/load-client.ts";
import { standardLoad } from "../../log/workload/loads.ts";
import { Recorder } from "../../log/workload/recorder.ts";
import { RelocationOperator, relocatedWithin } from "./operator.ts";

const group = groupId("relocated");
const defaultClients = 2;
const pollInterval: Micros = 100 * millisecond;

/** A log that grows, moves and is replaced, under the log's own workload. Its clients must follow the members. */
class RelocatedLog implements SimService {
  readonly roles: SimService["roles"];
  readonly restWithin: Micros = relocatedWithin;
  readonly histories: readonly History[];
  private readonly world: ServiceWorld;
  private readonly operator: RelocationOperator;
  private readonly recorder = new Recorder(group);
  private readonly groups = new Map<NodeId, Group | undefined>();
  private readonly loads: LoadClient[] = [];
  /** The latest client of each running process. */
  private clients = new Map<string, Client>();
  private finalRead: FinalRead | undefined;
  private isRead = false;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.histories = [this.recorder];
    this.operator = new RelocationOperator(world, {
      group,
      kind: "server",
      groupOn: (node) => this.groups.get(node),
      areDiscovered: (members) => [...this.clients.values()].every((client) => knowsAll(client, members)),
      allMoved: () => this.restartClients(),
    });
    const spares = world.machines["spare"] ?? [];
    this.roles = this.operator.roles((spec, ports) => {
      const created = coreNode({ ...spec, joins: spares.some(({ node }) => node === spec.node) }, ports);
      this.groups.set(spec.node, created.groups.get(group));
      return created;
    });
  }

  get acked(): number {
    return this.recorder.acked;
  }

  start(): void {
    this.restartClients();
    this.operator.start();
  }

  /** Replaces the clients with new ones that have the present addresses. */
  private restartClients(): void {
    const { world, operator } = this;
    for (const load of this.loads) load.stop();
    // No address that the old clients know works any more, so their pending calls could only time out.
    for (const client of this.clients.values()) client.close(() => undefined);
    const clients = new Map<string, Client>();
    this.clients = clients;
    const loadWorld: LoadWorld = {
      now: () => world.now(),
      at: (at, act) => world.at(at, act),
      connect: (host, _, drained) => {
        const client = this.connect(host, drained);
        clients.set(host.name, client);
        return client;
      },
      nodeAt: (draw) => (operator.members[draw % operator.members.length] as MachineAddress).node,
      clientSpace: () => undefined,
    };
    const count = world.clients || defaultClients;
    for (let number = 0; number < count; number++) {
      const share = { options: standardLoad, clients: count, number, narrow: false, eager: number === 0 };
      const load = new LoadClient(world.client(), this.recorder, share, loadWorld);
      this.loads.push(load);
      load.start();
    }
  }

  private connect(host: ClientHost, drained = (): void => undefined): Client {
    const inFlightMax = simulatedLimits.sessionInFlightMax;
    const limits = { inFlightMax, appendEntriesMax: inFlightMax };
    const config = { group, peers: this.operator.members, name: host.name, ...limits };
    return new Client(clientConfig(config), host, { drained });
  }

  /** The load continues until the operator has finished. Then a new client reads the whole log. */
  finish(): void {
    const { world, loads } = this;
    const isRelocated = this.operator.waitingFor === undefined;
    if (isRelocated) for (const load of loads) load.stop();
    if (!isRelocated || loads.some(({ inFlight }) => inFlight > 0))
      return world.at(world.now() + pollInterval, () => this.finish());
    const host = world.client();
    this.finalRead = new FinalRead(this.connect(host), host.client, this.recorder, () => world.now(), "any");
    this.finalRead.start((error) => {
      if (error !== undefined) throw error;
      this.isRead = true;
    });
  }

  waitingFor(): string | undefined {
    if (this.operator.waitingFor !== undefined) return `waiting for ${this.operator.waitingFor}`;
    return this.isRead ? undefined : (this.finalRead?.waitingFor() ?? "calls have had no response");
  }
}

function knowsAll({ peers }: Client, members: readonly MachineAddress[]): boolean {
  return members.every(({ node }) => peers.some((peer) => peer.node === node));
}

export const relocatedLog: CreateService = (world) => new RelocatedLog(world);
