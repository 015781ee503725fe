import { assert } from "../base/assert.ts";
import type { NodeId } from "../base/brand.ts";
import type { Entry, EntryContent } from "../base/entry.ts";
import { type Member, type MembersAt, membersIn, membersOf } from "./members.ts";
import { Progress } from "./progress.ts";
import type { RaftState } from "./state.ts";

/**
 * Voters and membership changes. Each change is a log entry with the complete new configuration. Source:
 * dissertation §4.1, with stricter rules:
 * - A leader proposes a change only after it has committed an entry of its own term and the previous
 *   configuration.
 * - Consecutive configurations differ by at most one voter, so their majorities intersect.
 * - The leader that proposed a change needs a majority of both configurations. A later leader does not: it
 *   cannot know whether the entry was committed, and directories of the old configuration may have been lost
 *   since.
 * - A node uses the latest configuration in its log, committed or not. If that is truncated, the previous one
 *   applies again.
 *
 * A voter is a data directory, which may go offline and return. A different directory under the same node
 * name is a different voter.
 */
export interface Configuration {
  /** The entry's index; -1 for the static configuration, which applies until the log contains one. */
  readonly index: number;
  readonly members: readonly Member[] | undefined;
  /** Voters and learners, sorted. */
  readonly nodes: readonly NodeId[];
  /** Voters, sorted. */
  readonly voters: readonly NodeId[];
  /**
   * Nodes whose votes and acknowledgements do not count, because the voter's directory is not the one that
   * connected.
   */
  readonly uncounted: Set<NodeId>;
}

/** The content of a peer's latest handshake. */
export interface PeerHandshake {
  readonly directory: string;
  /** Its log contains a configuration. */
  readonly listed: boolean;
}

export function staticConfiguration(
  voters: readonly NodeId[],
  uncounted: Set<NodeId> = new Set(),
): Configuration {
  return { index: -1, members: undefined, nodes: voters, voters, uncounted };
}

function configurationOf(s: RaftState, { index, members }: MembersAt): Configuration {
  const nodes = members.map(({ node }) => node);
  const voters = members.filter(({ directory }) => directory !== "").map(({ node }) => node);
  const list = { index, members, nodes, voters, uncounted: new Set<NodeId>() };
  recount(s, list);
  return list;
}

function recount(s: RaftState, { members = [], uncounted }: Configuration): void {
  for (const { node, directory } of members) {
    const actualDirectory = node === s.self ? s.directoryId : s.handshakes.get(node)?.directory;
    if (directory !== "" && actualDirectory === directory) uncounted.delete(node);
    else uncounted.add(node);
  }
}

/** Loads the configurations found during recovery. */
export function restoreConfigurations(s: RaftState, found: readonly MembersAt[]): void {
  for (const list of found) add(s, list);
  cacheConfiguration(s);
}

/** At most one configuration is uncommitted, so only the last two can ever apply again. */
function add(s: RaftState, list: MembersAt): void {
  const later = s.configurations.filter(({ index }) => index > list.index);
  const before = s.configurations.filter(({ index }) => index < list.index);
  s.configurations = [...before, configurationOf(s, list), ...later].slice(-2);
}

/** Adopts any configuration among entries that were appended or repaired. */
export function noteMembers(s: RaftState, entries: readonly Entry[]): void {
  let found = false;
  for (const entry of entries) {
    if (entry.kind !== "configuration") continue;
    const members = membersOf(entry);
    if (members === undefined) continue;
    add(s, { index: entry.index, members });
    found = true;
  }
  if (found) adoptConfiguration(s);
}

/** The log was truncated after `lastIndex`. */
export function rollBackMembers(s: RaftState, lastIndex: number): void {
  const kept = s.configurations.filter(({ index }) => index <= lastIndex);
  if (kept.length === s.configurations.length) return;
  assert(
    kept.length > 0,
    "a configuration is proposed only after the previous one is committed, so that one is never truncated",
  );
  s.configurations = kept;
  adoptConfiguration(s);
}

/** A snapshot replaced the log or a prefix of it. */
export function restoreMembers(s: RaftState, list: MembersAt | undefined, replaced: boolean): void {
  if (replaced) {
    // An uncounted directory stays uncounted, whatever the log contains: only the caller knows which
    // directory came first.
    const { uncounted } = s.configurations.find(({ index }) => index === -1) ?? {
      uncounted: new Set(s.config.voters),
    };
    s.configurations = [staticConfiguration(s.config.voters, uncounted)];
  }
  if (list !== undefined) add(s, list);
  if (replaced || list !== undefined) adoptConfiguration(s);
}

function latest(s: RaftState): Configuration {
  return s.configurations[s.configurations.length - 1] as Configuration;
}

/** Leader only: the previous configuration, while the latest one is this leader's own and uncommitted. */
export function previousConfiguration(s: RaftState): Configuration | undefined {
  const { index } = latest(s);
  return s.configurations.length > 1 && index > s.commitIndex && index > s.termStart
    ? s.configurations[0]
    : undefined;
}

function adoptConfiguration(s: RaftState): void {
  cacheConfiguration(s);
  s.out.push({ type: "members" });
  traceMembers(s);
}

