import { type GroupId, type NodeId, nodeId } from "../../../core/base/brand.ts";
import type { Group } from "../../../core/node/group.ts";
import { Node } from "../../../core/node/node.ts";
import type { GroupStatus } from "../../../core/node/status.ts";
import type { Report, Topology } from "../../engine/checker.ts";
import type { FaultBudget } from "../../engine/fault-budget.ts";
import { type MachineKind, MachineKinds } from "../../engine/machine-kinds.ts";
import type { CreateNode, MachineAddress } from "../../engine/scenario.ts";
import type { FaultSettings } from "../../faults/settings.ts";
import type { World } from "../../world/world.ts";
import { DiskCorruption } from "./disk-corruption.ts";
import { DuplicateProcesses } from "./duplicate-processes.ts";
import { Operator } from "./operator.ts";
import { RetainedCopies } from "./retained-copies.ts";

/** What the process of a service on one Raft group offers beside `SimNode`. */
export interface GroupService {
  group(): Group | undefined;
  /** For a service that indexes the retained entries: whether its index has them all. */
  isIndexed?(): boolean;
}

export interface ClusterOptions {
  /** The number of initial members of each group. */
  readonly nodes: number;
  /** The number of nodes that wait to be added. */
  readonly joiners?: number;
  readonly groups: readonly GroupId[];
  readonly createNode: CreateNode;
  readonly budget: FaultBudget;
  /** See `NodeSpec.report`. */
  readonly report?: Report;
}

/** The machines of a run, including the log's nodes, which are the voters of its groups. */
export class Cluster extends MachineKinds {
  readonly groups: readonly GroupId[];
  readonly operator: Operator;
  /** The log's nodes and their addresses. */
  readonly addresses: readonly MachineAddress[];
  /** The topology as the checkers need it. */
  readonly topology: Topology;
  /** Processes that run under the id of another running node. */
  readonly seconds: DuplicateProcesses;
  readonly copies: RetainedCopies = new RetainedCopies((node) => this.diskOf(node).tree);
  /** The corruption injector of each voting machine. */
  private readonly corruptions = new Map<NodeId, DiskCorruption>();

  constructor(
    world: World<FaultSettings>,
    { nodes, joiners = 0, groups, createNode, budget, report }: ClusterOptions,
  ) {
    super(world, report);
    this.groups = groups;
    world.trace.add(this.copies);
    this.operator = new Operator(world, {
      nodes: () => this.nodes,
      machines: () => this.machines,
      generationOf: (node) => this.of(node).process.life,
      isWhole: (node) => this.isWhole(node),
      restart: (node, generation) => this.replace(node, generation),
    });
    this.seconds = new DuplicateProcesses(world, {
      of: (node) => this.of(node),
      crash: (node) => void this.crash(node, "power"),
      start: (node) => this.start(node),
    });
    this.addresses = Array.from({ length: nodes + joiners }, (_, i) => ({
      node: nodeId(`n${i}`),
      address: `10.0.0.${i + 1}:40911`,
    }));
    this.topology = { nodes: this.nodes, voters: this.nodes.slice(0, nodes), groups };
    this.addKind({ machines: this.addresses, createNode, joiners, voters: { groups, budget } });
  }

  override addKind(kind: MachineKind): void {
    const { nodeStates } = this.operator;
    super.addKind(kind, {
      restarts: (node) => this.corruptions.get(node)?.restarts(node),
      ended: (node) => nodeStates.forget(node),
    });
    if (kind.voters === undefined) return;
    const corruption = new DiskCorruption(this.world, {
      ...kind.voters,
      nodeStates,
      isUp: (node) => this.isUp(node),
      hasStarted: (node) => this.hasStarted(node),
    });
    for (const { node } of kind.machines) {
      corruption.add(node, this.diskOf(node));
      this.corruptions.set(node, corruption);
    }
    corruption.start();
  }

  /** The log's nodes. */
  get nodes(): readonly NodeId[] {
    return this.addresses.map(({ node }) => node);
  }

  /** The machines that run a group, whether it is the log's or a service's. */
  addressesIn(group: GroupId): readonly MachineAddress[] {
    return this.machines
      .filter((node) => this.groupsOf(node).includes(group))
      .map((node) => ({ node, address: this.of(node).address }));
  }

  /** The Raft groups of a machine. */
  groupsOf(node: NodeId): readonly GroupId[] {
    return this.of(node).program.groups;
  }

  /** The corruption injector for a machine's logs. Undefined if the machine votes in no group. */
  decayOf(node: NodeId): DiskCorruption | undefined {
    return this.corruptions.get(node);
  }

  /** What a running server reports about a group. */
  statusOf(node: NodeId, group: GroupId): GroupStatus | undefined {
    const { instance } = this.of(node);
    if (!this.hasStarted(node)) return undefined;
    return (instance instanceof Node ? instance.groups.get(group) : this.serviceOf(node).group?.())?.status();
  }

  serviceOf(node: NodeId): Partial<GroupService> {
    return (this.of(node).instance ?? {}) as Partial<GroupService>;
  }

  override isComplete(node: NodeId): boolean {
    return this.groupsOf(node).every((group) => this.copies.gaps(node, group).length === 0);
  }

  override isWhole(node: NodeId): boolean {
    return this.corruptions.get(node)?.isWhole(node) ?? true;
  }

  /** Whether the machine has started and, if it votes, reports that it is a member of all its groups. */
  isMember(node: NodeId): boolean {
    return this.corruptions.has(node) ? this.operator.nodeStates.isMember(node) : this.hasStarted(node);
  }

  /**
   * Ends all faults and recovers all machines. Failed nodes are now restarted without delay, except one that
   * the operator ignores.
   */
  override heal(): void {
    this.seconds.endAll();
    this.reusedAddresses.restoreAll();
    this.operator.onHealed();
    this.recover();
  }
}
