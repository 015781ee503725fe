import type { GroupId, NodeId } from "../base/brand.ts";
import type { Entry } from "../base/entry.ts";
import type { FaultCode } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { ObjectEvent } from "./events.ts";

/** The version of the event schema. Incremented when an event changes its meaning. */
export const traceVersion = 1;

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/**
 * The node state, which limits its participation. `wiped` and `damaged` (corrupt) nodes neither vote nor
 * lead.
 */
export type Standing = "member" | "wiped" | "damaged" | "failed";

/**
 * The write mode: whether a node accepts client entries. An operator may set `read-only`; `full` means the
 * disk is full.
 */
export type Intake = "open" | "read-only" | "full";

interface At {
  readonly node: NodeId;
  readonly group: GroupId;
}

/** A group opened its data directory and recovered this state. */
export interface RecoveredEvent extends At {
  readonly kind: "recovered";
  readonly standing: Standing;
  readonly term: number;
  readonly votedFor: NodeId | "";
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly chainCrc: number;
  /** Bytes truncated from a torn tail. */
  readonly tornBytes: number;
  /** The directory id. */
  readonly directory?: string;
  /** The last index covered by the restored snapshot; omitted if there is none. */
  readonly restoredIndex?: number;
  /** The first index read, if a checkpoint let recovery skip earlier entries. */
  readonly readFrom?: number;
}

export interface RoleEvent extends At {
  readonly kind: "role";
  readonly term: number;
  readonly role: Role;
  readonly leader: NodeId | "";
  readonly lastIndex: number;
  /** Why: "timeout", "higher-term", "quorum", "check-quorum", "transfer", "hint", "start", ... */
  readonly reason: string;
}

/** A granted vote took effect: the response was sent, or the candidate counted its own vote. */
export interface VoteEvent extends At {
  readonly kind: "vote";
  readonly term: number;
  readonly candidate: NodeId;
}

/** A vote request was rejected. */
export interface VoteRefusedEvent extends At {
  readonly kind: "vote-refused";
  readonly term: number;
  readonly candidate: NodeId;
  /**
   * `log`: the candidate's log is less up to date than the voter's (Raft §5.4.1). `other`: any other rule.
   */
  readonly why: "log" | "other";
}

/** Term and vote are durable. */
export interface HardStateEvent extends At {
  readonly kind: "hard-state";
  readonly term: number;
  readonly votedFor: NodeId | "";
}

/** Entries were added at the end of the log (not yet durable). */
export interface AppendEvent extends At {
  readonly kind: "append";
  readonly term: number;
  readonly entries: readonly Entry[];
}

/** The log was truncated: `from` and all later entries were removed. */
export interface TruncateEvent extends At {
  readonly kind: "truncate";
  readonly from: number;
}

/** A node is writing a snapshot as of `index`. `written` means that it is durable under its final name. */
export interface SnapshotEvent extends At {
  readonly kind: "snapshot";
  readonly change: "begun" | "written" | "given-up";
  readonly index: number;
}

/**
 * A snapshot from the leader replaced the state, and also the log unless that contained the snapshot's last
 * entry.
 */
export interface RestoredEvent extends At {
  readonly kind: "restored";
  readonly index: number;
  readonly term: number;
  readonly chainCrc: number;
  readonly replaced: boolean;
}

/** A committed entry moved the start of the log to `first` on all nodes. */
export interface StartEvent extends At {
  readonly kind: "start";
  readonly first: number;
}

/** The node adopted the configuration in the entry at `index`; -1 means the static configuration. */
export interface MembersEvent extends At {
  readonly kind: "members";
  readonly index: number;
  /** The voters' names, sorted. */
  readonly voters: readonly NodeId[];
}

/** The disk reported everything up to `index` as synced. */
export interface SyncEvent extends At {
  readonly kind: "sync";
  readonly index: number;
}

/** The node acknowledged to the leader of `term` that all entries up to `index` are durable. */
export interface MatchEvent extends At {
  readonly kind: "match";
  readonly term: number;
  readonly index: number;
}

/** The node learned or decided (as `leader`) that everything up to `index` is committed. */
export interface CommitEvent extends At {
  readonly kind: "commit";
  readonly term: number;
  readonly index: number;
  readonly leader: boolean;
}

/** Committed entries reached the state machine, in order. */
export interface ApplyEvent extends At {
  readonly kind: "apply";
  readonly entries: readonly Entry[];
}

/** A client's linearizable read has reached the node. */
export interface ReadArrivedEvent extends At {
  readonly kind: "read-arrived";
  /** Identifies it within the process and the group. */
  readonly request: number;
}

/** A linearizable read was confirmed at `index`. */
export interface ReadEvent extends At {
  readonly kind: "read";
  readonly request?: number;
  readonly term: number;
  readonly index: number;
}

/** A leader stepped down with linearizable reads still unconfirmed. */
export interface ReadsAbortedEvent extends At {
  readonly kind: "reads-aborted";
  readonly term: number;
  readonly count: number;
}

export interface SessionEvent extends At {
  readonly kind: "session";
  readonly session: number;
  readonly change: "opened" | "evicted";
}

/** A retried append was answered with the index of its first attempt. */
export interface DuplicateEvent extends At {
  readonly kind: "duplicate";
  readonly session: number;
  readonly sequence: number;
  readonly index: number;
}

