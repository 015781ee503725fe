import type { GroupId, NodeId } from "../base/brand.ts";
import { type FaultCode, LogError, type Retry } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { Address } from "../io/network.ts";
import type { Intake, Role, Standing } from "../io/trace.ts";
import type { Member, MembersChange } from "../raft/members.ts";

/**
 * The protocol between clients and nodes, on connections of the "client" service. A client starts with a
 * hello and waits for the response. A connection's requests are processed in order; responses carry the
 * request id and may arrive in any order. A connection serves the one group named in its hello.
 */
export const clientVersion = 6;

export type ClientRequest =
  | ClientHello
  | OpenSession
  | Append
  | Get
  | Tail
  | ReadIndex
  | Query
  | WaitingQuery
  | CancelQuery
  | Status
  | TransferLeadership
  | SetReadOnly
  | Trim
  | AcceptLoss
  | Members
  | ChangeMembers
  | Ping;

export type ClientResponse =
  | ServerHello
  | SessionOpened
  | Appended
  | EntryFound
  | Entries
  | ReadIndexConfirmed
  | QueryAnswered
  | QueryExpired
  | StatusReport
  | Transferred
  | ReadOnlySet
  | Trimmed
  | MembersReport
  | Pong
  | Fault;

/** A client's first frame. It keeps the layout of version 1 in all versions. */
export interface ClientHello {
  readonly type: "client-hello";
  readonly requestId: number;
  readonly versionLow: number;
  readonly versionHigh: number;
  readonly group: GroupId;
  /** The cluster that the client expects, as 32 hex digits; empty for any. */
  readonly cluster: string;
  /** For logs; may be empty. */
  readonly name: string;
  /** Credentials, as text; empty for none. */
  readonly token: string;
}

export interface OpenSession {
  readonly type: "open-session";
  readonly requestId: number;
}

export interface Append {
  readonly type: "append";
  readonly requestId: number;
  /** 0 for an append outside a session; then firstSequence is 0 too. */
  readonly session: number;
  /** The first body's sequence within the session, from 1; the others follow it. */
  readonly firstSequence: number;
  /** At least one. Decoded ones are views into the frame. */
  readonly bodies: readonly Uint8Array[];
}

export interface Get {
  readonly type: "get";
  readonly requestId: number;
  readonly index: number;
  /** If false, the node responds from its own committed state, which may be stale. */
  readonly linearizable: boolean;
  /** Report whether the program refused the entry. Since version 6. */
  readonly outcomes?: boolean;
}

export interface Tail {
  readonly type: "tail";
  readonly requestId: number;
  readonly from: number;
  readonly entriesMax: number;
  /** Body bytes. A single larger entry is still sent. */
  readonly bytesMax: number;
  /** How long the node may wait for the first entry before it returns an empty response. */
  readonly waitMicros: Micros;
  /**
   * If false, an empty response reflects only the node's own view. A node that is not receiving new entries
   * (it has failed, is corrupt, or has no leader) responds with `unavailable` instead, and the tail moves to
   * another node.
   */
  readonly linearizable: boolean;
  /** As in `Get`. */
  readonly outcomes?: boolean;
}

export interface ReadIndex {
  readonly type: "read-index";
  readonly requestId: number;
}

export interface ProgramQuery {
  /** The name of the program that must answer, and that the log must have recorded; empty for any. */
  readonly program: string;
  /** JSON. */
  readonly input: Uint8Array;
}

/** A linearizable read of the program's state. Since version 6. */
export interface Query extends ProgramQuery {
  readonly type: "query";
  readonly requestId: number;
}

/** A query that the node holds while the program answers "not yet". Since release 0.6. */
export interface WaitingQuery extends ProgramQuery {
  readonly type: "waiting-query";
  readonly requestId: number;
  /** The node may end the wait earlier. */
  readonly waitMicros: Micros;
}

/** Fails the waiting query with this request id, if it is still unanswered. It has no response of its own. */
export interface CancelQuery {
  readonly type: "cancel-query";
  readonly requestId: number;
}

export interface Status {
  readonly type: "status";
  readonly requestId: number;
}

export interface TransferLeadership {
  readonly type: "transfer";
  readonly requestId: number;
  readonly to: NodeId;
}

/** Makes the receiving node read-only or writable, until its process exits. */
export interface SetReadOnly {
  readonly type: "set-read-only";
  readonly requestId: number;
  readonly readOnly: boolean;
}

/** Allows the entries before an index to be deleted. Since version 3. */
export interface Trim {
  readonly type: "trim";
  readonly requestId: number;
  readonly before: number;
}

