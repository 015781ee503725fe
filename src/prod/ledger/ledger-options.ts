// What programs are given as types: nothing here may need those of Node.js.

export interface LedgerClientOptions {
  /** Metadata servers, ours or Apache ZooKeeper's: `host:port`, with commas between. By default `127.0.0.1:2181`. */
  readonly zkServers?: string;
  /** The znode above the cluster's ledgers. By default `/ledgers`. */
  readonly ledgersRoot?: string;
  /** After so long without a word from this client the metadata servers forget it. By default 10,000. */
  readonly zkTimeoutMs?: number;
}

export const clientOptionNames: readonly (keyof LedgerClientOptions)[] = [
  "zkServers",
  "ledgersRoot",
  "zkTimeoutMs",
];

export interface CreateLedgerOptions {
  /** Bookies that share the entries. By default 3. */
  readonly ensembleSize?: number;
  /** Of these, how many store each entry. By default as many as the ensemble has. */
  readonly writeQuorumSize?: number;
  /** How many must have an entry on disk before it counts. By default a majority of the write quorum. */
  readonly ackQuorumSize?: number;
  /** Whoever writes, recovers or reads the ledger must know it. By default empty. */
  readonly password?: string | Uint8Array;
  /** Protects each entry. By default `CRC32C`; `MAC` can be made only by who knows the password. */
  readonly digestType?: "CRC32" | "CRC32C" | "MAC" | "DUMMY";
  /** Kept with the ledger, for anybody to see. */
  readonly customMetadata?:
    | { readonly [name: string]: string | Uint8Array }
    | ReadonlyMap<string, string | Uint8Array>;
  /** An id of your own choice. By default the cluster gives the next one. */
  readonly ledgerId?: bigint | number;
  /** You number the entries: `append(data, { entryId })`, in any order. */
  readonly ownEntryIds?: boolean;
  /** Appends end before bookies have synced them. They are safe, and readers see them, after `force()`. */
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

export interface OpenLedgerOptions {
  readonly password?: string | Uint8Array;
  /**
   * By default true: a ledger that is still open is closed behind its last entry, and its writer is shut out. False reads
   * along while the writer goes on.
   */
  readonly recover?: boolean;
}

export const openOptionNames: readonly (keyof OpenLedgerOptions)[] = ["password", "recover"];

export interface LedgerEntry {
  readonly entryId: number;
  readonly data: Uint8Array;
}

export interface LedgerRange {
  /** The first entry; by default 0. */
  readonly from?: number;
  /** The last entry; by default the ledger's last one. */
  readonly to?: number;
}

export const rangeNames: readonly (keyof LedgerRange)[] = ["from", "to"];