/** A request from a client or peer was rejected. */
export interface RefuseEvent extends At {
  readonly kind: "refuse";
  readonly code: FaultCode;
  readonly peer: string;
}

export interface TransferEvent extends At {
  readonly kind: "transfer";
  readonly term: number;
  readonly to: NodeId;
  readonly change: "begun" | "sent" | "done" | "failed";
  /** With `begun`: the transfer is aborted after this long. */
  readonly timeout?: Micros;
  /** With `begun`: why the leader hands over without a request. */
  readonly reason?: TransferReason;
}

/** The leader's disk is slow or full, or the leader is read-only. */
export type TransferReason = "slow" | "full" | "read-only";

/** A node has adapted its election timeouts to the delays that it measures. */
export interface TimeoutsEvent extends At {
  readonly kind: "timeouts";
  /** What it adds to the configured ones. */
  readonly extension: Micros;
}

/**
 * A record that may have been acknowledged is corrupt. `mended`: repaired from a peer's copy. `cut`:
 * truncated.
 */
export interface DamageEvent extends At {
  readonly kind: "damage";
  readonly from: number;
  readonly to: number;
  readonly change: "found" | "mended" | "cut";
}

/**
 * The node has found that it lacks retained entries between `from` and `to`, or that no member has them. Both are -1
 * once it has every entry again.
 */
export interface GapsEvent extends At {
  readonly kind: "gaps";
  readonly change: "incomplete" | "lost" | "complete";
  readonly from: number;
  readonly to: number;
}

/** The node state changed: the node bootstrapped, was found wiped, was repaired, or failed. */
export interface StandingEvent extends At {
  readonly kind: "standing";
  readonly standing: Standing;
  readonly reason: string;
}

/** The write mode changed. Not emitted at startup if the mode is `open`. */
export interface IntakeEvent extends At {
  readonly kind: "intake";
  readonly intake: Intake;
  /** Disk space left for client entries, in bytes; Number.MAX_SAFE_INTEGER if unlimited. */
  readonly room: number;
}

/** A node's bounded queues. Each has its own limit. */
export type Backlog =
  | "tails"
  | "reads"
  | "in-flight-bytes"
  | "uncommitted-bytes"
  | "unsynced-bytes"
  | "appends"
  | "append-bytes"
  | "connection-requests"
  | "connection-answer-bytes";

/**
 * A queue reached a new maximum for its process, leader, connection or replica. Emitted only for detailed
 * traces.
 */
export interface BacklogEvent extends At {
  readonly kind: "backlog";
  readonly what: Backlog;
  readonly size: number;
  /** The size of the latest item, which by itself may exceed the limit. */
  readonly last: number;
}

/** A disk operation failed. */
export interface DiskEvent extends At {
  readonly kind: "disk";
  readonly code: string;
  readonly operation: string;
}

/** A peer connected or was rejected. */
export interface PeerEvent extends At {
  readonly kind: "peer";
  /** Empty if the peer did not identify itself. */
  readonly peer: NodeId | "";
  /** `surplus`: a connection was closed because there were too many of its kind. */
  readonly change: "connected" | "incarnation-changed" | "refused" | "surplus";
  readonly reason: string;
}

/** The node closed a client's connection. */
export interface ClientEvent extends At {
  readonly kind: "client";
  /** The name that the client reported; may be empty. */
  readonly name: string;
  /** `unread`: its unread responses exceeded the node's buffer limit. */
  readonly change: "unread";
  readonly reason: string;
}

/** An external event: a fault injected by the simulator, a crash, or a start. */
export interface FaultEvent {
  readonly kind: "fault";
  readonly node: NodeId | "";
  /** "crash", "restart", "pause", "partition", "heal", "loss", "torn-write", ... */
  readonly fault: string;
  readonly detail: string;
}

/** A service's event, with the process that emitted it. `group` is empty. Only the simulator traces these. */
export interface ServiceEvent extends ObjectEvent, At {
  readonly kind: "service";
}

/** An event that a node, a client or the simulator reports. Its `kind` identifies the variant. */
export type TraceEvent =
  | RecoveredEvent
  | RoleEvent
  | VoteEvent
  | VoteRefusedEvent
  | HardStateEvent
  | AppendEvent
  | TruncateEvent
  | SyncEvent
  | SnapshotEvent
  | RestoredEvent
  | StartEvent
  | MembersEvent
  | MatchEvent
  | CommitEvent
  | ApplyEvent
  | ReadArrivedEvent
  | ReadEvent
  | ReadsAbortedEvent
  | SessionEvent
  | DuplicateEvent
  | RefuseEvent
  | TransferEvent
  | TimeoutsEvent
  | DamageEvent
  | GapsEvent
  | StandingEvent
  | IntakeEvent
  | BacklogEvent
  | DiskEvent
  | PeerEvent
  | ClientEvent
  | ServiceEvent
  | FaultEvent;

export type TraceKind = TraceEvent["kind"];

/** The sink for core's events. Checkers, the trace hash, reports, logs and metrics all consume it. */
export interface Trace {
  /**
   * Whether hot-path events (append, sync, match, commit, apply) are wanted. If not, core does not allocate
   * them.
   */
  readonly detailed: boolean;
  /** Whether to emit events for the entries that are applied during recovery. */
  readonly gapless?: boolean;
  emit(event: TraceEvent): void;
}
