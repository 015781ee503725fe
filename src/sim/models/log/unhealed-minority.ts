import type { NodeId } from "../../../core/base/brand.ts";
import { failuresTolerated } from "../../../core/base/quorum.ts";
import type { FaultBudget } from "../../engine/fault-budget.ts";
import type { Cut } from "../../faults/fault-controls.ts";
import { freeBytesMax } from "../../faults/machine/full-disk.ts";
import type { FaultSettings } from "../../faults/settings.ts";
import type { World } from "../../world/world.ts";
import type { Minority } from "./checker/liveness/majority-makes-progress.ts";
import type { Cluster } from "./cluster.ts";

/**
 * The condition of a node that is not healed with the others:
 * - It is `down` or `paused`.
 * - Clients reach it, but it is isolated from its peers (`apart`), cannot send to them (`mute`), or cannot
 *   receive from them (`deaf`).
 * - It participates, but its disk is `full` or it is `read-only`.
 */
const conditions = ["down", "paused", "apart", "mute", "deaf", "full", "read-only"] as const;
type Condition = (typeof conditions)[number];

/**
 * How many conditions from the start of the list apply to a minority, and how many if there are also
 * read-only nodes.
 */
const minorityConditions = 6;
const unreachableConditions = 5;

/** `n0 down, n2 read-only`. */
function format(chosen: ReadonlyMap<NodeId, Condition>): string {
  return [...chosen].map(([node, condition]) => `${node} ${condition}`).join(", ");
}

function parse(value: string, nodes: readonly NodeId[]): Map<NodeId, Condition> {
  const chosen = new Map<NodeId, Condition>();
  for (const one of value.split(", ")) {
    const [name, condition] = one.split(" ");
    const node = nodes.find((other) => other === name);
    const known = conditions.find((other) => other === condition);
    if (node !== undefined && known !== undefined) chosen.set(node, known);
  }
  return chosen;
}

/**
 * In production, not everything is repaired at the same time. When the faults end, a majority is healed first
 * and must make progress without the others, whatever state the faults left it in. In a quarter of these
 * runs, all nodes or all but one are read-only, and then at least reads must succeed.
 */
export class UnhealedMinority implements Minority {
  private readonly world: World<FaultSettings>;
  private readonly cluster: Cluster;
  private readonly budget: FaultBudget;
  private readonly cuts: Cut[] = [];
  private chosen: ReadonlyMap<NodeId, Condition> = new Map();
  /** Nodes that were repairing or starting when the phase began. */
  private unhealthy: readonly NodeId[] = [];

  constructor(world: World<FaultSettings>, cluster: Cluster, budget: FaultBudget) {
    this.world = world;
    this.cluster = cluster;
    this.budget = budget;
  }

  /** Leaves some nodes unhealed. @returns whether there are any, and the others can work without them. */
  begin(): boolean {
    const { settings } = this.world;
    if (settings["operator.majorityFirst"] === 0 || !this.budget.recoverable) return false;
    if (this.cluster.nodes.length === 0) return false;
    this.unhealthy = this.cluster.nodes.filter((node) => !this.isHealthy(node));
    const kind = "missing";
    const value = this.world.decisions.decide({ kind, key: kind }, () => this.choose());
    this.chosen = parse(value ?? "", this.cluster.nodes);
    if (this.chosen.size === 0) return false;
    this.world.count(kind);
    this.world.trace.fault("", kind, format(this.chosen));
    for (const [node, condition] of this.chosen) this.inject(node, condition);
    return true;
  }

  /**
   * Nodes that may not serve reads. That includes a full node, which has no space for the committed entries.
   */
  get missing(): readonly NodeId[] {
    const unavailable = [...this.chosen]
      .filter(([, condition]) => condition !== "read-only")
      .map(([node]) => node);
    return [...unavailable, ...this.unhealthy];
  }

  /** In a quarter of the runs, the phase lasts longer. */
  get isLong(): boolean {
    return this.world.random.stream("missing").draw(80) % 4 === 0;
  }

  /** Whether any healed node can accept appends as leader. */
  get takesAppends(): boolean {
    return this.cluster.nodes.some((node) => !this.chosen.has(node));
  }

  /** Heals all nodes. */
  end(): void {
    for (const cut of this.cuts.splice(0)) cut.heal();
    this.chosen = new Map();
    this.cluster.recover();
  }

  private choose(): string | undefined {
    const { unhealthy } = this;
    const { nodes } = this.cluster;
    const spare = failuresTolerated(nodes.length) - unhealthy.length;
    if (spare < 0) return undefined;
    const stream = this.world.random.stream("missing");
    const order = [...nodes].sort((a, b) => stream.draw(nodes.indexOf(a)) - stream.draw(nodes.indexOf(b)));
    const kept = order.filter((node) => !unhealthy.includes(node));
    const chosen = new Map<NodeId, Condition>();
    const shape = stream.draw(32) % 8;
    const writer = kept.pop() as NodeId;
    if (shape > 5) for (const node of nodes) chosen.set(node, "read-only");
    if (shape === 6) chosen.delete(writer);
    let kinds = chosen.size === 0 ? minorityConditions : unreachableConditions;
    const count = Math.min(spare, stream.between(33, 1, Math.max(1, failuresTolerated(nodes.length))));
    kept.slice(0, count).forEach((node, i) => {
      const condition = conditions[stream.draw(34 + i) % kinds] as Condition;
      chosen.set(node, condition);
      // A reader waits at each node that lacks the entries it wants, so allow only one full node.
      if (condition === "full") kinds = unreachableConditions;
    });
    return chosen.size === 0 ? undefined : format(chosen);
  }

  /**
   * Whether the others can rely on the node: its disk is intact, it knows that, and its groups have been
   * formed.
   */
  private isHealthy(node: NodeId): boolean {
    const { nodeStates } = this.cluster.operator;
    return !this.budget.hasLostData(node) && nodeStates.wasMember(node) && !nodeStates.isOut(node);
  }

  /** The free space to leave on a filled disk. */
  private freeBytes(node: NodeId): number {
    return this.world.random
      .stream("missing")
      .between(64 + this.cluster.nodes.indexOf(node), 0, freeBytesMax);
  }

  private inject(node: NodeId, condition: Condition): void {
    const { cluster } = this;
    const others = cluster.nodes.filter((other) => other !== node);
    if (condition === "down") cluster.takeDown(node);
    else if (condition === "paused") cluster.pause(node);
    else if (condition === "full") cluster.fillDisk(node, this.freeBytes(node));
    else if (condition === "read-only") cluster.readOnly(node, true);
    if (condition === "apart" || condition === "mute") this.cuts.push(cluster.cut([node], others));
    if (condition === "apart" || condition === "deaf") this.cuts.push(cluster.cut(others, [node]));
  }
}
