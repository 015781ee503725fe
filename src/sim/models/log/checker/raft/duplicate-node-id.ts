import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type { PeerEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { membersOf } from "../../../../../core/raft/members.ts";
import { ActiveFaults } from "../../../../engine/active-faults.ts";
import { duplicateProcessFaults } from "../../../../faults/fault-controls.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";

/**
 * Without faults, a leader hears from both processes within this time, and hears from each again before it
 * forgets it.
 */
const bothHeardWithin: Micros = 4 * second;
/** A leader remembers a directory for longer than this, on any clock. */
const remembered: Micros = 2.5 * second;

/**
 * When a leader last reported contact with the directory that has a node's vote, and with a different
 * directory.
 */
interface Heard {
  voter: Micros;
  other: Micros;
}

/**
 * While two directories respond under one node id, the leader neither removes nor grants that node's vote: it
 * cannot know which one is meant to stay.
 */
export class DuplicateNodeId extends ClusterChecker {
  readonly name = "duplicate-node-id";
  readonly kinds: readonly TraceKind[] = ["append", "fault", "peer", "role"];
  /** The faults between the original processes and their peers. */
  private readonly troubles = new ActiveFaults();
  /** Nodes whose id two processes use, and since when. */
  private readonly duplicated = new Map<NodeId | "", Micros>();
  /** What each member has reported since it became leader or last appended a membership entry. */
  private readonly heard = new Map<Member, Map<NodeId | "", Heard>>();
  /** When each member last re-evaluated its peers. Peer events at that instant do not mean contact. */
  private readonly resetAt = new Map<Member, Micros>();

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault") {
      if (event.fault === duplicateProcessFaults.begins) this.duplicated.set(event.node, at);
      else if (event.fault === duplicateProcessFaults.ends) this.duplicated.delete(event.node);
      else this.troubles.onEvent(event, at);
    } else if (event.kind === "append" && this.duplicated.size > 0) {
      const leader = this.model.of(event);
      if (leader.role !== "leader") return;
      for (const entry of event.entries) {
        if (entry.term !== leader.term || membersOf(entry) === undefined) continue;
        this.check(leader, entry.index, at);
        this.reset(leader, at);
      }
    } else if (event.kind === "role") this.reset(this.model.of(event), at);
    else if (event.kind === "peer" && this.duplicated.has(event.peer)) this.note(event, at);
  }

  private reset(member: Member, at: Micros): void {
    this.heard.delete(member);
    this.resetAt.set(member, at);
  }

  private note(event: PeerEvent, at: Micros): void {
    const member = this.model.of(event);
    if (this.resetAt.get(member) === at) return;
    const peers = this.heard.getOrInsertComputed(member, () => new Map<NodeId | "", Heard>());
    const never = Number.NEGATIVE_INFINITY;
    const heard = peers.getOrInsertComputed(event.peer, () => ({ voter: never, other: never }));
    if (event.change === "connected") heard.voter = at;
    else if (event.change === "incarnation-changed") heard.other = at;
  }

  /** Whether the leader must know that there are two processes. */
  private knows(leader: Member, node: NodeId, at: Micros): boolean {
    const heard = this.heard.get(leader)?.get(node);
    if (heard !== undefined && at - Math.min(heard.voter, heard.other) < remembered) return true;
    const since = this.duplicated.get(node) ?? at;
    return at - Math.max(since, this.troubles.quietSince(node, leader.node)) >= bothHeardWithin;
  }

  private check(leader: ReturnType<ClusterModel["of"]>, index: number, at: Micros): void {
    const [list, before] = leader.group.lists.in(leader).filter((one) => one.index <= index);
    for (const node of this.duplicated.keys()) {
      if (node === "" || node === leader.node) continue;
      const vote = (one: typeof list): string | undefined =>
        one?.votes.find(({ member }) => member.node === node)?.directory;
      if (vote(list) === vote(before)) continue;
      if (!this.knows(leader, node, at)) continue;
      this.failSafety(
        `${leader.node} changed the vote of ${node} in ${leader.group.group} while two directories responded under that id`,
        `The vote moved from ${vote(before) ?? "no directory"} to ${vote(list) ?? "no directory"}.`,
      );
    }
  }
}
