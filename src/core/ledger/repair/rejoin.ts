import type { Task } from "../../base/task.ts";
import { wait } from "../../base/task.ts";
import type { ZnodeStat } from "../../io/metadata.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import { isClosed } from "../client/context.ts";
import { recoverLedger } from "../client/recovery.ts";
import { ledgerEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { keysOf } from "./ledger-repair.ts";
import { findForRepair } from "./unreadable.ts";

/**
 * Prepares a bookie that has lost its disk to serve again. It must not deny an entry that it once
 * acknowledged, nor accept an entry from a writer that it had fenced. So every open ledger whose current
 * ensemble contains it is recovered from the other bookies, and those ledgers and its closed ones are fenced
 * again.
 * @param fence fences a ledger on this bookie. The fence must be durable before the bookie serves.
 * @returns the number of ledgers that it will receive copies of.
 */
export function* prepareRejoin(
  context: ClientContext,
  id: BookieId,
  fence: (keys: LedgerKeys) => void,
): Task<number> {
  const { store } = context;
  let count = 0;
  // Sync first: every ledger that this bookie ever acknowledged was in the metadata by then.
  yield* wait<void>((done) => store.port.sync(store.root, done));
  // A bookie without a cookie is new to the cluster, so an unreadable ledger that does not name it cannot depend on it.
  const cookie = yield* wait<ZnodeStat | undefined>((done) =>
    store.port.exists(`${store.root}/cookies/${id}`, done),
  );
  yield* store.list(function* (ids) {
    for (const ledgerId of ids) {
      const current = yield* findForRepair(store, ledgerId, cookie === undefined ? id : undefined);
      const closed = current && (yield* closeFor(context, id, ledgerId, current));
      if (closed === undefined) continue;
      count += 1;
      fence(closed);
    }
  });
  return count;
}

/** @returns undefined if the ledger need not be fenced on this bookie. */
function* closeFor(
  context: ClientContext,
  id: BookieId,
  ledgerId: bigint,
  current: VersionedMetadata,
): Task<LedgerKeys | undefined> {
  const { metadata } = current;
  if (!metadata.fragments.some(({ bookies }) => bookies.includes(id))) return undefined;
  const keys = keysOf(ledgerId, metadata);
  if (keys === undefined)
    throw new LedgerFault("bad-metadata", `the metadata of ledger ${ledgerId} contains no password`);
  context.events?.emit(ledgerEvent("has lost its copy of", ledgerId, { state: metadata.state }));
  if (isClosed(metadata)) return keys;
  // The writer has moved to another ensemble, and may pick this bookie again.
  if (!lastFragment(metadata).bookies.includes(id)) return undefined;
  try {
    yield* recoverLedger(context, keys, current);
  } catch (error) {
    if (!(error instanceof LedgerFault) || error.code !== "bookies-unavailable") throw error;
    const others = lastFragment(metadata).bookies.filter((bookie) => bookie !== id);
    const remedy = `if they have lost their disks too, delete the ledger with \`bkshell deleteledger -l ${ledgerId}\``;
    const text = `too few of the other bookies of ledger ${ledgerId} respond (${others.join(", ")}); ${remedy}`;
    throw new LedgerFault(error.code, text, { cause: error });
  }
  return keys;
}
