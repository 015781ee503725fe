import type { Task } from "../../base/task.ts";
import type { ClientContext } from "../client/context.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { copyShare, entriesAt, firstMissing, type SettledLedger, shareOf } from "./copies.ts";
import type { RepairResult } from "./repair-round.ts";

/**
 * Checks that this bookie has its share of every fragment, up to `lastEntryId`.
 * @param copies whether to fetch what is missing.
 */
export function* completeOwnShare(
  context: ClientContext,
  id: BookieId,
  ledger: SettledLedger,
  { lastEntryId, copies }: { readonly lastEntryId: number; readonly copies: boolean },
): Task<RepairResult> {
  const { keys, metadata } = ledger;
  const shares = metadata.fragments
    .map(({ bookies }, at) => shareOf(metadata, at, bookies.indexOf(id), lastEntryId))
    .filter((share) => share.index >= 0 && share.first <= share.last);
  let copied = 0;
  let problem: string | undefined;
  if (shares.length === 0) return { copied, problem };
  const has = yield* entriesAt(context, keys.ledgerId, id);
  for (const share of shares) {
    const missing = yield* firstMissing(context.clock, metadata, share, has);
    if (missing === undefined) continue;
    if (!copies) return { copied, problem: `entry ${missing} has not been copied yet` };
    try {
      copied += yield* copyShare(context, ledger, share, id, has);
    } catch (error) {
      if (!(error instanceof LedgerFault)) throw error;
      // The other fragments are still repaired.
      problem ??= error.message;
    }
  }
  return { copied, problem };
}
