import { entryBodyBytesMax } from "../base/entry.ts";

/** The upper bound of `sessionsMax`, and so of any session table, whichever leader's limit it follows. */
export const sessionsCeiling = 1_000_000;

/** Limits of the session table. They may differ between the nodes of a group, and from one start of a node to the next. */
export interface SessionLimits {
  /**
   * Open sessions; one more evicts the least recently used. The leader's value is written into
   * session-opening entries and applies on every node: see `session-entry.ts`.
   */
  readonly sessionsMax: number;
  /**
   * How many of a session's latest sequences have their indexes kept. A client has no more than this in
   * flight. It does not affect which sequence is next: a leader with a smaller value only rejects older
   * retries as too old.
   */
  readonly inFlightMax: number;
  /** By default `defaultOutcomeLimits`. */
  readonly outcomes?: OutcomeLimits;
}

/** Limits of the outcome cache, which serves clients that retry a command. They may differ between nodes. */
export interface OutcomeLimits {
  /** Outcomes of the latest commands; empty ones do not count. */
  readonly keptOutcomesMax: number;
  readonly keptOutcomeBytesMax: number;
}

export const defaultOutcomeLimits: OutcomeLimits = {
  keptOutcomesMax: 262_144,
  keptOutcomeBytesMax: 32 * 1_024 * 1_024,
};

/** The maximum size of an outcome. A larger one is neither kept nor returned. */
export const outcomeBytesMax: number = 64 * 1_024;

/** The maximum sizes of a query and of its answer. */
export const queryBytesMax: number = 64 * 1_024;
export const answerBytesMax: number = 1_024 * 1_024;

/** Commands per append to a program, chosen so that all their outcomes fit into one response. */
export const commandsMax = 64;

/** Limits of one client call. Every code path accepts a call that is exactly at a limit. */
export interface CommitLogLimits extends SessionLimits {
  /** Bytes of one entry's body; beyond it `entry-too-large`. */
  readonly entryBodyBytesMax: number;
  /** Entries of one append request; beyond it `batch-too-large`. */
  readonly appendEntriesMax: number;
  /** Body bytes of one append request; beyond it `batch-too-large`. */
  readonly appendBytesMax: number;
  /** The same with the records' headers: what the leader may have uncommitted. It is not sent to clients. */
  readonly appendRecordBytesMax: number;
  /** Entries per tail response. A request for more gets this many. */
  readonly tailEntriesMax: number;
  /** Body bytes per tail response. A larger entry is sent alone. */
  readonly tailBytesMax: number;
}

export const defaultCommitLogLimits: CommitLogLimits = {
  sessionsMax: 10_000,
  inFlightMax: 1_024,
  entryBodyBytesMax,
  appendEntriesMax: 1_024,
  appendBytesMax: entryBodyBytesMax,
  appendRecordBytesMax: Number.POSITIVE_INFINITY,
  tailEntriesMax: 1_024,
  tailBytesMax: entryBodyBytesMax,
};

/**
 * Entries or index runs per frame. Each takes more memory than its encoding, so the frame size alone is not a
 * sufficient bound.
 */
export const frameItemsMax = 65_536;
