import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import type { Znode } from "../../io/metadata.ts";
import { denialOf } from "../denial.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import type { LedgerStore, VersionedMetadata } from "../metadata/ledger-store.ts";

/**
 * Reads a ledger's metadata for repair.
 * @param unlessNamed an unreadable znode is skipped unless it contains this id. Every metadata format stores ids as plain text.
 * @returns undefined when the ledger was deleted or is skipped.
 * @throws LedgerFault bad-metadata or not-authorised, with the znode and the remedy. Both concern only this ledger.
 */
export function* findForRepair(
  store: LedgerStore,
  ledgerId: bigint,
  unlessNamed?: BookieId,
): Task<VersionedMetadata | undefined> {
  try {
    return yield* store.find(ledgerId);
  } catch (error) {
    if (!(error instanceof LogError)) throw denialOf(error) ?? error;
    const path = store.pathOf(ledgerId);
    if (unlessNamed !== undefined) {
      const { data } = yield* wait<Znode>((done) => store.port.get(path, done));
      if (!new TextDecoder().decode(data).includes(unlessNamed)) return undefined;
    }
    const remedy = `restore ${path} from a backup, or delete the ledger with \`bkshell deleteledger -l ${ledgerId}\``;
    const text = `the metadata of ledger ${ledgerId} cannot be read (${error.message}); ${remedy}`;
    throw new LedgerFault("bad-metadata", text, error);
  }
}