export function traceMembers(s: RaftState): void {
  s.trace.emit({ kind: "members", node: s.self, group: s.group, index: latest(s).index, voters: s.voters });
}

function cacheConfiguration(s: RaftState): void {
  const { voters, uncounted, members } = latest(s);
  s.voters = voters;
  s.uncounted = uncounted;
  s.members = members;
  // Keep replicating to a removed node, so that it learns of its removal.
  const nodes = new Set(s.configurations.flatMap((list) => list.nodes));
  nodes.delete(s.self);
  s.peers = [...nodes].sort();
  if (s.role === "leader") {
    const known = new Map(s.progress);
    s.progress.clear();
    for (const peer of s.peers) s.progress.set(peer, known.get(peer) ?? newProgress(s, peer));
  }
}

export function newProgress(s: RaftState, peer: NodeId): Progress {
  return new Progress(peer, s.log.lastIndex + 1, s.now, s.config.inFlightMessagesMax);
}

/** Stops replicating to a removed follower once it knows that its removal is committed. */
export function releaseRemoved(s: RaftState, { peer, matchIndex, commitSent }: Progress): void {
  const { index, nodes } = latest(s);
  if (nodes.includes(peer) || Math.min(matchIndex, commitSent) < index) return;
  s.progress.delete(peer);
  s.peers = s.peers.filter((other) => other !== peer);
}

/** Records a peer's handshake. @returns whether its directory id changed. */
export function onHandshake(s: RaftState, peer: NodeId, handshake: PeerHandshake): boolean {
  const before = s.handshakes.get(peer);
  s.handshakes.set(peer, handshake);
  if (before?.directory === handshake.directory) return false;
  for (const list of s.configurations) recount(s, list);
  s.votes.delete(peer);
  s.earlierVotes = s.earlierVotes.filter((voter) => voter !== peer);
  return before !== undefined;
}

// ---- Eligibility

export function isVoter(s: RaftState, node: NodeId): boolean {
  return s.voters.includes(node);
}

/** Whether the node's votes and acknowledgements count. */
export function counts(s: RaftState, node: NodeId): boolean {
  return isVoter(s, node) && !s.uncounted.has(node);
}

/** Whether this node is a voter in the latest configuration of its log. */
export function isListed(s: RaftState): boolean {
  return s.members === undefined
    ? s.voters.includes(s.self)
    : s.members.some(({ node, directory }) => node === s.self && directory === s.directoryId);
}

/** Whether this node may campaign, which requires it to be a voter according to its own log. */
export function mayLead(s: RaftState): boolean {
  if (s.members === undefined) return s.participation === "full" && isVoter(s, s.self);
  return s.participation !== "none" && isListed(s);
}

/**
 * Whether this node's log or the peer's contains a configuration. If so, the static configuration does not
 * decide who counts.
 */
function usesLogMembership(s: RaftState, node: NodeId): boolean {
  return s.members !== undefined || s.handshakes.get(node)?.listed === true;
}

/**
 * Whether this node may vote for the candidate. Its own configuration may be older than that of the
 * candidate, which knows whether the vote counts (dissertation §4.1). A replacement directory has persisted
 * all its votes since it was created.
 */
export function mayVoteFor(s: RaftState, candidate: NodeId): boolean {
  if (s.participation !== "learning") return s.participation === "full";
  return usesLogMembership(s, candidate);
}

/**
 * Whether to accept a node's messages: from a voter or, with log-based membership, from any peer that
 * completed the handshake.
 */
export function acceptsMessagesFrom(s: RaftState, node: NodeId): boolean {
  return isVoter(s, node) || usesLogMembership(s, node);
}

/**
 * Whether to consider a candidate at all. With log-based membership, the log comparison decides, not our
 * voter list.
 */
export function mayAskForVote(s: RaftState, candidate: NodeId): boolean {
  return usesLogMembership(s, candidate) || counts(s, candidate);
}

// ---- Changes

/** Whether a proposal contains no membership change, or one that is allowed now. */
export function mayPropose(s: RaftState, contents: readonly EntryContent[]): boolean {
  for (const { kind, body } of contents) {
    const members = kind === "configuration" ? membersIn(body) : undefined;
    if (members !== undefined && !(isSettled(s) && isOneVoteApart(s, members))) return false;
  }
  return true;
}

/** Whether the leader has committed an entry of its own term and the latest configuration. */
function isSettled(s: RaftState): boolean {
  return s.commitIndex >= s.termStart && s.commitIndex >= latest(s).index;
}

/**
 * Whether at most one directory gains or loses its vote, and it is not this leader's. For the static
 * configuration, the caller is responsible for the directory ids.
 */
function isOneVoteApart(s: RaftState, members: readonly Member[]): boolean {
  const votes = members.filter(({ directory }) => directory !== "");
  if (!votes.some(({ node, directory }) => node === s.self && directory === s.directoryId)) return false;
  const before = s.members?.filter(({ directory }) => directory !== "");
  const same = votes.filter(({ node, directory }) =>
    before === undefined
      ? s.voters.includes(node)
      : before.some((one) => one.node === node && one.directory === directory),
  ).length;
  return votes.length + (before ?? s.voters).length - 2 * same <= 1;
}
