import { type GroupId, type NodeId, nodeId } from "../../core/base/brand.ts";
import type { Micros } from "../../core/base/units.ts";
import type { NodeLimits } from "../../core/node/config.ts";
import type { FaultControls } from "../faults/fault-controls.ts";
import { ActiveFaults } from "./active-faults.ts";
import type { EndOfRun } from "./checker.ts";
import { type DiskBudget, FaultBudget } from "./fault-budget.ts";
import type { History } from "./history.ts";
import type { MachineKinds } from "./machine-kinds.ts";
import type { NemesisOptions } from "./nemesis.ts";
import type { RunningService } from "./running-service.ts";
import type { MachineAddress, MachineCounts, WorkloadWorld } from "./scenario.ts";
import { type FinalChecks, quiesceWithin, type Role, type ServiceWorld, type SimService } from "./service.ts";
import type { Simulation } from "./simulation.ts";
import { drawRoles } from "./topology.ts";
import { WrongClocks } from "./wrong-clocks.ts";

/** Tracks which machines of one kind have lost data. */
class RoleBudget implements DiskBudget {
  private readonly role: Pick<Role, "harmedMax" | "isWhole">;
  private readonly affected = new Set<NodeId>();

  constructor(role: RoleBudget["role"]) {
    this.role = role;
  }

  hasLostData(node: NodeId): boolean {
    for (const one of this.affected) if (this.role.isWhole?.(one) === true) this.affected.delete(one);
    return this.affected.has(node);
  }

  allows(node: NodeId): boolean {
    return this.hasLostData(node) || this.affected.size < (this.role.harmedMax ?? 0);
  }

  mayLose(node: NodeId): boolean {
    if (!this.allows(node)) return false;
    this.affected.add(node);
    return true;
  }
}

/** What the clients of a run without the log may see of its world. */
export function workloadWorld({ world, report }: Simulation, machines: MachineKinds): WorkloadWorld {
  return {
    nodes: [],
    groups: [],
    now: () => world.scheduler.now,
    draw: (stream, key) => world.random.draw(`workload(${stream})`, key),
    client: () => machines.client(),
    at: (at, act) => {
      world.scheduler.call(at, act);
    },
    fail: (violation) => report.fail(violation),
  };
}

/** The service of a run, with its machines in the cluster. Does nothing if the scenario has no service. */
export class ServiceRun implements RunningService {
  /** Raft groups on machines of the service, and their voters. */
  readonly voters: Map<GroupId, readonly NodeId[]> = new Map();
  /** The machines that follow those groups without a vote. */
  readonly observers: Map<GroupId, readonly NodeId[]> = new Map();
  readonly limits: Map<GroupId, NodeLimits> = new Map();
  private readonly run: Simulation;
  private readonly service: SimService | undefined;
  private readonly budgets = new Map<NodeId, DiskBudget>();
  private readonly wrongClocks: WrongClocks;
  private readonly parts: readonly FinalChecks[];
  /** How many machines of each kind there are. */
  readonly counts: MachineCounts;
  /** Keeps the clients idle until the final checks. */
  isQuiet = false;
  private isFinished = false;

  /** @throws RangeError when the scenario names a kind that the service does not know. */
  constructor(run: Simulation, cluster: MachineKinds, base: WorkloadWorld = workloadWorld(run, cluster)) {
    const { scenario, world, random } = run;
    this.run = run;
    const machines: Record<string, readonly MachineAddress[]> = {};
    const clients = world.settings["load.clients"];
    for (const [at, [kind, count]] of drawRoles(scenario, random, run.options.roles).entries()) {
      const limit = clients > 0 && scenario.clientRoles?.includes(kind) ? clients : count;
      machines[kind] = addresses(kind, at + 1, Math.min(count, limit), scenario.machineNames?.[kind]);
    }
    const draw: ServiceWorld["draw"] = (stream, key) => world.random.draw(`service(${stream})`, key);
    const faults = new ActiveFaults();
    if (scenario.createService !== undefined) world.trace.add(faults);
    const controls: Pick<ServiceWorld, "diskOf" | "restart" | "shutDown"> = {
      shutDown: (node, exited) =>
        cluster.shutDown(node, () =>
          exited(() => {
            if (!cluster.isUp(node)) cluster.start(node);
          }),
        ),
      diskOf: (node) => cluster.diskOf(node),
      restart: (node, how = "kill") => {
        if (cluster.crash(node, how)) cluster.start(node);
      },
    };
    const serviceWorld: ServiceWorld = {
      ...base,
      ...controls,
      draw,
      machines,
      world,
      clients,
      hasLargeState: world.settings["load.largeState"] > 0,
      hasFreshClients: world.settings["load.freshClients"] > 0,
      hasLargePayloads: world.settings["load.largePayloads"] > 0,
      isIdle: () => !this.isFinished && (this.isQuiet || world.scheduler.now < faults.idleUntil),
      undisturbedSince: (processes) => faults.faultFreeSince(processes),
    };
    this.service = scenario.createService?.(serviceWorld);
    this.wrongClocks = new WrongClocks(serviceWorld, () => this.isFinished);
    this.counts = Object.fromEntries(Object.entries(machines).map(([kind, { length }]) => [kind, length]));
    for (const [kind, peers] of Object.entries(machines)) {
      const role = this.service?.roles[kind];
      if (role === undefined) throw new RangeError(`the scenario's service has no machines called ${kind}`);
      if (peers.length === 0) continue;
      if (scenario.clientRoles?.includes(kind) !== true && !this.observesSmallGroup(role))
        this.wrongClocks.addKind(
          kind,
          peers.map(({ node }) => node),
        );
      this.addKind(cluster, role, peers);
      if (scenario.clientRoles?.includes(kind)) for (const { node } of peers) cluster.makeClient(node);
    }
    for (const checker of this.service?.checkers ?? []) world.trace.add(checker);
    const { service } = this;
    this.parts = service === undefined ? [] : [service, ...Object.values(service.roles)];
  }

