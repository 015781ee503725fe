import type { NodeId } from "../base/brand.ts";
import type { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type {
  ChangeMembers,
  ClientRequest,
  ClientResponse,
  LogEntry,
  MemberStatus,
  NodeStatus,
  ProgramQuery,
} from "../commitlog/protocol.ts";
import type { Address, CloseReason } from "../io/network.ts";
import type { Result } from "./append-frame.ts";

/**
 * Which node a read goes to: the leader, a follower, any that is connected, or the named one. Reads are linearizable
 * on every node; the choice spreads load.
 */
export type Target = "leader" | "follower" | "any" | { readonly node: NodeId };

/** The request of a call other than an append. */
export type CallRequest =
  | {
      readonly kind: "get";
      readonly index: number;
      readonly linearizable: boolean;
      readonly outcomes?: boolean;
    }
  | ({ readonly kind: "query" } & ProgramQuery)
  | ({ readonly kind: "waiting-query"; readonly waitUntil: Micros } & ProgramQuery)
  | { readonly kind: "read-index" }
  | { readonly kind: "status" }
  | { readonly kind: "transfer"; readonly to: NodeId }
  | { readonly kind: "trim"; readonly before: number }
  | { readonly kind: "accept-loss"; readonly last: number; readonly force: boolean }
  | { readonly kind: "members" }
  | { readonly kind: "change-members"; readonly change: ChangeMembers["change"] }
  | { readonly kind: "set-read-only"; readonly readOnly: boolean };

/** The response to such a call. */
export type CallResponse =
  | { readonly kind: "get"; readonly entry: LogEntry }
  | { readonly kind: "query"; readonly answer: Uint8Array }
  | { readonly kind: "read-index"; readonly index: number }
  | { readonly kind: "status"; readonly status: NodeStatus }
  | { readonly kind: "transfer" }
  | { readonly kind: "trim"; readonly first: number }
  | { readonly kind: "members"; readonly members: readonly MemberStatus[] }
  | { readonly kind: "set-read-only" };

/** The parameters of a tail. */
export interface TailPlan {
  readonly from: number;
  /** If the entries at `from` have been deleted, start at the first available one. */
  readonly orFirst: boolean;
  /** The caller has received the entry before `from`, so a log without it is not the one that it has read. */
  readonly resumes: boolean;
  /** With `resumes`: the term of that entry, if the caller knows it. A restored log has another entry at a lost index. */
  readonly afterTerm?: number | undefined;
  /**
   * What happens to the commands that the log's program has refused. With "marked", each entry reports it, and the log
   * must run a program. With "included", all entries are delivered as they are stored.
   */
  readonly refused: "marked" | "omitted" | "included";
  /** Whether a response that covers only internal entries is delivered too, as an empty batch. */
  readonly reportsProgress?: boolean;
  readonly target: Target;
  readonly entriesMax: number;
  readonly bytesMax: number;
  /** How long a node may hold a request for which there is no entry yet. */
  readonly wait: Micros;
}

/** The inputs of the client state machine. The driver gives each call a unique number. */
export type ClientEvent =
  | {
      readonly type: "append";
      readonly now: Micros;
      readonly call: number;
      readonly bodies: readonly Uint8Array[];
      readonly deadline: Micros;
    }
  | {
      readonly type: "ask";
      readonly now: Micros;
      readonly call: number;
      readonly request: CallRequest;
      readonly target: Target;
      readonly deadline: Micros;
      /** If set, the deadline moves to this long after data has last arrived on the request's connection. */
      readonly silenceMax?: Micros | undefined;
    }
  | { readonly type: "tail"; readonly now: Micros; readonly call: number; readonly plan: TailPlan }
  | { readonly type: "pause"; readonly now: Micros; readonly call: number; readonly paused: boolean }
  /**
   * Cancels a call. A tail ends silently. Others fail with `cancelled`, or `outcome-unknown` if an append may
   * have happened.
   */
  | { readonly type: "cancel"; readonly now: Micros; readonly call: number }
  /** The caller knows which node leads. */
  | { readonly type: "leader-hint"; readonly now: Micros; readonly leader: NodeId }
  /** Answers a `flush` effect, at the end of a batch of calls and frames. */
  | { readonly type: "flush"; readonly now: Micros }
  | { readonly type: "tick"; readonly now: Micros }
  | {
      readonly type: "opened";
      readonly now: Micros;
      readonly connection: number;
      /** The authenticated identity of the other end, if any. */
      readonly node?: NodeId;
    }
  | { readonly type: "progress"; readonly now: Micros; readonly connection: number }
  | {
      readonly type: "frame";
      readonly now: Micros;
      readonly connection: number;
      readonly response: ClientResponse;
    }
  | {
      readonly type: "closed";
      readonly now: Micros;
      readonly connection: number;
      readonly reason: CloseReason;
    }
  /** Fails every call and closes every connection. */
  | { readonly type: "close"; readonly now: Micros };

/** The outputs of the client state machine, to be executed in order. */
export type ClientEffect =
  | { readonly type: "connect"; readonly connection: number; readonly address: Address }
  | { readonly type: "send"; readonly connection: number; readonly request: ClientRequest }
  | { readonly type: "disconnect"; readonly connection: number }
  /** Send a `flush` event once the pending input was delivered. */
  | { readonly type: "flush" }
  | ({ readonly type: "appended"; readonly call: number } & Result)
  | { readonly type: "answered"; readonly call: number; readonly response: CallResponse }
  | {
      readonly type: "entries";
      readonly call: number;
      readonly entries: readonly LogEntry[];
      readonly next: number;
      readonly commitIndex: number;
    }
  /** The call has failed. No further effects follow for it. */
  | { readonly type: "failed"; readonly call: number; readonly error: LogError }
  /** An append was rejected with `pending-full`, and the queue now has space again. */
  | { readonly type: "drained" };

/** The context of one step: the time and the effect list. */
export interface Turn {
  readonly now: Micros;
  readonly out: ClientEffect[];
}
