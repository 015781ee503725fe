import type { NodeId } from "../../core/base/brand.ts";
import { failuresTolerated } from "../../core/base/quorum.ts";
import type { Minority } from "../checker/majority-goes-on.ts";
import type { Cluster } from "../cluster.ts";
import type { FaultBudget } from "../fault-budget.ts";
import type { Cut } from "../nemesis/fault-controls.ts";
import { roomMax } from "../nemesis/full-disk.ts";
import type { FaultSettings } from "../settings.ts";
import type { World } from "../world/world.ts";

/**
 * The condition of a node that is not healed with the others:
 * - It is `down` or `paused`.
 * - Clients reach it, but it is isolated from its peers (`apart`), cannot send to them (`mute`), or cannot
 *   receive from them (`deaf`).
 * - It participates, but its disk is `full` or it is `read-only`.
 */
const ills = ["down", "paused", "apart", "mute", "deaf", "full", "read-only"] as const;
type Ill = (typeof ills)[number];

/**
 * How many conditions from the start of the list apply to a minority, and how many if there are also
 * read-only nodes.
 */
const illsOfMinority = 6;
const illsThatSilence = 5;

/** `n0 down, n2 read-only`. */
function written(chosen: ReadonlyMap<NodeId, Ill>): string {
  return [...chosen].map(([node, ill]) => `${node} ${ill}`).join(", ");
}

function read(value: string, nodes: readonly NodeId[]): Map<NodeId, Ill> {
  const chosen = new Map<NodeId, Ill>();
  for (const one of value.split(", ")) {
    const [name, ill] = one.split(" ");
    const node = nodes.find((other) => other === name);
    const known = ills.find((other) => other === ill);
    if (node !== undefined && known !== undefined) chosen.set(node, known);
  }
  return chosen;
}

/**
 * In production, not everything is repaired at the same time. When the faults end, a majority is healed first
 * and must make progress without the others, whatever state the faults left it in. In a quarter of these
 * runs, all nodes or all but one are read-only, and then at least reads must succeed.
 */
export class Missing implements Minority {
  private readonly world: World<FaultSettings>;
  private readonly cluster: Cluster;
  private readonly budget: FaultBudget;
  private readonly cuts: Cut[] = [];
  private chosen: ReadonlyMap<NodeId, Ill> = new Map();
  /** Nodes that were repairing or starting when the phase began. */
  private unfit: readonly NodeId[] = [];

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
    this.unfit = this.cluster.nodes.filter((node) => !this.isFit(node));
    const kind = "missing";
    const value = this.world.decisions.decide({ kind, key: kind }, () => this.choose());
    this.chosen = read(value ?? "", this.cluster.nodes);
    if (this.chosen.size === 0) return false;
    this.world.count(kind);
    this.world.trace.fault("", kind, written(this.chosen));
    for (const [node, ill] of this.chosen) this.strike(node, ill);
    return true;
  }

  /**
   * Nodes that may not serve reads. That includes a full node, which has no space for the committed entries.
   */
  get missing(): readonly NodeId[] {
    const gone = [...this.chosen].filter(([, ill]) => ill !== "read-only").map(([node]) => node);
    return [...gone, ...this.unfit];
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
    const { unfit } = this;
    const { nodes } = this.cluster;
    const spare = failuresTolerated(nodes.length) - unfit.length;
    if (spare < 0) return undefined;
    const stream = this.world.random.stream("missing");
    const order = [...nodes].sort((a, b) => stream.draw(nodes.indexOf(a)) - stream.draw(nodes.indexOf(b)));
    const kept = order.filter((node) => !unfit.includes(node));
    const chosen = new Map<NodeId, Ill>();
    const shape = stream.draw(32) % 8;
    const writer = kept.pop() as NodeId;
    if (shape > 5) for (const node of nodes) chosen.set(node, "read-only");
    if (shape === 6) chosen.delete(writer);
    let kinds = chosen.size === 0 ? illsOfMinority : illsThatSilence;
    const count = Math.min(spare, stream.between(33, 1, Math.max(1, failuresTolerated(nodes.length))));
    kept.slice(0, count).forEach((node, i) => {
      const ill = ills[stream.draw(34 + i) % kinds] as Ill;
      chosen.set(node, ill);
      // A reader waits at each node that lacks the entries it wants, so allow only one full node.
      if (ill === "full") kinds = illsThatSilence;
    });
    return chosen.size === 0 ? undefined : written(chosen);
  }

  /**
   * Whether the others can rely on the node: its disk is intact, it knows that, and its groups have been
   * formed.
   */
  private isFit(node: NodeId): boolean {
    const { standings } = this.cluster.operator;
    return !this.budget.isHarmed(node) && standings.wasMember(node) && !standings.isOut(node);
  }

  /** The free space to leave on a filled disk. */
  private room(node: NodeId): number {
    return this.world.random.stream("missing").between(64 + this.cluster.nodes.indexOf(node), 0, roomMax);
  }

  private strike(node: NodeId, ill: Ill): void {
    const { cluster } = this;
    const others = cluster.nodes.filter((other) => other !== node);
    if (ill === "down") cluster.takeDown(node);
    else if (ill === "paused") cluster.pause(node);
    else if (ill === "full") cluster.fillDisk(node, this.room(node));
    else if (ill === "read-only") cluster.readOnly(node, true);
    if (ill === "apart" || ill === "mute") this.cuts.push(cluster.cut([node], others));
    if (ill === "apart" || ill === "deaf") this.cuts.push(cluster.cut(others, [node]));
  }
}
