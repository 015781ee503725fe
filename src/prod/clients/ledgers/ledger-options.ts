// Public types. They must not depend on the types of Node.js.
import type { CallOptions } from "../common/client-options.ts";
import { type ClusterOptions, clusterOptionNames } from "../common/cluster-options.ts";

/** The options of the `LedgerClient` constructor. */
export interface LedgerClientOptions extends ClusterOptions {
  /** The machines that run `quorumlog serve all`, such as `a.example,b.example,c.example`, instead of `zkServers`. */
  readonly hosts?: string | readonly string[] | undefined;
  /**
   * Metadata servers, ours or Apache ZooKeeper's, as a comma-separated list of `host:port`. By default
   * `127.0.0.1:2181`.
   */
  readonly zkServers?: string;
  /**
   * The root znode of the cluster's ledgers. By default `/ledgers` with `zkServers`, and that of `quorumlog serve all`
   * and `dev` with `hosts`. With neither, the first of those two that has a cluster.
   */
  readonly ledgersRoot?: string | undefined;
  /** The metadata session timeout. By default 10,000. */
  readonly zkTimeoutMs?: number | undefined;
  /** The default timeout of calls. Without it, a call fails only when its servers are found unavailable. */
  readonly timeoutMs?: number | undefined;
}

export const clientOptionNames: readonly (keyof LedgerClientOptions)[] = [
  "hosts",
  "zkServers",
  "ledgersRoot",
  "zkTimeoutMs",
  "timeoutMs",
  ...clusterOptionNames,
];

/** The options of `LedgerClient.create`. */
export interface CreateLedgerOptions extends CallOptions {
  /** The number of bookies that the entries are striped across. By default 3, of which one may be down if the client has `hosts`. */
  readonly ensembleSize?: number;
  /** The number of bookies that store each entry. By default the ensemble size. */
  readonly writeQuorumSize?: number;
  /**
   * The number of bookies that must sync an entry before it is acknowledged. By default a majority of the
   * write quorum.
   */
  readonly ackQuorumSize?: number;
  /** Required to write, recover or read the ledger. By default empty. */
  readonly password?: string | Uint8Array;
  /** The checksum of each entry. By default `CRC32C`. `MAC` is keyed with the password. */
  readonly digestType?: "CRC32" | "CRC32C" | "MAC" | "DUMMY";
  /** Stored with the ledger, and readable by any client. */
  readonly customMetadata?:
    | { readonly [name: string]: string | Uint8Array }
    | ReadonlyMap<string, string | Uint8Array>;
  /**
   * An explicit ledger id. By default the cluster assigns the next one. An id that has been used or assigned before is
   * refused with `ledger-exists`, even if its ledger was deleted.
   */
  readonly ledgerId?: bigint | number;
  /** The caller assigns entry ids with `append(data, { entryId })`, in any order. */
  readonly ownEntryIds?: boolean;
  /**
   * Appends complete before bookies have synced them. They become durable and visible to readers after
   * `force()`.
   */
  readonly deferredSync?: boolean;
}

export const createOptionNames: readonly (keyof CreateLedgerOptions)[] = [
  "ensembleSize",
  "writeQuorumSize",
  "ackQuorumSize",
  "password",
  "digestType",
  "customMetadata",
  "ledgerId",
  "ownEntryIds",
  "deferredSync",
];

/** The options of `LedgerClient.open`. */
export interface OpenLedgerOptions extends CallOptions {
  /** The password that the ledger was created with. By default empty. */
  readonly password?: string | Uint8Array;
  /**
   * By default true: an open ledger is fenced, and closed after its last entry. With false, the ledger is
   * read while its writer continues.
   */
  readonly recover?: boolean;
}

export const openOptionNames: readonly (keyof OpenLedgerOptions)[] = ["password", "recover"];

/** An entry as it is delivered to readers of a ledger. */
export interface LedgerEntry {
  readonly entryId: number;
  readonly data: Uint8Array;
}

/** The options of `WriteHandle.append`. */
export interface AppendEntryOptions extends CallOptions {
  /** Required if the ledger was created with `ownEntryIds`, and refused otherwise. */
  readonly entryId?: number;
}

/** The entries that `read` and `tail` of a ledger yield. Both ends are inclusive. */
export interface LedgerRange extends CallOptions {
  /** The first entry's id, or entry 0, the last add confirmed, or after that. By default "start". */
  readonly from?: number | "start" | "last" | "end" | undefined;
  /** Start with the entry that follows this one. Not together with `from`, unless it is null. */
  readonly after?: number | null | undefined;
  /** The last entry; by default the ledger's last one. */
  readonly to?: number;
  /** Wait for new entries until the ledger is closed. By default true for `tail`, and false for `read`. */
  readonly follow?: boolean;
  /**
   * With false, `data` is a view into a buffer that other entries share, which is faster. Do not modify or transfer it,
   * and copy what you keep. By default true.
   */
  readonly copy?: boolean;
  /** Without `follow`, how long to wait for the next entry. By default the client's timeout. */
  readonly timeoutMs?: number | undefined;
}

export const rangeNames: readonly (keyof LedgerRange)[] = ["from", "after", "to", "follow", "copy"];
