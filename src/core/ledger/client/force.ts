import { type Done, type Task, wait } from "../../base/task.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { decodeAvailability } from "../protocol/availability.ts";
import type { BookieResponse } from "../protocol/response.ts";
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

/**
 * The entries that one bookie has acknowledged without a sync. A force covers only those of the bookie's
 * current process, and a new connection is the only sign of a restart.
 */
export class UnsyncedEntries {
  private connection: number | undefined;
  private last = -1;
  private lastOnEarlierConnection = -1;

  acknowledged(entryId: number, connection: number | undefined): void {
    this.lastAtRisk(connection);
    this.last = Math.max(this.last, entryId);
  }

  /** The last entry that was acknowledged on another connection than this one; -1 for none. */
  lastAtRisk(connection: number | undefined): number {
    if (connection !== this.connection) this.lastOnEarlierConnection = this.last;
    this.connection = connection;
    return this.lastOnEarlierConnection;
  }
}

/** Whether a bookie lists all of these entries as durable. */
export function* hasEntries(
  { bookies, limits }: Pick<ClientContext, "bookies" | "limits">,
  ledgerId: bigint,
  bookie: BookieId,
  entryIds: readonly number[],
): Task<boolean> {
  const response = yield* wait<BookieResponse | undefined>((done) =>
    bookies.sendRequest(bookie, { type: "list-entries", ledgerId }, limits.readTimeout, (found) =>
      done(undefined, found),
    ),
  );
  if (response?.type !== "list-entries" || response.availability === undefined) return false;
  return entryIds.every(decodeAvailability(response.availability));
}
