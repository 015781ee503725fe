import type { Task } from "../../base/task.ts";
import { type ClientContext, isClosed } from "../client/context.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import {
  callPatiently,
  copyEntry,
  fenceAt,
  forEachEntry,
  type Has,
  intactBody,
  type SettledLedger,
  type Share,
} from "./copies.ts";

const none: Has = () => false;

/**
 * Reads a share from one bookie, and checks the digest of each entry. An acknowledgement is not enough, because the
 * bookie may have deleted or lost the entry since.
 * @throws LedgerFault bookies-unavailable unless every entry is intact.
 */
export function* readBack(
  context: ClientContext,
  ledger: SettledLedger,
  share: Share,
  bookie: BookieId,
  isSkipped: Has = none,
): Task<void> {
  yield* forEachEntry(context, ledger.metadata, share, isSkipped, function* (entryId) {
    const size = yield* intactSize(context, ledger, entryId, bookie);
    if (size === undefined) throw notReadBack(entryId, bookie, "it is missing or corrupt");
    return size;
  });
}

/** Like `readBack`, but copies a missing or corrupt entry again. */
export function* readBackAndRestore(
  context: ClientContext,
  ledger: SettledLedger,
  share: Share,
  bookie: BookieId,
): Task<void> {
  let restored = 0;
  yield* forEachEntry(context, ledger.metadata, share, none, function* (entryId) {
    const size = yield* intactSize(context, ledger, entryId, bookie);
    if (size !== undefined) return size;
    if (restored++ === 0 && isClosed(ledger.metadata)) yield* fenceAt(context, ledger.keys, bookie);
    return yield* copyEntry(context, ledger, entryId, bookie);
  });
  // Whatever removed those entries may have removed others after they were read.
  if (restored > 0) yield* readBack(context, ledger, share, bookie);
}

/** @returns undefined if the bookie has no intact copy. @throws LedgerFault if it does not answer. */
function* intactSize(
  context: ClientContext,
  { keys, onReadBack }: SettledLedger,
  entryId: number,
  bookie: BookieId,
): Task<number | undefined> {
  const response = yield* callPatiently(context, bookie, { type: "read", ledgerId: keys.ledgerId, entryId });
  if (response === undefined || response.status === "ETOOMANYREQUESTS")
    throw notReadBack(entryId, bookie, response?.status ?? "no response");
  const size = intactBody(keys, entryId, response)?.length;
  if (size !== undefined) onReadBack?.();
  return size;
}

function notReadBack(entryId: number, bookie: BookieId, reason: string): LedgerFault {
  return new LedgerFault(
    "bookies-unavailable",
    `the copy of entry ${entryId} on ${bookie} cannot be read back: ${reason}`,
  );
}
