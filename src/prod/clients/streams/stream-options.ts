// Public types. They must not depend on the types of Node.js.
import type { Dlsn } from "../../../core/stream/dlsn.ts";
import type { CallOptions } from "../common/client-options.ts";
import type { ClusterOptions } from "../common/cluster-options.ts";

/** The options of the `StreamClient` constructor. */
export interface StreamClientOptions extends ClusterOptions {
  /** The machines that run `quorumlog serve all`, such as `a.example,b.example,c.example`, instead of `namespace`. */
  readonly hosts?: string | readonly string[] | undefined;
  /** `distributedlog://HOST:PORT/PATH`. By default that of `quorumlog serve all` and `dev` on this machine. */
  readonly namespace?: string | undefined;
  /** The default timeout of calls. Without it, a call fails only when its servers are found unavailable. */
  readonly timeoutMs?: number | undefined;
  /** The metadata session timeout, after which the client starts a new session. Default: 10,000. */
  readonly zkTimeoutMs?: number | undefined;
}

/** A record's position: a DLSN, or its text from `formatDlsn`. */
export type StreamPosition = Dlsn | (string & {});

/** A record as it is delivered to readers. */
export interface StreamRecord {
  readonly dlsn: Dlsn;
  /** The text to save, and to resume `after`. Unlike the DLSN, it never names another record after a restore. */
  readonly position: string;
  /** The transaction id that the writer or its proxy assigned. It never decreases within a stream. */
  readonly txid: bigint;
  readonly data: Uint8Array;
}

/** The options of `StreamClient.append`. */
export interface AppendRecordOptions extends CallOptions {
  /** Must not be lower than the previous record's. Default: the proxy's time in milliseconds. */
  readonly txid?: bigint;
}

/** The options of `StreamClient.tail` and `StreamClient.read`. */
export interface ReadStreamOptions extends CallOptions {
  /**
   * Where to start: the oldest retained record, the current last record, after it, at a position, or at a transaction
   * id. Default: "start".
   */
  readonly from?: "start" | "last" | "end" | StreamPosition | { readonly txid: bigint } | undefined;
  /** Start with the record that follows this position. Not together with `from`, unless it is null. */
  readonly after?: StreamPosition | null | undefined;
  /** With false, the loop ends after the records that were acknowledged when it began. Default: true. */
  readonly follow?: boolean;
  /**
   * With false, a tail with `follow: false` ends after the records that their writer has confirmed. It may miss the
   * latest ones, but never waits for them or recovers the ledger of a writer that has died. Default: true.
   */
  readonly recover?: boolean;
  /**
   * With false, `data` is a view into a buffer that other records share, which is faster. Do not modify or transfer it,
   * and copy what you keep. Default: true.
   */
  readonly copy?: boolean;
  /**
   * With `follow: false`, how long to wait for the next records. Default: the client's timeout, or 30,000.
   */
  readonly timeoutMs?: number | undefined;
}