  /** An observer can be promoted. Beside one or two voters, its wrong clock would then be part of a majority. */
  private observesSmallGroup({ observes = [] }: Role): boolean {
    return Object.entries(this.counts).some(
      ([kind, count]) =>
        count < 3 && this.service?.roles[kind]?.groups?.some((group) => observes.includes(group)),
    );
  }

  private addKind(cluster: MachineKinds, role: Role, machines: readonly MachineAddress[]): void {
    const { createNode, startForeign, groups = [] } = role;
    const nodes = machines.map(({ node }) => node);
    // As for the log: committed data is on a majority, so a minority may lose data.
    const voting = new FaultBudget(
      "recoverable",
      nodes.length,
      (node) => cluster.isWhole(node),
      undefined,
      () => nodes.filter((node) => !cluster.isComplete(node)),
    );
    const votes = groups.length > 0;
    cluster.addKind({
      machines,
      createNode: (spec, ports) =>
        createNode(spec, { ...ports, clock: this.wrongClocks.clockOf(spec.node, ports.clock) }),
      startForeign,
      ...(votes && { voters: { groups, budget: voting } }),
    });
    const budget = votes ? voting : new RoleBudget(role);
    for (const node of nodes) this.budgets.set(node, budget);
    for (const group of groups) this.voters.set(group, nodes);
    if (role.limits !== undefined) for (const group of groups) this.limits.set(group, role.limits);
    for (const group of role.observes ?? []) this.observers.set(group, nodes);
  }

  /** @param otherwise the budget of the machines that are not the service's. */
  nemesisOptions(otherwise: DiskBudget = new RoleBudget({})): NemesisOptions {
    return {
      duration: this.run.duration,
      crashWithin: this.run.scenario.crashWithin,
      budgetOf: (node) => this.budgets.get(node) ?? otherwise,
      competitor: (objects) => this.service?.competitor?.(objects),
    };
  }

  get acked(): number {
    return this.service?.acked ?? 0;
  }

  get histories(): readonly History[] {
    return this.service?.histories ?? [];
  }

  start(faults: FaultControls): void {
    this.wrongClocks.start();
    this.service?.start();
    this.service?.injectFaults?.(faults);
  }

  finish(): void {
    this.isFinished = true;
    this.service?.finish();
  }

  get restWithin(): Micros {
    return this.service?.restWithin ?? quiesceWithin;
  }

  waitingFor(): string | undefined {
    for (const part of this.parts) {
      const waiting = part.waitingFor?.();
      if (waiting !== undefined) return waiting;
    }
    return undefined;
  }

  checkEnd(end: EndOfRun): void {
    for (const checker of this.service?.checkers ?? []) checker.atEnd?.(end);
    for (const part of this.parts) part.checkEnd?.();
  }
}

/** A subnet for each kind; the log's nodes have the first. */
function addresses(
  kind: string,
  subnet: number,
  count: number,
  names: readonly string[] = [],
): readonly MachineAddress[] {
  return Array.from({ length: count }, (_, i) => ({
    // A DNS name may have hyphens and be longer than the id of a Raft member.
    node: (names[i] as NodeId | undefined) ?? nodeId(`${kind}${i}`),
    address: `10.0.${subnet}.${i + 1}:40911`,
  }));
}
