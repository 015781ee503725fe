import type { Task } from "../../base/task.ts";
import { wait } from "../../base/task.ts";
import type { ZnodeStat } from "../../io/metadata.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import { isClosed } from "../client/context.ts";
import { recoverLedger } from "../client/recovery.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { keysOf } from "./ledger-repair.ts";
import { findForRepair } from "./unreadable.ts";

/**
 * Prepares the return of a bookie that has lost its disk, before it serves again. It must not answer "never seen" for an entry that it
 * had acknowledged, nor take another one of a writer that it had shut out. So every open ledger that counts on it is closed, by those
 * that have not lost anything, and all of them are fenced anew.
 * @param fence shuts writers out at this bookie; durable once it serves.
 * @returns how many ledgers it is to get copies of.
 */
export function* prepareReturn(
  context: ClientContext,
  id: BookieId,
  fence: (keys: LedgerKeys) => void,
): Task<number> {
  const { store } = context;
  let count = 0;
  // Whatever this bookie ever answered for was in the metadata before.
  yield* wait<void>((done) => store.port.sync(store.root, done));
  // A bookie without a cookie is new to the cluster, so an unreadable ledger that does not name it cannot depend on it.
  const cookie = yield* wait<ZnodeStat | undefined>((done) =>
    store.port.exists(`${store.root}/cookies/${id}`, done),
  );
  yield* store.list(function* (ids) {
    for (const ledgerId of ids) {
      const held = yield* findForRepair(store, ledgerId, cookie === undefined ? id : undefined);
      const closed = held && (yield* closeFor(context, id, ledgerId, held));
      if (closed === undefined) continue;
      count += 1;
      fence(closed);
    }
  });
  return count;
}

/** @returns undefined when no writer may count on the bookie. */
function* closeFor(
  context: ClientContext,
  id: BookieId,
  ledgerId: bigint,
  held: VersionedMetadata,
): Task<LedgerKeys | undefined> {
  const { metadata } = held;
  if (!metadata.fragments.some(({ bookies }) => bookies.includes(id))) return undefined;
  const keys = keysOf(ledgerId, metadata);
  if (keys === undefined)
    throw new LedgerFault("bad-metadata", `the metadata of ledger ${ledgerId} keep no password`);
  if (isClosed(metadata)) return keys;
  // Its writer goes on elsewhere, and may choose this bookie again.
  if (!lastFragment(metadata).bookies.includes(id)) return undefined;
  try {
    yield* recoverLedger(context, keys, held);
  } catch (error) {
    if (!(error instanceof LedgerFault) || error.code !== "bookies-unavailable") throw error;
    const others = lastFragment(metadata).bookies.filter((bookie) => bookie !== id);
    const todo = `if they have lost their disks too, \`bkshell deleteledger -l ${ledgerId}\` gives up what is left of it`;
    const text = `too few of the other bookies of ledger ${ledgerId} answer (${others.join(", ")}); ${todo}`;
    throw new LedgerFault(error.code, text, { cause: error });
  }
  return keys;
}
