/** The messages between a simulated PostgreSQL host and the thread that drives the real server. */
import type { Micros } from "../../../../core/base/units.ts";
import type { KeepAlive } from "../../net/stream.ts";

/** The validated options of `postgres()`. */
export interface PostgresPlan {
  /** The real directory of `postgres` and `initdb`. */
  readonly bin: string;
  readonly locale: string;
  /** Undefined if every unknown name leads to the database `postgres`. */
  readonly database: string | undefined;
  readonly settings: Readonly<Record<string, string>>;
  readonly allowExtensions: readonly string[];
  readonly schema: readonly { readonly name: string; readonly text: string }[];
}

/** A session's process id in the simulation. The real one differs in every run. */
export type SessionId = number;

export interface Startup {
  readonly version: number;
  readonly parameters: Readonly<Record<string, string>>;
}

export interface Instant {
  readonly monotonic: Micros;
  readonly wall: Micros;
}

export type SessionEvent = {
  readonly session: SessionId;
} /** `address` is that of a client on the network. */ & (
  | {
      readonly type: "open";
      readonly startup: Startup;
      readonly seed: number;
      readonly address: string | undefined;
      /** Whether the session announces each statement. */
      readonly announces: boolean;
    }
  | { readonly type: "input"; readonly bytes: Uint8Array }
  | { readonly type: "disconnect" | "proceed" | "synced" | "timer" | "cancel" }
);

export type ServerEvent =
  | SessionEvent
  | { readonly type: "start" | "crash" }
  /** Those in `committed` first complete the commit for which they await `synced`. */
  | {
      readonly type: "terminate";
      readonly sessions: readonly SessionId[];
      readonly committed?: readonly SessionId[];
    };

export type Effect =
  | { readonly type: "output"; readonly bytes: Uint8Array; readonly hasCommitted: boolean }
  /** The session waits for `proceed` before it executes this statement. */
  | { readonly type: "announce"; readonly text: string }
  /** The session waits for `synced` before it commits. */
  | { readonly type: "sync" }
  /** Replaces the session's timer. Infinity cancels it. */
  | { readonly type: "timer"; readonly at: Micros }
  | { readonly type: "connects"; readonly database: string }
  | { readonly type: "keep-alive"; readonly options: KeepAlive }
  /** The statement `sql` runs `code`, whose statements do not interleave with other sessions. */
  | { readonly type: "uninterrupted"; readonly code: string; readonly sql: string }
  | { readonly type: "closed" }
  | { readonly type: "statement"; readonly text: string; readonly parameters: readonly unknown[] }
  | { readonly type: "waits"; readonly blockers: readonly SessionId[] }
  | { readonly type: "result"; readonly text: string; readonly isError: boolean };

export type Effects = (readonly [session: SessionId, effect: Effect])[];

/** `server` numbers the PostgreSQL hosts of a run. */
export type Command = {
  readonly server: number;
} /** `image` names a saved state to start from, instead of the plan's schema. */ & (
  | { readonly type: "reset"; readonly plan: PostgresPlan; readonly image: string | undefined }
  /** With `image`, the server stays down. */
  | { readonly type: "save-template"; readonly image?: string }
  | { readonly type: "step"; readonly event: ServerEvent; readonly now: Instant }
);

export type Reply =
  | { readonly type: "done"; readonly effects: Effects }
  /** The server runs with an empty database. Apply the schema, then save the template. */
  | { readonly type: "no-template" }
  | {
      readonly type: "refused";
      readonly feature: string;
      readonly session: SessionId | undefined;
      readonly sql: string;
    }
  | { readonly type: "failed"; readonly message: string };

/** A session used something that cannot be made deterministic. */
export class Refusal extends Error {
  readonly feature: string;
  readonly sql: string;

  constructor(feature: string, sql: string) {
    super(`${feature} is not simulated`);
    this.feature = feature;
    this.sql = sql;
  }
}
