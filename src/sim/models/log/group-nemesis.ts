import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import type { Micros } from "../../../core/base/units.ts";
import type { Address } from "../../../core/io/network.ts";
import type { TraceEvent, TraceKind } from "../../../core/io/trace.ts";
import type { MembersChange } from "../../../core/raft/members.ts";
import { Nemesis, type NemesisOptions } from "../../engine/nemesis.ts";
import type { CorruptionKind } from "../../faults/fault-controls.ts";
import type { FaultSettings } from "../../faults/settings.ts";
import type { TraceReader } from "../../world/trace-sink.ts";
import type { World } from "../../world/world.ts";
import { Administrators } from "./administrators.ts";
import type { Cluster } from "./cluster.ts";

/** Tracks a group's leader from the trace: the leader with the highest term that has not stepped down. */
class LeaderWatch implements TraceReader {
  readonly kinds: readonly TraceKind[] = ["role"];
  private readonly terms = new Map<NodeId, number>();
  readonly group: GroupId;

  constructor(group: GroupId) {
    this.group = group;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind !== "role" || event.group !== this.group) return;
    if (event.role === "leader") this.terms.set(event.node, event.term);
    else this.terms.delete(event.node);
  }

  forget(node: NodeId): void {
    this.terms.delete(node);
  }

  leader(isUp: (node: NodeId) => boolean): NodeId | undefined {
    let best: NodeId | undefined;
    let bestTerm = -1;
    for (const [node, term] of this.terms) {
      if (term <= bestTerm || !isUp(node)) continue;
      best = node;
      bestTerm = term;
    }
    return best;
  }
}

/** The fault controls of a run with Raft groups. */
export class GroupNemesis extends Nemesis<Cluster> {
  override readonly nodes: readonly NodeId[];
  override readonly groups: readonly GroupId[];
  /** One for each group. */
  private readonly leaders: readonly LeaderWatch[];
  private readonly administrators: Administrators;

  /** @param serviceVoters the Raft groups of a service, and their voters. */
  constructor(
    world: World<FaultSettings>,
    cluster: Cluster,
    options: NemesisOptions,
    serviceVoters: ReadonlyMap<GroupId, readonly NodeId[]> = new Map(),
  ) {
    super(world, cluster, options);
    this.administrators = new Administrators(cluster);
    const voters = cluster.nodes.length === 0 ? [...serviceVoters] : [];
    this.nodes = [...new Set([...cluster.nodes, ...voters.flatMap(([, nodes]) => nodes)])];
    this.groups = [...cluster.groups, ...voters.map(([group]) => group)];
    this.leaders = this.groups.map((group) => new LeaderWatch(group));
    for (const watch of this.leaders) world.trace.add(watch);
  }

  override end(): void {
    this.administrators.end();
    super.end();
  }

  override leader(at?: { readonly stream: string; readonly key: number }): NodeId | undefined {
    const { leaders } = this;
    const which =
      at === undefined || leaders.length === 1 ? 0 : this.draw(`${at.stream}.group`, at.key) % leaders.length;
    return this.running(leaders[which]);
  }

  override leaderOf(group: GroupId): NodeId | undefined {
    return this.running(this.leaders.find((watch) => watch.group === group));
  }

  private running(watch: LeaderWatch | undefined): NodeId | undefined {
    return watch?.leader((node) => this.cluster.isUp(node));
  }

  override restart(node: NodeId): void {
    for (const watch of this.leaders) watch.forget(node);
    super.restart(node);
  }

  override startSecond(node: NodeId, disk: "empty" | "former", reachedBy: readonly NodeId[]): boolean {
    const budget = this.budgetOf(node);
    // The group still counts on the former disk, so it would be the voter and not a duplicate.
    if (disk === "former" && budget.hasLostData(node)) return false;
    // The leader may mistake one process for the other and revoke the node's vote.
    if (this.ended || !budget.mayLose(node)) return false;
    return this.cluster.seconds.begin(node, disk, reachedBy);
  }

  override endSecond(node: NodeId, who: "first" | "second"): void {
    if (!this.ended) this.cluster.seconds.end(node, who);
  }

  override isMember(node: NodeId): boolean {
    return this.cluster.isMember(node);
  }

  override damage(node: NodeId, kind: CorruptionKind, value: number): boolean {
    const corruption = this.cluster.decayOf(node);
    if (corruption === undefined) return super.damage(node, kind, value);
    return !this.ended && corruption.harm(node, kind, value);
  }

  override hide(node: NodeId, kind: CorruptionKind, value: number, lasting: Micros): boolean {
    return !this.ended && this.cluster.decayOf(node)?.hide(node, kind, value, lasting) === true;
  }

  override hasSnapshot(node: NodeId): boolean {
    return this.cluster.decayOf(node)?.snapshots.hasSnapshot(node) === true;
  }

  override corruptSnapshots(node: NodeId, where: "on-node" | "on-others" | "older", value: number): boolean {
    const snapshots = this.cluster.decayOf(node)?.snapshots;
    if (this.ended || snapshots === undefined) return false;
    if (where === "older") return snapshots.corruptOlderOn(node, value);
    return where === "on-node" ? snapshots.corruptOn(node, value) : snapshots.corruptOnAllBut(node, value);
  }

  override addressOf(node: NodeId): Address {
    return this.cluster.addresses.find((one) => one.node === node)?.address ?? "";
  }

  override changeMembers(
    group: GroupId,
    change: MembersChange,
    done: (members: readonly NodeId[] | undefined) => void,
  ): void {
    if (this.ended) return;
    this.world.trace.fault("", "members", `${change.kind} ${change.node}`);
    this.administrators.change(group, change, (members) => !this.ended && done(members));
  }

  override transferLeadership(group: GroupId, to: NodeId): void {
    if (!this.ended) this.administrators.transfer(group, to);
  }
}
