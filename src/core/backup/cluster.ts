import type { Task } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import { isMetadataFault, type Metadata } from "../io/metadata.ts";
import { pause } from "../io/pause.ts";
import type { ClientContext, LedgerKeys } from "../ledger/client/context.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { LedgerMetadata } from "../ledger/metadata/ledger-metadata.ts";
import { keysOf, noPassword } from "../ledger/repair/ledger-repair.ts";
import type { AclStore } from "../metadata/acl-store.ts";
import type { Acl, Id } from "../metadata/records.ts";
import type { BackupFile } from "./record-file.ts";

/** The source of a backup of ledgers and streams, or the target of a restore. */
export interface BackupCluster {
  readonly context: ClientContext;
  /** The metadata servers of the namespaces, which may differ from those of the bookies. */
  readonly streamMetadata: Metadata;
  /** How long to retry a step while bookies are unavailable. */
  readonly timeout: Micros;
  /** Without them, ACLs are neither copied nor restored. */
  readonly aclStores?: AclStores | undefined;
}

export interface AclStores {
  readonly ledgers: AclStore;
  readonly streams: AclStore;
}

/** The target of a restore. */
export interface RestoreTarget extends BackupCluster {
  /** Stands for this client in an ACL. */
  readonly restorer: Id;
  /** Creates the namespaces of the backup, unless they exist. */
  createNamespaces(): Task<void>;
}

/** Consecutive entries, as bookies store them. They follow those of the ledger's previous file. */
export interface EntryFile extends BackupFile {
  readonly lastEntryId: number;
  /** The ledger's length up to that entry. */
  readonly length: number;
}

export interface LedgerItem {
  readonly type: "ledger";
  readonly id: string;
  /** Distinguishes the ledger from a deleted one with the same id. */
  readonly creation: string;
  /** The bytes of its znode, closed at the last entry in the backup. */
  readonly metadata: readonly number[];
  /** Undefined if the znode is open to everyone. */
  readonly acl?: readonly Acl[] | undefined;
  /** The last one may continue with entries that a recovery has dropped since they were copied. */
  readonly files: readonly EntryFile[];
}

export interface StreamItem {
  readonly type: "stream";
  readonly namespace: string;
  readonly name: string;
  readonly lastSegment: number;
  readonly lastTxid: string;
  /** The text of their znodes. */
  readonly segments: readonly string[];
  readonly files: readonly [];
}

/** Znodes, other than ledgers, that are not open to everyone. */
export interface AclItem {
  readonly type: "acls";
  /** The paths of `ledgers` are relative to their root, which a restore may change. */
  readonly tree: keyof AclStores;
  readonly znodes: readonly (readonly [path: string, acl: readonly Acl[]])[];
  /** Version 0.4 reads the segments of every item that is not a ledger. */
  readonly segments: readonly [];
  readonly files: readonly [];
}

export type ClusterItem = LedgerItem | StreamItem | AclItem;

/** How many ledgers or streams are copied at a time. */
export const itemsInFlightMax = 16;
export const entriesInFlightMax = 128;
const retryDelay: Micros = 200 * millisecond;

/**
 * Repeats a step until `timeout` after its first transient fault.
 * @param step may report its position. The time starts again whenever it gets further than before.
 */
export function* untilAvailable<T>(
  { context: { clock }, timeout }: BackupCluster,
  step: (reached: (position: number) => void) => Task<T>,
): Task<T> {
  let deadline: Micros | undefined;
  let furthest = 0;
  const reached = (position: number): void => {
    if (position > furthest) [furthest, deadline] = [position, undefined];
  };
  for (; ; yield* pause(clock, retryDelay)) {
    try {
      return yield* step(reached);
    } catch (error) {
      const isTransient =
        (error instanceof LedgerFault && error.retry === "later") || isMetadataFault(error, "bad-version");
      deadline ??= clock.monotonic() + timeout;
      if (!isTransient || clock.monotonic() >= deadline) throw error;
    }
  }
}

/** @throws LedgerFault bad-metadata for a ledger of BookKeeper 4.1 or earlier. */
export function requireKeys(ledgerId: bigint, metadata: LedgerMetadata): LedgerKeys {
  const keys = keysOf(ledgerId, metadata);
  if (keys === undefined) throw new LedgerFault("bad-metadata", noPassword(ledgerId));
  return keys;
}