/** Moves the log's start past entries that no member has. The response is that of `trim`. Since release 0.5. */
export interface AcceptLoss {
  readonly type: "accept-loss";
  readonly requestId: number;
  /** The last of the lost entries. */
  readonly last: number;
  /** Proceed although a member has not reported, or earlier entries still exist. */
  readonly force: boolean;
}

/** Lists the group's members. The leader has the most complete information. */
export interface Members {
  readonly type: "members";
  readonly requestId: number;
}

/** Adds or removes a member. The response is that of `members`, sent once the change is committed. */
export interface ChangeMembers {
  readonly type: "change-members";
  readonly requestId: number;
  readonly change: MembersChange;
}

export interface Ping {
  readonly type: "ping";
  readonly requestId: number;
}

/** The limits that a node imposes on one client. */
export interface ServerLimits {
  readonly entryBodyBytesMax: number;
  readonly appendEntriesMax: number;
  readonly appendBytesMax: number;
  readonly inFlightMax: number;
}

export interface ServerHello {
  readonly type: "server-hello";
  readonly requestId: number;
  readonly version: number;
  readonly node: NodeId;
  readonly group: GroupId;
  /** 32 hex digits; empty until the group is bootstrapped. */
  readonly cluster: string;
  /** The id of the node's directory. */
  readonly directoryId: string;
  /** The leader that the node knows of; empty when it knows none. */
  readonly leader: NodeId | "";
  readonly leaderAddress: Address;
  readonly limits: ServerLimits;
  /** The group's nodes, from version 5 on. */
  readonly nodes?: readonly NodeAddress[];
}

export interface NodeAddress {
  readonly node: NodeId;
  readonly address: Address;
}

export interface SessionOpened {
  readonly type: "session-opened";
  readonly requestId: number;
  readonly session: number;
}

/** Consecutive indexes of one term. */
export interface IndexRun {
  readonly first: number;
  readonly count: number;
  readonly term: number;
}

/**
 * All entries of the append are committed. The runs are in the order of its bodies; there are several if a
 * retry found some entries already in the log.
 */
export interface Appended {
  readonly type: "appended";
  readonly requestId: number;
  readonly runs: readonly IndexRun[];
  /** The program's outcome for each entry; undefined if it is no longer known. Decoded ones are views. */
  readonly outcomes?: readonly (Uint8Array | undefined)[];
}

export interface LogEntry {
  readonly index: number;
  readonly term: number;
  /** Decoded ones are views into the frame: copy a small one before keeping it. */
  readonly body: Uint8Array;
  /** Present if the request asked for outcomes. */
  readonly refused?: boolean;
}

export interface EntryFound {
  readonly type: "entry";
  readonly requestId: number;
  readonly entry: LogEntry;
}

/** Data entries from the requested index on; internal ones are skipped, and `next` moves past them. */
export interface Entries {
  readonly type: "entries";
  readonly requestId: number;
  /** The index for the next tail request. */
  readonly next: number;
  readonly commitIndex: number;
  readonly entries: readonly LogEntry[];
}

export interface ReadIndexConfirmed {
  readonly type: "read-index-confirmed";
  readonly requestId: number;
  readonly index: number;
}

export interface QueryAnswered {
  readonly type: "query-answered";
  readonly requestId: number;
  /** Encoded like the outcome of a `Program`. */
  readonly answer: Uint8Array;
}

/** The node has ended the wait of a query, and the program still answers "not yet". */
export interface QueryExpired {
  readonly type: "query-expired";
  readonly requestId: number;
  /** The program's answer for that case. */
  readonly answer: Uint8Array;
}

/** One node's view of its group, as `LogClient.status` returns it. */
export interface NodeStatus {
  readonly id: NodeId;
  readonly group: GroupId;
  readonly cluster: string;
  readonly role: Role;
  readonly standing: Standing;
  readonly term: number;
  /** "" if the node knows no leader. */
  readonly leader: NodeId | "";
  readonly commitIndex: number;
  readonly lastIndex: number;
  readonly chainCrc: number;
  /** Entries between the commit index and what the node has applied. */
  readonly lag: number;
  /** Whether `intake` is "read-only", as set by an operator. */
  readonly readOnly: boolean;
  /**
   * The write mode: whether the node accepts client entries and has space for them. A failed disk is reported
   * in `standing` instead. A version 1 node reports all three cases as "read-only".
   */
  readonly intake: Intake;
  readonly voters: readonly NodeId[];
  /** 0 for a simulated node. */
  readonly pid: number;
}

export interface StatusReport {
  readonly type: "status-report";
  readonly requestId: number;
  readonly status: NodeStatus;
}

export interface Transferred {
  readonly type: "transferred";
  readonly requestId: number;
}

export interface ReadOnlySet {
  readonly type: "read-only-set";
  readonly requestId: number;
}

/** The log's new start: after the latest snapshot before the requested index. */
export interface Trimmed {
  readonly type: "trimmed";
  readonly requestId: number;
  readonly first: number;
}

