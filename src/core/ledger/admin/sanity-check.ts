import { sameBytes } from "../../base/bytes.ts";
import type { Task } from "../../base/task.ts";
import type { ClientContext } from "../client/context.ts";
import { bookieDenial } from "../denial.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { digestOf, masterKeyOf } from "../protocol/digest.ts";
import { encodeEntry } from "../protocol/entry.ts";
import type { BookieResponse } from "../protocol/response.ts";
import { callBookie } from "../repair/copies.ts";

/**
 * Writes a temporary ledger to one bookie, reads it back and deletes it. A ledger client would hide a failure by
 * moving to another bookie.
 * @throws LedgerFault bookies-unavailable, with the request that failed.
 */
export function* checkSanity(context: ClientContext, bookie: BookieId, entries: number): Task<void> {
  const { store } = context;
  const password = new Uint8Array(0);
  const metadata: LedgerMetadata = {
    ...{ formatVersion: 3, ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 },
    ...{ state: "OPEN", lastEntryId: -1, length: 0, fragments: [{ firstEntryId: 0, bookies: [bookie] }] },
    ...{ digestType: "CRC32C", password, customMetadata: new Map() },
  };
  const ledgerId = yield* store.newId();
  const [digest, masterKey] = [digestOf("CRC32C", password), masterKeyOf(password)];
  const failure = (what: string, response: BookieResponse | undefined): LedgerFault => {
    if (response?.status === "EUA") return bookieDenial(bookie, what, "append");
    const why = response?.status === "EOK" ? "the content differs" : (response?.status ?? "no response");
    return new LedgerFault("bookies-unavailable", `bookie ${bookie} failed to ${what}: ${why}`);
  };
  yield* store.create(ledgerId, metadata);
  try {
    for (let entryId = 0, length = 0; entryId < entries; entryId++) {
      const payload = new TextEncoder().encode(`entry ${entryId}`);
      length += payload.length;
      const body = encodeEntry(digest, { ledgerId, entryId, lastAddConfirmed: entryId - 1, length }, payload);
      const added = yield* callBookie(context, bookie, { type: "add", ledgerId, entryId, masterKey, body });
      if (added?.status !== "EOK") throw failure(`store entry ${entryId}`, added);
      const read = yield* callBookie(context, bookie, { type: "read", ledgerId, entryId });
      if (read?.type !== "read" || read.body === undefined || !sameBytes(read.body, body))
        throw failure(`return entry ${entryId}`, read);
    }
  } finally {
    yield* store.remove(ledgerId);
  }
}
