import { forEachConcurrently, type Task, wait } from "../../../base/task.ts";
import { isMetadataFault, restorePath, type ZnodeStat } from "../../../io/metadata.ts";
import { LedgerFault } from "../../fault.ts";
import { type BookieId, lastFragment } from "../../metadata/ledger-metadata.ts";
import type { LedgerStore, VersionedMetadata } from "../../metadata/ledger-store.ts";
import { RestoreRecords } from "../../metadata/restore.ts";
import { znodeExists } from "../../metadata/unless-missing.ts";
import { findForRepair } from "../../repair/unreadable.ts";
import type { EntryStore } from "../store/entry-store.ts";

const readsInFlightMax = 128;

/** A bookie on its current disk. */
export interface EnrolledBookie {
  readonly id: BookieId;
  /** The zxid that created its cookie. An older ledger may have been fenced on a former disk. */
  readonly cookieZxid: bigint;
}

/**
 * Whether the cluster has lost any cookie, so that a bookie may have had a former disk. Every release, and Apache's tools,
 * delete a bookie's cookie before its id serves from another disk. They do not record whose cookie it was, but the parent
 * znode counts the deletions. A restore of the metadata drops cookies without counting them. Our servers record it, and
 * otherwise the reports of other bookies show it.
 * @throws MetadataFault
 */
export function* mayHaveLostCookies({ port, root }: LedgerStore): Task<boolean> {
  const stat = yield* wait<ZnodeStat | undefined>((done) => port.exists(`${root}/cookies`, done));
  if (stat === undefined || stat.childrenVersion !== stat.childrenCount) return true;
  if (yield* znodeExists(port, restorePath)) return true;
  return yield* new RestoreRecords(port, root).wasEverReported();
}

/**
 * Whether the bookies that joined earlier have all confirmed the metadata since this one joined. A restore may leave no
 * record, and they may be down or slow to report it. But a bookie rewrites its cookie only in metadata that it has
 * verified. Apache's bookies and early releases write a cookie at most once, and confirm nothing.
 * @throws MetadataFault
 */
export function* isConfirmedByOthers(
  { port, root }: LedgerStore,
  { cookieZxid }: EnrolledBookie,
): Task<boolean> {
  const ids = yield* wait<readonly string[]>((done) => port.children(`${root}/cookies`, done));
  let isConfirmed = true;
  yield* forEachConcurrently(ids, readsInFlightMax, function* (id) {
    try {
      const stat = yield* wait<ZnodeStat | undefined>((done) => port.exists(`${root}/cookies/${id}`, done));
      if (stat !== undefined && stat.version > 1 && stat.modifiedIn < cookieZxid) isConfirmed = false;
    } catch (error) {
      // A bookie that lacks the cluster's login would otherwise never get a confirmation.
      if (!isMetadataFault(error, "not-authorised")) throw error;
    }
  });
  return isConfirmed;
}

/** Whether a bookie that may have lost the ledger's fence must set it again. */
export function needsFence({ metadata, createdIn = 0n }: VersionedMetadata, bookie: EnrolledBookie): boolean {
  if (metadata.state === "OPEN") return false;
  // A newer ledger that names this bookie is not fenced, because its last copies may arrive after the close.
  return createdIn < bookie.cookieZxid || !lastFragment(metadata).bookies.includes(bookie.id);
}

/**
 * Finds the stored ledgers whose fence may be lost. A salvage keeps entries without it, a replaced disk lacks the
 * fences of its successor, and releases up to 0.5 stored copies on a new disk without it.
 * @throws MetadataFault
 */
export function* findUnfenced(
  store: EntryStore,
  ledgers: LedgerStore,
  bookie: EnrolledBookie,
): Task<bigint[]> {
  const unfenced: bigint[] = [];
  const candidates = [...store.ledgers.values()].filter(({ fenced }) => !fenced);
  yield* forEachConcurrently(candidates, readsInFlightMax, function* ({ id }) {
    try {
      const found = yield* findForRepair(ledgers, id);
      if (found === undefined || needsFence(found, bookie)) unfenced.push(id);
    } catch (error) {
      if (!(error instanceof LedgerFault)) throw error;
      // As in a rejoin, a ledger whose metadata is unreadable is fenced.
      unfenced.push(id);
    }
  });
  return unfenced;
}
