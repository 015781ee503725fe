import type { NodeId } from "../base/brand.ts";
import type { Entry, EntryContent, LogEnd, TermRun } from "../base/entry.ts";
import type { FaultCode } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { Intake } from "../io/trace.ts";
import type { MembersAt } from "./members.ts";
import type { Message } from "./message.ts";

/** What must survive a crash besides the log. Source: Raft figure 2, "persistent state on all servers". */
export interface HardState {
  readonly term: number;
  readonly votedFor: NodeId | "";
}

/** The state recovered from disk. */
export interface RaftStart {
  readonly hardState: HardState;
  readonly end: LogEnd;
  /** The end of the removed prefix, if the log has been trimmed. */
  readonly start?: LogEnd;
  /** The directory id. */
  readonly directory?: string;
  /** The latest configurations in the log and the one in its snapshot, in ascending order. */
  readonly members?: readonly MembersAt[];
  /** Ascending; covers every entry of the log. */
  readonly terms: readonly TermRun[];
  /** The last index known to be committed, if any. */
  readonly commitIndex?: number;
}

/**
 * - `full`: votes and leads.
 * - `learning`: a learner, that is, a new node or one whose directory was replaced. It accepts entries, votes
 *   if the candidate's log may list it as a voter, and can lead once its own log does.
 * - `none`: a corrupt or failed node. It neither votes nor campaigns, but still accepts entries.
 */
export type Participation = "full" | "learning" | "none";

/** The inputs of the Raft state machine. `now` is the turn's monotonic time. */
export type RaftEvent =
  | { readonly type: "start"; readonly now: Micros }
  | { readonly type: "tick"; readonly now: Micros }
  /** The timer for the next `tick` fired `span` late, because the process did not run. */
  | { readonly type: "stalled"; readonly now: Micros; readonly span: Micros }
  /** A peer took `span` to answer a probe. */
  | { readonly type: "round-trip"; readonly now: Micros; readonly peer: NodeId; readonly span: Micros }
  | { readonly type: "receive"; readonly now: Micros; readonly from: NodeId; readonly message: Message }
  /**
   * Client entries, in order, appended or rejected as a whole. Effects refer to them by `request`. `more`
   * means that further proposals may follow in this turn: nothing is sent until `flush`, so they are batched.
   */
  | {
      readonly type: "propose";
      readonly now: Micros;
      readonly request: number;
      readonly contents: readonly EntryContent[];
      readonly more?: boolean;
    }
  /** The turn's last proposal was submitted: send the pending entries. */
  | { readonly type: "flush"; readonly now: Micros }
  /** The current log is durable up to `index`. */
  | { readonly type: "synced"; readonly now: Micros; readonly index: number }
  /** The hard state of the latest `save` effect is durable. Not sent while a later save is in flight. */
  | { readonly type: "saved"; readonly now: Micros }
  /**
   * The result of a `load` effect; empty if the entries were truncated in the meantime. `before` is the log
   * end that precedes the first entry.
   */
  | {
      readonly type: "loaded";
      readonly now: Micros;
      readonly peer: NodeId;
      readonly before: LogEnd;
      readonly entries: readonly Entry[];
    }
  /** A linearizable read, on any node. Results in `read-ready` or `read-failed`. */
  | { readonly type: "read"; readonly now: Micros; readonly request: number }
  | { readonly type: "transfer"; readonly now: Micros; readonly request: number; readonly to: NodeId }
  /** The connection to a peer was reset or refused: its process is probably gone. */
  | { readonly type: "peer-lost"; readonly now: Micros; readonly peer: NodeId }
  /** The connection to a peer is back: retransmit what was in flight. */
  | { readonly type: "peer-up"; readonly now: Micros; readonly peer: NodeId }
  /** A peer sent its handshake, with its directory id. `listed`: its log contains a configuration. */
  | {
      readonly type: "greeted";
      readonly now: Micros;
      readonly peer: NodeId;
      readonly directory: string;
      readonly listed: boolean;
    }
  /**
   * Whether a peer's votes and acknowledgements count: false if its directory id is not the one that the
   * group knows. Applies until the log contains a configuration.
   */
  | { readonly type: "peer-counts"; readonly now: Micros; readonly peer: NodeId; readonly counts: boolean }
  /** This node's write mode changed. */
  | { readonly type: "intake"; readonly now: Micros; readonly intake: Intake }
  /** Committed entries up to and including `start` were removed from disk. */
  | { readonly type: "trimmed"; readonly now: Micros; readonly start: LogEnd }
  /** A snapshot of the committed state up to `end` is durable and has been restored. */
  | {
      readonly type: "restored";
      readonly now: Micros;
      readonly end: LogEnd;
      /** The configuration as of `end`, if the log had one. */
      readonly members?: MembersAt;
    }
  /**
   * Peers' copies of corrupt entries, in order. They supply the exact terms, for which only bounds were
   * known.
   */
  | { readonly type: "learned"; readonly now: Micros; readonly records: readonly Entry[] }
  /** `intactTo`: the last index before any corruption; Infinity if there is none. */
  | {
      readonly type: "participation";
      readonly now: Micros;
      readonly participation: Participation;
      readonly intactTo?: number;
    };

/** The outputs of the Raft state machine, to be executed in order. */
export type Effect =
  /**
   * Write and sync term and vote. Messages emitted after this must be held until it is durable. Completed by
   * `saved`.
   */
  | { readonly type: "save"; readonly hardState: HardState }
  /**
   * Append the entries and sync; completed by `synced`. Messages emitted after this may be sent immediately.
   */
  | { readonly type: "append"; readonly entries: readonly Entry[] }
  /** Truncate the log from `from` on. Syncs of truncated entries are never reported. */
  | { readonly type: "truncate"; readonly from: number; readonly before: LogEnd }
  /** Replace the log with an empty one that starts after `end`; completed by `synced`. */
  | { readonly type: "replace"; readonly end: LogEnd }
  /**
   * The peer needs entries that were removed, so it needs a snapshot. Repeated until it has reached the log's
   * start.
   */
  | { readonly type: "behind"; readonly peer: NodeId }
  | { readonly type: "send"; readonly to: NodeId; readonly message: Message }
  /** Read entries from disk for a lagging peer: from `first`, at most `bytes`, but at least one entry. */
  | { readonly type: "load"; readonly peer: NodeId; readonly first: number; readonly bytes: number }
  /** Entries up to `index` are committed. */
  | { readonly type: "commit"; readonly index: number }
  /** The proposal was appended at `first`..; it is not committed yet. */
  | { readonly type: "proposed"; readonly request: number; readonly entries: readonly Entry[] }
  /** The proposal was rejected; nothing was appended. */
  | { readonly type: "propose-failed"; readonly request: number; readonly code: FaultCode }
  /** The state machine may answer the read once it has applied `index`. */
  | { readonly type: "read-ready"; readonly request: number; readonly index: number }
  | { readonly type: "read-failed"; readonly request: number; readonly code: FaultCode }
  | { readonly type: "transferred"; readonly request: number; readonly code: FaultCode | "ok" }
  /** The latest configuration changed; see `view`. */
  | { readonly type: "members" }
  /** The role, term or known leader changed; see `view`. */
  | { readonly type: "role"; readonly reason: string }
  /**
   * Two logs differ where Raft guarantees that they cannot, so this node's disk or a peer's is faulty. The
   * node must stop participating.
   */
  | { readonly type: "diverged"; readonly index: number };
