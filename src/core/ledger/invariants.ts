import { assert } from "../base/assert.ts";

// Only the writer asserts these. A bookie receives the last add confirmed from clients, and with striping it does not
// store every entry.

/** Called before the last add confirmed advances. Readers may see every entry up to it. */
export function checkConfirmed(
  confirmed: { readonly entryId: number; readonly bytes: number },
  stored: { readonly entryId: number; readonly bytes: number },
): void {
  assert(confirmed.entryId <= stored.entryId, "the last add confirmed never passes the last stored entry");
  assert(confirmed.bytes <= stored.bytes, "a ledger's length counts only stored entries");
}

/** Called before a new ensemble is published. Readers would look for a confirmed entry on bookies that lack it. */
export function checkNewFragment(firstEntryId: number, lastAddConfirmed: number): void {
  assert(firstEntryId > lastAddConfirmed, "a new fragment starts after the last add confirmed");
}
