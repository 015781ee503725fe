import type { NodeId } from "../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { FaultSettings } from "../../faults/settings.ts";
import type { World } from "../../world/world.ts";
import { NodeStates } from "./node-states.ts";

const waitMin: Micros = 1 * second;
const waitMax: Micros = 4 * second;
/** After the faults end, failed nodes are restarted promptly. */
const waitAfterHealing: Micros = 200 * millisecond;
/** A smaller group cannot do without one of its nodes. */
const nodesMin = 3;

/** What an operator sees of the cluster, and does to it. */
export interface OperatorWorld {
  /** The nodes of the log. */
  nodes(): readonly NodeId[];
  /** All that may run members of Raft groups. */
  machines(): readonly NodeId[];
  generationOf(node: NodeId): number;
  /** Whether all corruption on the node's disk has been repaired. */
  isWhole(node: NodeId): boolean;
  /** Restarts the process, unless it has restarted in the meantime. */
  restart(node: NodeId, generation: number): void;
}

/**
 * Notices that a node has entered the failed state, and restarts it after a delay. With `operator.away`, it
 * ignores one such node, as may happen for hours in production. That node stays failed until something else
 * stops its process, or until the end of the run if the others can work without it.
 */
export class Operator {
  readonly nodeStates: NodeStates;
  private readonly world: World<FaultSettings>;
  private readonly cluster: OperatorWorld;
  private seen = 0;
  private healed = false;
  private ignored: { readonly node: NodeId; readonly generation: number } | undefined;

  constructor(world: World<FaultSettings>, cluster: OperatorWorld) {
    this.world = world;
    this.cluster = cluster;
    this.nodeStates = new NodeStates((node) => this.failed(node));
    world.trace.add(this.nodeStates);
  }

  /** The failed node that is being ignored, if any. */
  get ignoredNode(): NodeId | undefined {
    const { ignored } = this;
    return ignored !== undefined && this.cluster.generationOf(ignored.node) === ignored.generation
      ? ignored.node
      : undefined;
  }

  private failed(node: NodeId): void {
    if (this.ignores(node)) return;
    const { scheduler, random } = this.world;
    const stream = random.stream("schedule(operator)");
    const wait = this.healed ? waitAfterHealing : stream.between(this.seen++, waitMin, waitMax);
    const generation = this.cluster.generationOf(node);
    scheduler.call(scheduler.now + wait, () => this.cluster.restart(node, generation));
  }

  private ignores(node: NodeId): boolean {
    // The ignored node has failed in another group too.
    if (this.ignoredNode === node) return true;
    if (this.world.settings["operator.away"] === 0 || this.healed || this.ignoredNode !== undefined)
      return false;
    const nodes = this.cluster.nodes();
    if (!nodes.includes(node)) return false;
    const others = nodes.filter((other) => other !== node);
    // A group that has not been formed yet waits for all of its nodes.
    if (others.length < nodesMin - 1 || !others.some((other) => this.nodeStates.isMember(other)))
      return false;
    this.ignored = { node, generation: this.cluster.generationOf(node) };
    return true;
  }

  /**
   * The faults have ended. Restarts all failed nodes now, except an ignored one that the others do not need.
   */
  onHealed(): void {
    this.healed = true;
    const nodes = this.cluster.nodes();
    const ignored = this.ignoredNode;
    if (ignored !== undefined && nodes.every((node) => node === ignored || this.isHealthy(node))) {
      this.world.trace.fault(ignored, "left-alone", "");
    } else this.ignored = undefined;
    for (const node of this.cluster.machines()) {
      if (node === this.ignoredNode || !this.nodeStates.any(node, "failed")) continue;
      this.cluster.restart(node, this.cluster.generationOf(node));
    }
  }

  private isHealthy(node: NodeId): boolean {
    return this.nodeStates.isMember(node) && this.cluster.isWhole(node);
  }
}
