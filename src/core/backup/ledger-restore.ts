import { forEachConcurrently, forEachInPool, type Task } from "../base/task.ts";
import { withRetries } from "../io/metadata-retries.ts";
import { type ClientContext, isClosed, type LedgerKeys } from "../ledger/client/context.ts";
import { bookiesFor } from "../ledger/client/entry-read.ts";
import { bookieDenial } from "../ledger/denial.ts";
import { LedgerFault } from "../ledger/fault.ts";
import type { LedgerMetadata } from "../ledger/metadata/ledger-metadata.ts";
import { isUnmetCondition, type VersionedMetadata } from "../ledger/metadata/ledger-store.ts";
import { decodeLedgerMetadata } from "../ledger/metadata/metadata-codec.ts";
import { checkOfWritable } from "../ledger/metadata/registration.ts";
import { callPatiently } from "../ledger/repair/copies.ts";
import { type BackupReader, totalBytes } from "./backup-reader.ts";
import { entriesInFlightMax, type LedgerItem, requireKeys } from "./cluster.ts";
import { BackupFault, corruptBackup } from "./fault.ts";

/** In the custom metadata of a ledger that lacks entries. Its state does not show that, because repair may close it. */
const unfinishedKey = "quorumlog.restoring";

/**
 * Writes a ledger to new bookies, with all copies of every entry, and closes it. Another attempt overwrites the
 * metadata: if it deleted the ledger first, garbage collection could delete the new entries too.
 */
export function* restoreLedger(
  context: ClientContext,
  backup: BackupReader,
  item: LedgerItem,
  onStored: (entries: number) => void,
): Task<void> {
  const { store } = context;
  const id = BigInt(item.id);
  const saved = decodeLedgerMetadata(Uint8Array.from(item.metadata));
  const found = yield* store.find(id);
  if (found !== undefined && !found.metadata.customMetadata.has(unfinishedKey)) {
    const { lastEntryId, length } = found.metadata;
    if (isClosed(found.metadata) && lastEntryId === saved.lastEntryId && length === saved.length) return;
    throw new BackupFault(
      "not-empty",
      `a client has created ledger ${id} during the restore: stop it, and delete the ledger`,
    );
  }
  const { metadata: open, version } = yield* placeLedger(context, id, saved, found);
  const closed: LedgerMetadata = { ...saved, fragments: open.fragments };
  const keys = requireKeys(id, saved);
  let next = 0;
  for (const file of item.files)
    yield* backup.read(file, function* (records) {
      backup.directory.progress("copied", totalBytes(records));
      const bodies = records.slice(0, saved.lastEntryId + 1 - next);
      yield* forEachInPool(bodies, entriesInFlightMax, (body) =>
        addEntry(context, keys, closed, next++, body),
      );
      onStored(next);
    });
  if (next <= saved.lastEntryId) throw corruptBackup(`ledger ${id}`, `lacks entry ${next}`);
  yield* store.write(id, closed, version);
}

/** Records the ledger as unfinished, on bookies that are writable at that moment. */
function* placeLedger(
  context: ClientContext,
  id: bigint,
  saved: LedgerMetadata,
  found: VersionedMetadata | undefined,
): Task<VersionedMetadata> {
  const { store } = context;
  const customMetadata = new Map([[unfinishedKey, new Uint8Array(0)]]);
  for (;;) {
    const bookies = yield* withRetries(store.port, () =>
      context.bookies.pick(saved.ensembleSize, new Set(), []),
    );
    const fragments = [{ firstEntryId: 0, bookies }];
    const open: LedgerMetadata = {
      ...saved,
      fragments,
      state: "OPEN",
      lastEntryId: -1,
      length: 0,
      customMetadata,
    };
    const conditions = bookies.map((bookie) => checkOfWritable(store.root, bookie));
    try {
      return yield* found === undefined
        ? store.create(id, open, conditions)
        : store.write(id, open, found.version, conditions);
    } catch (error) {
      if (!isUnmetCondition(error)) throw error;
    }
  }
}

/** A recovery add may be repeated, and passes a fence. */
function addEntry(
  context: ClientContext,
  { ledgerId, masterKey }: LedgerKeys,
  metadata: LedgerMetadata,
  entryId: number,
  body: Uint8Array,
): Task<void> {
  const request = { type: "add", ledgerId, entryId, masterKey, body, flag: "RECOVERY_ADD" } as const;
  const bookies = bookiesFor(context.bookies, metadata, entryId);
  return forEachConcurrently(bookies, bookies.length, function* (bookie) {
    const status = (yield* callPatiently(context, bookie, request))?.status ?? "no response";
    if (status === "EOK") return;
    if (status === "EUA") throw bookieDenial(bookie, `write ledger ${ledgerId}`, "append");
    context.bookies.suspect(bookie);
    throw new LedgerFault(
      "bookies-unavailable",
      `${bookie} did not store entry ${entryId} of ledger ${ledgerId}: ${status}`,
    );
  });
}
