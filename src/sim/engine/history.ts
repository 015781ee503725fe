import type { GroupId } from "../../core/base/brand.ts";
import type { Micros } from "../../core/base/units.ts";

/**
 * A history holds the operations as clients saw them. It is the input of the checkers that know nothing about
 * Raft. The simulator's workload records one, and so does any test that drives real nodes.
 *
 * - `ok`: succeeded. The operation holds the result.
 * - `failed`: definitely had no effect.
 * - `unknown`: may have taken effect, or still may; `returnedAt` is Infinity. Also the outcome of a call in
 *   flight.
 */
export type Outcome = "ok" | "failed" | "unknown";

interface Call {
  readonly client: number;
  readonly invokedAt: Micros;
  returnedAt: Micros;
  outcome: Outcome;
}

/** A payload is identified by its key, which is unique within a history. See `payload.ts`. */
export interface AppendOperation extends Call {
  readonly kind: "append";
  readonly keys: readonly number[];
  /** If ok: the index of each payload, in the order of `keys`. */
  indexes: readonly number[];
  /** If failed or unknown: the error, and its time. */
  refusal?: Refusal;
}

/** Why an append was not acknowledged, according to its client. */
export interface Refusal {
  readonly at: Micros;
  /** The codes of the error and of its causes. */
  readonly codes: readonly string[];
}

/** A client's append queue was full. */
export interface QueueFull {
  readonly client: number;
  readonly at: Micros;
  /**
   * Calls that may occupy the queue: those in flight, and those with an unknown outcome that the client may
   * still have to resolve.
   */
  readonly underWay: number;
  /** The capacity of the queue. */
  readonly room: number;
  /** When the client reported space again, or was abandoned. Infinity until then. */
  until: Micros;
}

/** A tail that starts at the first index and must reach the end. */
export interface Watch {
  readonly client: number;
  readonly tail: number;
}

/** A tail that ended without its client closing it. */
export interface TailEnd {
  readonly client: number;
  readonly tail: number;
  readonly at: Micros;
  /** The error's code. */
  readonly code: string;
  /** The next index that it would have delivered. */
  readonly next: number;
}

/**
 * If ok, `key` is the key of the payload at `index`, `internalKey` for an internal entry, `deletedKey` for a
 * deleted one, or undefined if nothing was committed there yet.
 */
export interface GetOperation extends Call {
  readonly kind: "get";
  readonly index: number;
  key: number | undefined;
}

/** If ok: at some point during the call, `index` was the commit index. */
export interface ReadIndexOperation extends Call {
  readonly kind: "read-index";
  index: number;
}

/** One response to a tail: the entries of [from, next), without internal ones. */
export interface TailOperation extends Call {
  readonly kind: "tail";
  /** The tail that this response belongs to. The responses of one tail are in order in the history. */
  readonly tail: number;
  readonly from: number;
  /**
   * The first response of a tail that started at the first retained entry. Earlier entries may have been
   * deleted.
   */
  readonly fromFirst?: boolean;
  readonly next: number;
  readonly indexes: readonly number[];
  readonly keys: readonly number[];
}

export type Operation = AppendOperation | GetOperation | ReadIndexOperation | TailOperation;

export interface History {
  readonly group: GroupId;
  /** In order of invocation. Tail responses are in order of arrival. */
  readonly operations: readonly Operation[];
  /** The times at which a client's append queue was full. */
  readonly crowds?: readonly QueueFull[];
  /** Tails that ended unexpectedly. */
  readonly tailsEnded?: readonly TailEnd[];
  /** Tails that must reach the end of the log. */
  readonly watches?: readonly Watch[];
  /** The index of the last client entry, according to the final read. Undefined before that read. */
  readonly end?: number;
}

/** The operations that began at `since` or later, the latest first. */
export function* operationsSince({ operations }: History, since: Micros): Generator<Operation> {
  for (let i = operations.length - 1; i >= 0; i--) {
    const operation = operations[i] as Operation;
    if (operation.invokedAt < since) return;
    yield operation;
  }
}

/**
 * The reference copy of the committed log: the payload key, or `internalKey`, at each index. In the simulator
 * it comes from what the state machines applied, and on real nodes from a full read at the end.
 */
export type KeyedLog = readonly number[];

/** The key of an entry that no client appended, such as a no-op or a session entry. */
export const internalKey = -1;

/** The key of an entry that retention has deleted. */
export const deletedKey = -3;

/** Errors of a get that are valid results and not failures, and the key that each implies. */
export const resultKeys: { readonly [code: string]: number | undefined } = {
  "index-out-of-range": undefined,
  "internal-entry": internalKey,
  "index-below-start": deletedKey,
};

/** The key of bytes that no workload wrote. */
export const foreignKey = -2;
