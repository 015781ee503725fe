import type { GroupId, NodeId } from "../base/brand.ts";
import type { MemberStatus, NodeStatus } from "../commitlog/protocol.ts";
import type { Standing } from "../io/trace.ts";
import type { RaftView } from "../raft/view.ts";
import { firstAndLast, type IndexSpan } from "../storage/entry-range.ts";
import type { Completeness } from "./backfill/completeness.ts";
import type { PeerIdentities } from "./membership/peer-identities.ts";

/** Recovery progress. Both values are 0 until the scan starts. */
export interface Opening {
  readonly readBytes: number;
  readonly bytes: number;
}

/** A node's status for one group, used by clients (NodeStatus), health checks and metrics. */
export interface GroupStatus extends NodeStatus {
  readonly directoryId: string;
  /** The format version of its directory; 0 until the log is open. */
  readonly format: number;
  /** The reason for the node state (`standing`). */
  readonly reason: string;
  /** Undefined once the log is open. */
  readonly opening: Opening | undefined;
  /** Voters that have not been heard from since the last restart. */
  readonly waitingFor: readonly NodeId[];
  readonly appliedIndex: number;
  readonly durableIndex: number;
  readonly pendingAppends: number;
  readonly pendingReads: number;
  readonly waitingTails: number;
  readonly uncommittedBytes: number;
  readonly sessions: number;
  readonly ready: boolean;
  /** The group's members, as this node knows them. */
  readonly members: readonly MemberStatus[];
  /** The retained entries that this node lacks. It fetches them, and until then is not a copy of the log. */
  readonly missing: readonly IndexSpan[];
  /** The part of `missing` that no member has. */
  readonly lost: readonly IndexSpan[];
  /** It has no intact snapshot at or before the log's start. */
  readonly lacksBase: boolean;
  /** This node was removed from the group. */
  readonly removed: boolean;
  /** Peers report a newer configuration, and this node has no leader: it may have been removed. */
  readonly outdated: boolean;
}

export interface StatusParts {
  readonly node: NodeId;
  readonly processId: number;
  readonly group: GroupId;
  readonly voters: readonly NodeId[];
  readonly state: Standing;
  readonly reason: string;
  readonly opening?: Opening | undefined;
  readonly waitingFor: readonly NodeId[];
  readonly cluster: string;
  readonly directoryId: string;
  readonly format?: number;
  /** Absent until the log is open. */
  readonly view: RaftView | undefined;
  readonly appliedIndex: number;
  readonly pendingAppends: number;
  readonly pendingReads: number;
  readonly waitingTails: number;
  readonly sessions: number;
  readonly members?: readonly MemberStatus[];
  readonly completeness?: Pick<Completeness, "gaps" | "lost" | "lacksBase"> | undefined;
  /** Peers report a newer configuration than the one in this node's log. */
  readonly outdated?: boolean;
}

/** The parts of a replica that its status is read from. */
interface StatusSources {
  readonly runner: { readonly raft: { readonly view: RaftView } };
  readonly identities: PeerIdentities;
  readonly commitLog: { readonly appliedIndex: number; readonly sessions: { readonly size: number } };
  readonly leadership: { readonly inFlight: number };
  readonly reads: { readonly pending: number; readonly waitingTails: number };
  readonly gaps: { readonly completeness: Completeness };
  readonly membershipChanger: { status(): readonly MemberStatus[] };
}

/** The status fields that need an open log. */
export function partsOf(
  replica: StatusSources | undefined,
): Omit<StatusParts, "node" | "processId" | "group" | "voters" | "state" | "reason" | "opening"> &
  Partial<Pick<StatusParts, "voters">> {
  const view = replica?.runner.raft.view;
  return {
    ...(view !== undefined && { voters: view.voters }),
    waitingFor: replica?.identities.unheard() ?? [],
    cluster: replica?.identities.cluster ?? "",
    directoryId: replica?.identities.directoryId ?? "",
    format: replica?.identities.format ?? 0,
    view,
    appliedIndex: replica?.commitLog.appliedIndex ?? -1,
    pendingAppends: replica?.leadership.inFlight ?? 0,
    pendingReads: replica?.reads.pending ?? 0,
    waitingTails: replica?.reads.waitingTails ?? 0,
    sessions: replica?.commitLog.sessions.size ?? 0,
    members: replica?.membershipChanger.status() ?? [],
    completeness: replica?.gaps.completeness,
    outdated: (replica?.identities.peersWithNewerConfiguration().length ?? 0) > 0,
  };
}

export function groupStatus(parts: StatusParts): GroupStatus {
  const { view } = parts;
  const commitIndex = view?.commitIndex ?? -1;
  const intake = view?.intake ?? "open";
  const removed = view?.members !== undefined && !view.members.some(({ node }) => node === parts.node);
  // The reason of a failure must stay visible.
  const outdated = !removed && parts.state !== "failed" && parts.outdated === true && view?.leader === "";
  return {
    id: parts.node,
    group: parts.group,
    cluster: parts.cluster,
    role: view?.role ?? "follower",
    standing: parts.state,
    term: view?.term ?? 0,
    leader: view?.leader ?? "",
    commitIndex,
    lastIndex: view?.lastIndex ?? -1,
    chainCrc: view?.chainCrc ?? 0,
    lag: commitIndex - parts.appliedIndex,
    readOnly: intake === "read-only",
    intake,
    voters: parts.voters,
    pid: parts.processId,
    directoryId: parts.directoryId,
    format: parts.format ?? 0,
    reason: removed ? removedReason(parts) : outdated ? outdatedReason(parts) : parts.reason,
    opening: parts.opening,
    waitingFor: parts.waitingFor,
    appliedIndex: parts.appliedIndex,
    durableIndex: view?.durableIndex ?? -1,
    pendingAppends: parts.pendingAppends,
    pendingReads: parts.pendingReads,
    waitingTails: parts.waitingTails,
    uncommittedBytes: view?.uncommittedBytes ?? 0,
    sessions: parts.sessions,
    members: parts.members ?? [],
    missing: parts.completeness?.gaps.map(firstAndLast) ?? [],
    lost: parts.completeness?.lost.map(firstAndLast) ?? [],
    lacksBase: parts.completeness?.lacksBase ?? false,
    removed,
    outdated,
    ready: parts.state === "member" && view !== undefined && view.leader !== "",
  };
}

function removedReason({ group, node }: StatusParts): string {
  return `this node was removed from group ${group}: stop its process, or add it again with quorumlog log add ${node}=HOST:PORT`;
}

function outdatedReason({ group, node }: StatusParts): string {
  return `the members of group ${group} have changed, and this node has no leader: if quorumlog log members does not show ${node}, it was removed; add it again with quorumlog log add ${node}=HOST:PORT`;
}
