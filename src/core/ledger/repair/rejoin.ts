import { forEachConcurrently, type Task } from "../../base/task.ts";
import { currentStat } from "../../io/current-metadata.ts";
import type { Loss } from "../bookie/identity/limbo.ts";
import { type ClientContext, isClosed, type LedgerKeys } from "../client/context.ts";
import { ledgerEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import {
  type BookieId,
  type LedgerMetadata,
  lastFragment,
  namesBookie,
} from "../metadata/ledger-metadata.ts";
import { keysOf } from "./ledger-repair.ts";
import { findForRepair } from "./unreadable.ts";

const readsInFlightMax = 128;

/**
 * Finds the ledgers of which a wiped or salvaged bookie may have lost data. It needs only the metadata, so no other
 * bookie and no ledger can keep the bookie from starting.
 * @param fence fences a ledger on this bookie. The fence must be durable before the bookie serves.
 */
export function* findLosses(
  context: ClientContext,
  id: BookieId,
  fence: (keys: LedgerKeys) => void,
): Task<Map<bigint, Loss>> {
  const { store } = context;
  const losses = new Map<bigint, Loss>();
  // From this read on, the metadata has every ledger that this bookie ever acknowledged. A bookie without a cookie is
  // new to the cluster, so an unreadable ledger that does not name it cannot depend on it.
  const cookie = yield* currentStat(store.port, `${store.root}/cookies/${id}`);
  function* check(ledgerId: bigint): Task<void> {
    let metadata: LedgerMetadata | undefined;
    try {
      metadata = (yield* findForRepair(store, ledgerId, cookie === undefined ? id : undefined))?.metadata;
    } catch (error) {
      if (!(error instanceof LedgerFault)) throw error;
      losses.set(ledgerId, "fence");
    }
    if (metadata === undefined || !namesBookie(metadata, id)) return;
    context.events?.emit(ledgerEvent("has lost its copy of", ledgerId, { state: metadata.state }));
    // A writer that has moved to another ensemble was never fenced here, and may pick this bookie again.
    const hasMoved = !isClosed(metadata) && !lastFragment(metadata).bookies.includes(id);
    losses.set(ledgerId, hasMoved ? "entries" : "fence");
    const keys = keysOf(ledgerId, metadata);
    if (!hasMoved && keys !== undefined) fence(keys);
  }
  yield* store.list((ids) => forEachConcurrently(ids, readsInFlightMax, check));
  return losses;
}
