import type { GroupId, NodeId } from "../base/brand.ts";
import { recordBytesMax } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Release } from "../base/releases.ts";
import { type Micros, mebibyte, millisecond, second } from "../base/units.ts";
import type { Application } from "../commitlog/application.ts";
import {
  type CommitLogLimits,
  commandsMax,
  defaultCommitLogLimits,
  sessionsCeiling,
} from "../commitlog/limits.ts";
import { isProgramName, programNameRule } from "../commitlog/program-name.ts";
import { type Address, frameBytesMax } from "../io/network.ts";
import { defaultRaftLimits, type RaftLimits } from "../raft/config.ts";
import { defaultStoreLimits, type StoreLimits } from "../storage/options.ts";
import { checkRetention, type Retention } from "./snapshot/retention.ts";

/** A voter and its address. `dLegerPeers` is a list of these. */
export interface PeerAddress {
  readonly node: NodeId;
  readonly address: Address;
}

export interface GroupConfig {
  readonly group: GroupId;
  /** All voters, including this node unless it is an observer. Bootstraps an empty directory. */
  readonly peers: readonly PeerAddress[];
  /** Learners that are never promoted. The leader adds those that are missing from the group. */
  readonly observers?: readonly PeerAddress[];
  /** Also allow 4 and 6 voters, which tolerate no more failures than 3 and 5. */
  readonly allowsEvenSizes?: boolean;
  /** Directory of the group, relative to the node's disk. */
  readonly directory: string;
  /** Bootstraps an empty directory without waiting for every voter. */
  readonly forceBootstrap: boolean;
  /** The node is joining an existing group: it waits to be accepted, and never bootstraps one. */
  readonly join?: boolean;
  /** The retention settings. Without them, all entries are kept. */
  readonly keeping?: Retention;
  /** The replicated program of this group, with a new instance for each node. A plain log has none. */
  readonly application?: Application;
  /** Set for a program that users choose, and so may not be the same on every member. */
  readonly comparesPrograms?: boolean;
  /** Set when only the nodes' own processes may write the log: why the frame protocol refuses appends, sessions and trims. */
  readonly whyClientsCannotWrite?: string;
  /**
   * The exception to that: members forward such entries to the leader, through a log client that has their node id
   * as its name. This prevents accidents; only TLS authenticates a member.
   */
  readonly isForwardedEntry?: (body: Uint8Array) => boolean;
}

/** A node's limits and timeouts. */
export interface NodeLimits extends RaftLimits, StoreLimits {
  readonly reconnectDelayMin: Micros;
  readonly reconnectDelayMax: Micros;
  /** How often a hello is repeated until it is answered, and while a group is being bootstrapped. */
  readonly helloInterval: Micros;
  /** How often a node with corrupt records asks the next peer for copies. */
  readonly repairInterval: Micros;
  /**
   * A node writes a checkpoint each time its log has grown by this much, so a start reads little more than
   * that. 0 disables them.
   */
  readonly checkpointBytes: number;
  /** An idle log writes a sync marker after this long. */
  readonly idleMarkDelay: Micros;
  /** How often to check a full disk for free space. */
  readonly roomInterval: Micros;
  /** The longest that a tail request waits for new entries before it returns empty. It also limits a query's wait. */
  readonly tailWaitMax: Micros;
  /** Appends that were accepted from clients and not yet answered. */
  readonly pendingAppendsMax: number;
  readonly pendingAppendBytesMax: number;
  /** Tail requests that wait. As many queries may wait besides. */
  readonly tailsMax: number;
  /** The leader's value is written to the log and applies on every node. */
  readonly sessionsMax: number;
  readonly sessionInFlightMax: number;
  /** In-flight requests per connection. More are rejected with `pending-full`. */
  readonly connectionRequestsMax: number;
  /** Unread responses buffered per connection. Beyond this, the connection is closed. */
  readonly connectionAnswerBytesMax: number;
  readonly connectionsMax: number;
  /** A client that has not sent its hello within this time is disconnected. */
  readonly clientHelloTimeout: Micros;
}

export interface NodeConfig {
  readonly self: NodeId;
  /** Reported in the status; 0 for a simulated node. */
  readonly processId: number;
  readonly listen: Address;
  readonly groups: readonly GroupConfig[];
  /**
   * The node accepts no client entries. It follows, votes and serves reads, and leads only as a last resort.
   */
  readonly readOnly: boolean;
  /** Holds the groups to the formats that this release reads, so that an upgrade can be rolled back. */
  readonly compatibleWith?: Release | undefined;
  readonly limits: NodeLimits;
  /** Memory for peers' copies during a repair. Default: `repairBytesDefault`. */
  readonly repairBytesMax?: number;
  /** Before an empty directory creates a group of one, wait until an existing group would have dialled this node. */
  readonly awaitsFormerGroup?: boolean;
}

/** More would gain nothing: a larger range needs two passes, whatever the chunk size. */
const repairBytesDefault = 4 * mebibyte;

export function repairBytesMax(config: NodeConfig): number {
  return config.repairBytesMax ?? repairBytesDefault;
}