/** A member, as the responding node sees it. */
export interface MemberStatus extends Member {
  /** The id of the directory that has recently responded as this member; "" if there is none. */
  readonly answers: string;
  /** How many entries it is behind the leader; -1 if unknown. */
  readonly lag: number;
  /** A human-readable reason why it is not voting; "" if it is. */
  readonly reason: string;
}

export interface MembersReport {
  readonly type: "members-report";
  readonly requestId: number;
  /** Sorted by node. */
  readonly members: readonly MemberStatus[];
}

export interface Pong {
  readonly type: "pong";
  readonly requestId: number;
}

/** The request failed. In response to a hello, this is the connection's last frame. */
export interface Fault {
  readonly type: "fault";
  readonly requestId: number;
  readonly code: FaultCode;
  readonly retry: Retry;
  /** Human-readable, at most 256 characters. */
  readonly message: string;
  /** The leader that the node knows of; empty when it knows none. */
  readonly leader: NodeId | "";
  readonly leaderAddress: Address;
  /** For `index-below-start`: the first index of the log. */
  readonly firstIndex?: number;
}

/** The leader as a node knows it. Both fields are empty if it knows none. */
export interface LeaderHint {
  readonly leader: NodeId | "";
  readonly leaderAddress: Address;
}

export const noLeader: LeaderHint = { leader: "", leaderAddress: "" };

export function faultOf(requestId: number, error: LogError, hint: LeaderHint = noLeader): Fault {
  const { code, retry, message, firstIndex } = error;
  const { leader, leaderAddress } = hint;
  const fault = { type: "fault", requestId, code, retry, message, leader, leaderAddress } as const;
  return code === "index-below-start" ? { ...fault, firstIndex: firstIndex ?? 0 } : fault;
}

export function errorOf(fault: Fault): LogError {
  return new LogError(fault.code, fault.message, { retry: fault.retry, firstIndex: fault.firstIndex });
}

/** What a node reports about itself in the handshake. */
export interface ServerIdentity extends LeaderHint {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly cluster: string;
  readonly directoryId: string;
  readonly limits: ServerLimits;
  readonly nodes?: readonly NodeAddress[];
}

/** Responds to a hello with our own, or with a fault that describes the mismatch. */
export function respondToHello(hello: ClientHello, self: ServerIdentity): ServerHello | Fault {
  const refuse = (code: FaultCode, message: string): Fault =>
    faultOf(hello.requestId, new LogError(code, message), self);
  if (hello.versionLow > clientVersion || hello.versionHigh < clientVersion) {
    const versions = `client speaks ${hello.versionLow} to ${hello.versionHigh}, node ${clientVersion}`;
    const remedy = hello.versionHigh < clientVersion ? ": upgrade the client to 0.5 or later" : "";
    return refuse("wrong-version", `${versions}${remedy}`);
  }
  if (hello.group !== self.group) {
    return refuse("unknown-group", `client wants group ${hello.group}, node serves ${self.group}`);
  }
  if (isOtherCluster(hello.cluster, self.cluster)) {
    return faultOf(hello.requestId, wrongCluster(hello.cluster, self.cluster), self);
  }
  return { type: "server-hello", requestId: hello.requestId, version: clientVersion, ...self };
}

/**
 * Whether a node's cluster differs from the one that the client expects. An empty value matches anything: the
 * client accepts any cluster, or the node is not bootstrapped yet.
 */
export function isOtherCluster(wanted: string, actual: string): boolean {
  return wanted !== actual && wanted !== "" && actual !== "";
}

export const afterRestoreRemedy =
  "If the group was restored, create a new client, and reset saved positions as the restore has printed";

export function wrongCluster(wanted: string, actual: string): LogError {
  return new LogError(
    "wrong-cluster",
    `client wants cluster ${wanted}, node belongs to ${actual}. ${afterRestoreRemedy}`,
  );
}

/** @returns the indexes as the fewest runs, in order. `terms` gives the term of the entry at an index. */
export function runsOf(indexes: readonly number[], terms: (index: number) => number): IndexRun[] {
  const runs: { first: number; count: number; term: number }[] = [];
  let run: { first: number; count: number; term: number } | undefined;
  for (const index of indexes) {
    const term = terms(index);
    if (run !== undefined && run.term === term && run.first + run.count === index) run.count += 1;
    else {
      run = { first: index, count: 1, term };
      runs.push(run);
    }
  }
  return runs;
}

/** The entries that the program has applied, without their marks. */
export function withoutRefused(entries: readonly LogEntry[]): LogEntry[] {
  return entries
    .filter(({ refused }) => refused !== true)
    .map(({ index, term, body }) => ({ index, term, body }));
}
