import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import type { Standing, TraceEvent, TraceKind } from "../../../core/io/trace.ts";
import type { TraceReader } from "../../world/trace-sink.ts";

/** The state that each node reports for each group, from the trace. */
export class NodeStates implements TraceReader {
  readonly kinds: readonly TraceKind[] = ["recovered", "standing"];
  private readonly reported = new Map<NodeId, Map<GroupId, Standing>>();
  private readonly members = new Set<NodeId>();
  private readonly failed: (node: NodeId) => void;

  /** @param failed called when a node enters the failed state in a group. */
  constructor(failed: (node: NodeId) => void) {
    this.failed = failed;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind !== "recovered" && event.kind !== "standing") return;
    const groups = this.reported.get(event.node) ?? new Map<GroupId, Standing>();
    this.reported.set(event.node, groups.set(event.group, event.standing));
    if (this.isMember(event.node)) this.members.add(event.node);
    if (event.standing === "failed") this.failed(event.node);
  }

  /** Whether the node reports this state for any of its groups. */
  any(node: NodeId, state: Standing): boolean {
    for (const reported of this.reported.get(node)?.values() ?? []) if (reported === state) return true;
    return false;
  }

  /** Whether the node has reported, since its last restart, that it is a member of all its groups. */
  isMember(node: NodeId): boolean {
    const reported = [...(this.reported.get(node)?.values() ?? [])];
    return reported.length > 0 && reported.every((state) => state === "member");
  }

  /** Whether the node has ever been a member of all its groups, which means that they were formed. */
  wasMember(node: NodeId): boolean {
    return this.members.has(node);
  }

  /** Whether the node has reported that it is not a member of one of its groups. */
  isOut(node: NodeId): boolean {
    return this.reported.has(node) && !this.isMember(node);
  }

  /** The process has exited. The next one checks its logs again. */
  forget(node: NodeId): void {
    this.reported.delete(node);
  }
}
