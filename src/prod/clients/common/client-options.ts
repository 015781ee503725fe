// Public types. They must not depend on the types of Node.js.

/** PEM files, given as paths or as their contents in bytes. */
export interface TlsOptions {
  /** The CAs that signed the nodes' certificates. */
  readonly ca: string | Uint8Array;
  /** This client's certificate, which carries its roles, and its key. Nodes require them by default. */
  readonly cert?: string | Uint8Array;
  readonly key?: string | Uint8Array;
}

/** The options of the `LogClient` constructor. */
export interface LogClientOptions {
  /** The machines that run `quorumlog serve all`, such as `a.example,b.example,c.example`, instead of `peers`. */
  readonly hosts?: string | readonly string[] | undefined;
  /**
   * As in `dLegerPeers`: `n0-127.0.0.1:40911;n1-...`, or the address of one node or more: `127.0.0.1:40911`. By default
   * the nodes on this machine.
   */
  readonly peers?: string | undefined;
  /** By default `default`. With `hosts`, `events` and `jobs` select the ports of those services. */
  readonly group?: string | undefined;
  /** The default timeout of calls; by default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Identifies this client in the nodes' logs. */
  readonly name?: string | undefined;
  /** The expected cluster id, as 32 hex digits. By default any cluster is accepted. */
  readonly cluster?: string | undefined;
  /**
   * By default appends use a session, so that an append whose response was lost is retried and stored exactly
   * once. With false, such an append fails with `outcome-unknown`, and the first append saves a round trip.
   */
  readonly sessions?: boolean;
  /** Encrypts connections and authenticates this client. Without it, all traffic is plaintext. */
  readonly tls?: TlsOptions | undefined;
}

export const defaultTimeoutMs = 10_000;

export const optionNames: readonly (keyof LogClientOptions)[] = [
  "hosts",
  "peers",
  "group",
  "timeoutMs",
  "name",
  "cluster",
  "sessions",
  "tls",
];

/** An AbortSignal, if the program is compiled with that type. */
type Signal = typeof globalThis extends { AbortSignal: { prototype: infer Given } } ? Given : never;

/** The options that limit how long a call waits. */
export interface CallOptions {
  /** The longest time to wait. By default the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** An `AbortSignal` that cancels the call. If it is already aborted, the call does nothing. */
  readonly signal?: Signal | undefined;
}

/** The options of `QuorumServer.query`. */
export interface ReadOptions extends CallOptions {
  /** With false, the node responds from its local state, which may be stale. By default true. */
  readonly linearizable?: boolean;
}

/** The options of `LogClient.get`. */
export interface GetOptions extends ReadOptions {
  /** With true, the entry has `refused`. The log must run a program. By default false. */
  readonly outcomes?: boolean;
}

/** The options of `LogClient.query`. */
export interface QueryOptions extends CallOptions {
  /** Fail unless the log belongs to the program of this name. By default any program may answer. */
  readonly program?: string;
  /**
   * For how long to wait while the program answers `notYet`, which may be `Infinity`. `timeoutMs` begins after it. By
   * default 0.
   */
  readonly waitMs?: number | undefined;
}

/** The options of `LogClient.tail`. */
export interface TailOptions {
  /** The first index, or the first retained entry, the last entry, or after that. By default "start". */
  readonly from?: number | "start" | "last" | "end" | undefined;
  /**
   * Start after this entry, which must exist. With its term, the tail also fails if a restore has replaced the entry.
   * Not together with `from`, unless it is null, which means that no position was saved.
   */
  readonly after?: number | { readonly index: number; readonly term: number } | null | undefined;
  /** With false, the tail ends after the entries that were committed when it began. By default true. */
  readonly follow?: boolean;
  /**
   * A tail omits the commands that the log's program has refused. With true it includes them, and each entry has
   * `refused`; the log must then run a program. By default false.
   */
  readonly outcomes?: boolean;
  /** With true, the tail yields every stored entry, and does not show which were refused. By default false. */
  readonly raw?: boolean;
  /**
   * With false, `data` is a view into a buffer that other entries share, which is faster. Do not modify or transfer it,
   * and copy what you keep. By default true.
   */
  readonly copy?: boolean;
  /** With `follow: false`, how long to wait for the next entries. By default the client's timeout. */
  readonly timeoutMs?: number | undefined;
  /** Aborting it makes the loop throw LogError `cancelled`. */
  readonly signal?: Signal | undefined;
}

/** A committed entry, as it is delivered to readers of the log. */
export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
  /** With the option `outcomes`: whether the program refused the command, which then changed nothing. */
  readonly refused?: boolean;
}

/** An entry's position in the log, and its outcome. */
export interface Appended {
  readonly index: number;
  readonly term: number;
  /** The result from the log's application. Absent if there is no application or it returns no outcomes. */
  readonly outcome?: Uint8Array;
}
