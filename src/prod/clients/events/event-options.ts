// Public types. They must not depend on the types of Node.js.
import type { CallOptions, LogClientOptions, TailOptions } from "../common/client-options.ts";

/**
 * The options of the `EventClient` constructor. Without `hosts` and `peers`, it uses the service `events` of this
 * machine, or else its log, if that runs the program `events`.
 */
export type EventClientOptions = Omit<LogClientOptions, "sessions">;

/** The options of `EventClient.append`. */
export interface AppendEventsOptions extends CallOptions {
  /** The number of events that the stream must have: 0 for a new one. With "any" there is no check. */
  readonly expectedVersion: number | "any";
  /**
   * Identifies the append within its stream, forever. If a commit has this id already, nothing is stored: with the
   * same events its position is returned, and with others the append fails with `id-reused`. By default a random one.
   */
  readonly id?: string | undefined;
}

/** The result of `EventClient.append`. */
export interface AppendedEvents {
  /** The stream's version after the append. */
  readonly version: number;
  /** The commit's index in the log. */
  readonly index: number;
  /** Whether an earlier call with the same `id` had stored it. False if this call, or its own retry, may have. */
  readonly isRepeat: boolean;
}

/** The options of `EventClient.read`. `timeoutMs` applies to each request. */
export interface ReadEventsOptions extends CallOptions {
  /** Skip the events up to this version, which the stream must have reached. By default 0. */
  readonly afterVersion?: number | undefined;
  /**
   * Start after this commit. Unlike with `afterVersion`, the read also fails if a restore has replaced the commit.
   * Null means that no position was saved.
   */
  readonly after?:
    | { readonly version: number; readonly index: number; readonly term: number }
    | null
    | undefined;
  /** Yield the newest commit first. The events within a commit keep their order. */
  readonly backwards?: boolean | undefined;
  /** The most commits to yield. */
  readonly limit?: number | undefined;
}

/** The options of `EventClient.tail`. A commit can be passed as `after`. */
export interface TailEventsOptions extends Omit<TailOptions, "outcomes" | "raw" | "copy" | "from"> {
  /** The first index in the log, or "end" for new commits only. By default "start". */
  readonly from?: number | "start" | "end" | undefined;
  /** Yield only the commits of streams whose name starts with this. */
  readonly prefix?: string | undefined;
}
