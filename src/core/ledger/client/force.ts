import type { Done } from "../../base/task.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import type { ClientContext } from "./context.ts";

/**
 * Makes each bookie sync its entries of a ledger.
 * @param slots the ensemble's bookies. A response does not count if its bookie is marked failed by then.
 */
export function forceAt(
  { bookies, limits }: Pick<ClientContext, "bookies" | "limits">,
  ledgerId: bigint,
  slots: readonly { readonly bookie: BookieId; readonly failed: boolean }[],
  done: Done<void>,
): void {
  let left = slots.length;
  for (const slot of slots) {
    bookies.sendRequest(slot.bookie, { type: "force", ledgerId }, limits.addTimeout, (response) => {
      if (left <= 0) return;
      const isForced = response?.status === "EOK" && !slot.failed;
      left = isForced ? left - 1 : -1;
      const text = `${slot.bookie} has not synced ledger ${ledgerId}`;
      if (!isForced) done(new LedgerFault("bookies-unavailable", text), undefined);
      else if (left === 0) done(undefined, undefined);
    });
  }
}
