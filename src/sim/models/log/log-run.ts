import { groupId } from "../../../core/base/brand.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import type { EndOfRun, NodeAtEnd } from "../../engine/checker.ts";
import { loadOf } from "../../engine/effective.ts";
import { FaultBudget } from "../../engine/fault-budget.ts";
import type { History } from "../../engine/history.ts";
import type { Phase, RunningService } from "../../engine/running-service.ts";
import type { WorkloadPort, WorkloadWorld } from "../../engine/scenario.ts";
import { ServiceRun, workloadWorld } from "../../engine/service-run.ts";
import type { Simulation } from "../../engine/simulation.ts";
import { drawGroups, drawNodes } from "../../engine/topology.ts";
import { checkActions } from "./checker/actions.ts";
import { allCheckers, type Checkers } from "./checker/all.ts";
import { MembersAreComplete } from "./checker/liveness/members-are-complete.ts";
import { Cluster } from "./cluster.ts";
import { coreNode } from "./core-node.ts";
import { DiskOracle } from "./disk-oracle.ts";
import { logFaults } from "./faults/all.ts";
import { FaultyMinority } from "./faulty-minority.ts";
import { GroupNemesis } from "./group-nemesis.ts";
import { planQuiet } from "./quiet.ts";
import { Recovery } from "./recovery.ts";
import { Settled } from "./settled.ts";
import { Situations } from "./situations.ts";
import { createWorkload } from "./workload/workload.ts";

/** With the simulator's small limits, a backfill takes a round trip for each entry or two. */
const backfillWithin: Micros = 120 * second;

/**
 * The log in a run: its nodes, clients and checkers. The checkers also cover the Raft groups of the scenario's
 * service, which runs beside it.
 */
export class LogRun implements RunningService {
  readonly cluster: Cluster;
  readonly service: ServiceRun;
  readonly situations: Situations;
  elections = 0;
  private readonly run: Simulation;
  private readonly nemesis: GroupNemesis;
  private readonly checkers: Checkers;
  private readonly workload: WorkloadPort;
  private readonly settled: Settled;
  private readonly recovery: Recovery;

  /** Begins the run. */
  constructor(run: Simulation) {
    const { scenario, options, world, random, report } = run;
    this.run = run;
    const nodes = options.nodes ?? drawNodes(scenario, random);
    const budget: FaultBudget = new FaultBudget(
      scenario.budget,
      nodes,
      (node) => cluster.isWhole(node),
      (node) => checkers.model.countsOn(node) && !cluster.seconds.mayLoseVote(node),
      () => cluster.nodes.filter((node) => !cluster.isComplete(node)),
    );
    const cluster = new Cluster(world, {
      report,
      budget,
      nodes,
      joiners: scenario.joiners ?? 0,
      groups: Array.from({ length: drawGroups(scenario, random) }, (_, i) => groupId(`g${i}`)),
      createNode: options.createNode ?? coreNode,
    });
    const clientsWorld: WorkloadWorld = {
      ...workloadWorld(run, cluster),
      nodes: cluster.addresses,
      groups: cluster.groups,
      clientSpace: (node, group) => new DiskOracle(cluster).clientSpace(node, group, 0),
    };
    const service = new ServiceRun(run, cluster, clientsWorld);
    const { voters, observers, limits } = service;
    const topology = { ...cluster.topology, others: voters, observers, limits };
    const checkers = allCheckers(report, topology, new DiskOracle(cluster));
    this.cluster = cluster;
    this.service = service;
    this.checkers = checkers;
    this.situations = new Situations(checkers.model);
    for (const reader of [this.situations, ...checkers.all]) world.trace.add(reader);
    // Another implementation of the node has other files and frames.
    if (options.createNode === undefined) checkActions(report, checkers.model, world, cluster);
    this.nemesis = new GroupNemesis(world, cluster, service.nemesisOptions(budget), service.voters);
    world.trace.add({
      kinds: ["role"],
      onEvent: (event) => {
        if (event.kind === "role" && event.role === "leader") this.elections += 1;
      },
    });
    const workload = (options.createWorkload ?? createWorkload)(clientsWorld, loadOf(scenario, run.settings));
    this.workload = workload;
    this.nemesis.clients = workload;
    this.settled = new Settled(checkers.model, cluster);
    this.recovery = new Recovery(run, { cluster, budget, checkers, workload, settled: this.settled });
    run.begin(this.nemesis, [this, service], logFaults(cluster, report));
  }

  /** Unless a member is still fetching retained entries, the time limit of the scenario's service applies. */
  get restWithin(): Micros {
    return this.settled.anyMemberIncomplete() ? backfillWithin : 0;
  }

  get acked(): number {
    return this.workload.acked;
  }

  get histories(): readonly History[] {
    return this.workload.histories;
  }

  start(): void {
    const { scenario, world, duration, report } = this.run;
    this.workload.start();
    if (scenario.hasFaultyMinority === true)
      return new FaultyMinority(this.nemesis, this.checkers.model, this.workload, report).start();
    if (scenario.budget === "unrestricted") return;
    planQuiet(world, duration, () => {
      this.recovery.isQuiet = true;
      this.service.isQuiet = true;
      this.nemesis.pauseClientsIndefinitely();
    });
  }

  poll(): void {
    this.recovery.poll();
  }

  recover(): Phase {
    return this.recovery.recover();
  }

  finish(): void {
    this.recovery.finish();
  }

  readBack(): Phase {
    return this.recovery.readBack();
  }

  /** A group that cannot be read is not expected to converge. */
  isSettled(): boolean {
    return this.recovery.isStalled || (this.settled.isSettled() && !this.settled.anyMemberIncomplete());
  }

  nodesAtEnd(): readonly NodeAtEnd[] {
    return this.settled.nodesAtEnd();
  }

  checkEnd(end: EndOfRun): void {
    this.situations.atEnd(end.histories, (history) => this.checkers.applied.of(history.group).keys);
    const { report, scenario } = this.run;
    // Beyond the budget, entries may really be lost.
    const completeness =
      scenario.budget === "unrestricted" ? [] : [new MembersAreComplete(report, this.cluster.copies)];
    for (const checker of [...this.checkers.all, ...completeness]) if (!this.run.over) checker.atEnd?.(end);
  }
}
