import type { NodeId } from "../../../../core/base/brand.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

/** The commit index of each member of the run's Raft group, as the trace reports it. */
export class CommitIndexes {
  /** The member that has most recently committed as the leader. */
  leader: NodeId | undefined;
  private readonly indexes = new Map<NodeId, number>();

  constructor(world: ServiceWorld) {
    world.world.trace.add({
      kinds: ["commit"],
      onEvent: (event) => {
        if (event.kind !== "commit") return;
        this.indexes.set(event.node, event.index);
        if (event.leader) this.leader = event.node;
      },
    });
  }

  of(node: NodeId): number {
    return this.indexes.get(node) ?? -1;
  }

  get highest(): number {
    return Math.max(-1, ...this.indexes.values());
  }

  haveAllReached(index: number): boolean {
    return [...this.indexes.values()].every((committed) => committed >= index);
  }
}
