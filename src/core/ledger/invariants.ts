import { assert } from "../base/assert.ts";

// Only the writer asserts the order of entries. A bookie receives the last add confirmed from clients, and with striping
// it does not store every entry.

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

/** Called before a writer publishes an ensemble. A bookie at two positions would count twice towards an ack quorum. */
export function checkEnsemble(bookies: readonly string[], ensembleSize: number): void {
  assert(bookies.length === ensembleSize, "an ensemble change keeps the ensemble size");
  assert(new Set(bookies).size === ensembleSize, "the bookies of an ensemble are distinct");
}

/** Called before recovery closes a ledger. */
export function checkWrittenBack(lastEntryId: number, lastStored: number): void {
  assert(
    lastEntryId === lastStored,
    "recovery closes a ledger only after an ack quorum has stored its last entry",
  );
}

/** Called when a bookie's journal reports a sync. */
export function checkSynced(index: number, lastIndex: number): void {
  assert(index <= lastIndex, "a bookie's journal syncs only records that it has written");
}

/** Called before a bookie trims its journal up to the mark of a new checkpoint. */
export function checkMark(mark: number, previous: number, durable: number): void {
  assert(previous <= mark, "a bookie's checkpoint never moves backwards");
  assert(mark <= durable, "a bookie's checkpoint covers only synced journal records");
}