export const defaultLimits: NodeLimits = {
  ...defaultRaftLimits,
  ...defaultStoreLimits,
  reconnectDelayMin: 100 * millisecond,
  reconnectDelayMax: second,
  helloInterval: 100 * millisecond,
  repairInterval: 200 * millisecond,
  checkpointBytes: 128 * mebibyte,
  idleMarkDelay: 500 * millisecond,
  roomInterval: second,
  tailWaitMax: 10 * second,
  pendingAppendsMax: 10_000,
  pendingAppendBytesMax: 32 * mebibyte,
  tailsMax: 4_096,
  sessionsMax: 10_000,
  sessionInFlightMax: 1_024,
  connectionRequestsMax: 4_096,
  connectionAnswerBytesMax: 32 * mebibyte,
  connectionsMax: 4_096,
  clientHelloTimeout: 5 * second,
};

/** Supported group sizes: odd, so that each step up tolerates one more failure, and two for migrations. */
const votersAllowed: readonly number[] = [1, 2, 3, 5, 7];

/** @throws LogError bad-configuration, describing the first problem. */
export function checkNodeConfig(config: NodeConfig): void {
  if (config.groups.length === 0) throw configError("a node needs at least one group");
  const names = new Set<string>();
  for (const group of config.groups) {
    if (names.has(group.group)) throw configError(`group ${group.group} is configured twice`);
    names.add(group.group);
    checkGroup(config.self, group);
  }
  checkLimits(config.limits);
}

export function isObserver(self: NodeId, { observers = [] }: GroupConfig): boolean {
  return observers.some(({ node }) => node === self);
}

/** Whether the node waits for its group instead of bootstrapping it. */
export function joins(self: NodeId, group: GroupConfig): boolean {
  return group.join === true || isObserver(self, group);
}

function checkGroup(self: NodeId, group: GroupConfig): void {
  const { peers, observers = [] } = group;
  const sizes = group.allowsEvenSizes === true ? [...votersAllowed, 4, 6].sort() : votersAllowed;
  if (group.join !== true && !sizes.includes(peers.length)) {
    throw configError(
      `group ${group.group} has ${peers.length} voters; supported sizes are ${sizes.join(", ")}`,
    );
  }
  const all = [...peers, ...observers];
  const ids = all.map((peer) => peer.node);
  if (new Set(ids).size !== ids.length) throw configError(`group ${group.group} lists a voter twice`);
  if (new Set(all.map((peer) => peer.address)).size !== ids.length) {
    throw configError(`group ${group.group} has two voters with the same address`);
  }
  if (group.keeping !== undefined) checkRetention(group.keeping);
  const name = group.application?.programName;
  if (name !== undefined && !isProgramName(name)) throw configError(`programName must be ${programNameRule}`);
  if (!ids.includes(self))
    throw configError(`node ${self} is not a voter of group ${group.group} (${ids.join(", ")})`);
}

function checkLimits(limits: NodeLimits): void {
  for (const [name, value] of Object.entries(limits)) {
    if (!Number.isSafeInteger(value) || value < 0)
      throw configError(`${name} is ${value}; it must be a non-negative integer`);
  }
  if (limits.electionTimeoutMin > limits.electionTimeoutMax) {
    throw configError("electionTimeoutMin is above electionTimeoutMax");
  }
  // Raft §5.6: the broadcast time must be far below the election timeout, or one late heartbeat deposes the
  // leader.
  if (limits.heartbeatInterval * 2 > limits.electionTimeoutMin) {
    throw configError("heartbeatInterval must be at most half of electionTimeoutMin");
  }
  if (limits.reserveBytes * 2 > limits.segmentBytes)
    throw configError("reserveBytes must be at most half of segmentBytes");
  if (limits.messageBytesMax + recordBytesMax > frameBytesMax) {
    throw configError(
      `messageBytesMax must leave room for one entry of the largest size in a frame of ${frameBytesMax} bytes`,
    );
  }
  for (const name of [
    "messageEntriesMax",
    "inFlightMessagesMax",
    "pendingAppendsMax",
    "sessionsMax",
  ] as const) {
    if (limits[name] < 1) throw configError(`${name} must be at least 1`);
  }
  if (limits.sessionsMax > sessionsCeiling)
    throw configError(`sessionsMax must be at most ${sessionsCeiling}`);
}

function configError(message: string): LogError {
  return new LogError("bad-configuration", message);
}

/** Voters sorted by code unit. Nodes are always iterated in this order. */
export function sortedVoters(peers: readonly PeerAddress[]): NodeId[] {
  return peers.map((peer) => peer.node).sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
}

/**
 * A node's commit log limits: the size of a client call, and the number of sessions.
 * @param program whether the entries are commands of a program.
 */
export function commitLogLimits(limits: NodeLimits, program = false): CommitLogLimits {
  const { sessionsMax, sessionInFlightMax, uncommittedEntriesMax, uncommittedBytesMax } = limits;
  const entriesMax = program ? commandsMax : defaultCommitLogLimits.appendEntriesMax;
  // Clients fill their requests up to these limits, and would retry forever one that the leader never accepts.
  const appendEntriesMax = Math.min(entriesMax, sessionInFlightMax, uncommittedEntriesMax);
  return {
    ...defaultCommitLogLimits,
    appendEntriesMax,
    appendBytesMax: Math.min(defaultCommitLogLimits.appendBytesMax, limits.pendingAppendBytesMax),
    appendRecordBytesMax: uncommittedBytesMax,
    sessionsMax,
    inFlightMax: sessionInFlightMax,
  };
}
