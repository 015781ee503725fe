import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import type { NodeAtEnd } from "../../engine/checker.ts";
import type { ClusterModel, Member } from "./checker/model/cluster-model.ts";
import type { Cluster } from "./cluster.ts";

/** Determines whether all groups have converged after the faults. */
export class Settled {
  /** Those of the log's clients, and those of services. */
  readonly groups: readonly GroupId[];
  private readonly model: ClusterModel;
  private readonly cluster: Cluster;

  constructor(model: ClusterModel, cluster: Cluster) {
    this.model = model;
    this.cluster = cluster;
    this.groups = model.groups.map(({ group }) => group);
  }

  /** The group's current members, except a failed node that is never restarted. */
  members(group: GroupId): readonly Member[] {
    const { lists, members } = this.model.group(group);
    return members.filter((member) => lists.has(member) && !this.isIgnoredFailure(member));
  }

  /**
   * Nodes that clients must not address: they are not in a group now, or have failed and are not restarted.
   */
  get outsiders(): readonly NodeId[] {
    const { nodes, operator } = this.cluster;
    const isOutside = (node: NodeId): boolean =>
      this.model.groups.some(({ lists, members }) =>
        members.some((one) => one.node === node && !lists.has(one)),
      );
    return nodes.filter((node) => node === operator.ignoredNode || isOutside(node));
  }

  isIgnoredFailure({ node, state }: Member): boolean {
    return state === "failed" && node === this.cluster.operator.ignoredNode;
  }

  nodesAtEnd(): NodeAtEnd[] {
    const { cluster } = this;
    return this.model.groups.flatMap(({ group, lists, members }) =>
      members
        .filter((member) => lists.has(member))
        .map((member) => ({
          node: member.node,
          group,
          live: cluster.isUp(member.node) && !cluster.isPaused(member.node) && !this.isIgnoredFailure(member),
          standing: member.state,
          commitIndex: member.commitIndex,
        })),
    );
  }

  /**
   * Whether any member is still starting, failed, being repaired, or waiting for its new directory to get the
   * vote.
   */
  anyMemberUnavailable(): boolean {
    return this.groups.some((group) =>
      this.members(group).some((member) => {
        const { node, state } = member;
        const isOut = state === "damaged" || state === "failed" || member.wiped;
        return isOut || !this.cluster.hasStarted(node);
      }),
    );
  }

  anyMemberIncomplete(): boolean {
    return this.groups.some((group) =>
      this.members(group).some(({ node }) => this.cluster.copies.gaps(node, group).length > 0),
    );
  }

  /** Whether all members have synced, committed and applied the same last index. */
  isSettled(): boolean {
    if (this.anyMemberUnavailable()) return false;
    for (const group of this.groups) {
      const members = this.members(group);
      const first = members[0];
      if (first === undefined) continue;
      const same = (index: number): boolean => index === first.commitIndex;
      const ended = members.every(
        ({ commitIndex, appliedIndex, lastIndex, syncedIndex }) =>
          same(commitIndex) && same(appliedIndex) && same(lastIndex) && same(syncedIndex),
      );
      if (!ended) return false;
    }
    return true;
  }
}
