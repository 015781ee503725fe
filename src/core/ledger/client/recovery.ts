import { assert } from "../../base/assert.ts";
import { type Task, wait } from "../../base/task.ts";
import { mebibyte } from "../../base/units.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import { bookieDenial } from "../denial.ts";
import { handOverEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import { checkWrittenBack } from "../invariants.ts";
import { type Fragment, type LedgerMetadata, lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { stillWritable } from "../metadata/registration.ts";
import { decodeEntry, type Entry } from "../protocol/entry.ts";
import { lastEntry } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import { type ClientContext, isClosed, type LedgerKeys, ledgerFaultOf } from "./context.ts";
import { EnsembleWriter } from "./ensemble-writer.ts";
import { readEntry } from "./entry-read.ts";
import { type FoundEntry, RecoveryReads } from "./recovery-reads.ts";
import { coversAckQuorums } from "./schedule.ts";

/** Maximum number of concurrent recovery adds. */
const rewritesMax = 100;
const rewriteBytesMax: number = 16 * mebibyte;

/**
 * Closes a ledger whose writer has crashed or must be fenced. The ledger ends after the last entry that may
 * have been acknowledged.
 *
 * 1. Mark the ledger as in recovery. From now on its writer cannot change the ensemble.
 * 2. Fence enough bookies that the writer has no ack quorum left, and learn the last add confirmed from them.
 * 3. Read forward from there. An entry that any bookie has may have been acknowledged, so write it back to
 *    its write set. An entry that so many bookies lack that no ack quorum can have it was never
 *    acknowledged, and ends the ledger.
 * 4. Close the ledger, recording the ensembles that stored the entries.
 *
 * If too few bookies respond, recovery fails and can be retried. It never guesses.
 * Source: BookKeeper protocol, "Ledger recovery".
 * @returns the metadata of the closed ledger.
 */
export function* recoverLedger(
  context: ClientContext,
  keys: LedgerKeys,
  opened: VersionedMetadata,
): Task<VersionedMetadata> {
  let current = opened;
  try {
    while (current.metadata.state === "OPEN") {
      const marked: LedgerMetadata = { ...current.metadata, state: "IN_RECOVERY" };
      try {
        current = yield* context.store.write(keys.ledgerId, marked, current.version);
      } catch (error) {
        if (!isMetadataFault(error, "bad-version")) throw error;
        current = yield* context.store.read(keys.ledgerId);
      }
    }
    if (isClosed(current.metadata)) return current;
    context.events?.emit(handOverEvent("starts to recover", keys.ledgerId));
    return yield* new Recovery(context, keys, current).run();
  } catch (error) {
    throw ledgerFaultOf(keys.ledgerId, error);
  }
}

class Recovery {
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  /** The metadata when recovery began, which lists the bookies that the writer used. */
  private readonly current: VersionedMetadata;
  private readonly last: Fragment;
  /** Includes this recovery's ensemble changes, which are published only when the ledger is closed. */
  private fragments: readonly Fragment[];

  constructor(context: ClientContext, keys: LedgerKeys, current: VersionedMetadata) {
    this.context = context;
    this.keys = keys;
    this.current = current;
    this.last = lastFragment(current.metadata);
    this.fragments = current.metadata.fragments;
  }

  *run(): Task<VersionedMetadata> {
    const confirmed = yield* this.fence();
    // The ensemble may have changed after the last entry that the bookies know to be confirmed.
    const start = Math.max(confirmed, this.last.firstEntryId - 1);
    const end = yield* this.writeBack(start);
    const length = end.length ?? (yield* this.lengthUpTo(start));
    return yield* this.close(end.lastEntryId, length);
  }

  private *fence(): Task<number> {
    const { ledgerId, masterKey } = this.keys;
    const { metadata } = this.current;
    const { bookies } = this.last;
    const request = {
      type: "read" as const,
      ledgerId,
      entryId: lastEntry,
      masterKey,
      flag: "FENCE_LEDGER" as const,
    };
    let confirmed = -1;
    yield* wait<void>((done) => {
      const fenced = bookies.map(() => false);
      let left = bookies.length;
      const onResponse = (index: number, response: BookieResponse | undefined): void => {
        if (left <= 0) return;
        left -= 1;
        if (response?.status === "EUA") {
          left = 0;
          const denial = bookieDenial(bookies[index] as string, `fence ledger ${ledgerId}`, "append");
          if (metadata.password !== undefined) return done(denial, undefined);
          // Old metadata has no password, so only the bookies can check it.
          const text = `wrong password for ledger ${ledgerId}, or ${denial.message}`;
          return done(new LedgerFault("wrong-password", text), undefined);
        }
        fenced[index] = confirmsFence(response);
        confirmed = Math.max(confirmed, this.confirmedIn(response));
        if (coversAckQuorums(metadata, fenced)) {
          left = 0;
          return done(undefined, undefined);
        }
        if (left > 0) return;
        const text = `cannot fence ledger ${ledgerId}: too few of its bookies responded`;
        done(new LedgerFault("bookies-unavailable", text), undefined);
      };
      for (const [index, bookie] of bookies.entries())
        this.context.bookies.sendRequest(bookie, request, this.context.limits.readTimeout, (response) =>
          onResponse(index, response),
        );
    });
    this.context.events?.emit(
      handOverEvent("has fenced a quorum of", ledgerId, { lastAddConfirmed: confirmed }),
    );
    return confirmed;
  }

  /**
   * The LAC in a bookie's last entry. A corrupt entry is ignored, which only makes recovery start earlier.
   */
  private confirmedIn(response: BookieResponse | undefined): number {
    if (response?.type !== "read" || response.body === undefined) return -1;
    const { ledgerId, digest } = this.keys;
    try {
      return decodeEntry(digest, response.body, { ledgerId, entryId: lastEntry }).lastAddConfirmed;
    } catch {
      return -1;
    }
  }

  private *writeBack(
    start: number,
  ): Task<{ readonly lastEntryId: number; readonly length: number | undefined }> {
    const { metadata } = this.current;
    const writer = new EnsembleWriter(this.context, {
      ...this.keys,
      quorums: metadata,
      bookies: this.last.bookies,
      lastStored: start,
      recovery: true,
      deferredSync: false,
      publish: (fragment) => this.recordFragment(fragment),
    });
    const reads = new RecoveryReads(this.context, this.keys, metadata, start + 1);
    let length: number | undefined;
    let lastEntryId = start;
    /** Rechecks the condition of `until`, which waits until at most `pendingMax` entries are in flight. */
    let check: (() => void) | undefined;
    const until = (pendingMax: number): Task<void> =>
      wait<void>((done) => {
        check = () => {
          if (writer.fault === undefined && lastEntryId - writer.lastStored > pendingMax) return;
          check = undefined;
          done(writer.fault, undefined);
        };
        this.context.clock.soon(() => check?.());
      });
    try {
      for (;;) {
        const found = yield* wait<FoundEntry | undefined>((done) => reads.next(done));
        if (found === undefined) break;
        lastEntryId += 1;
        length = found.entry.length;
        writer.add(lastEntryId, found.body, () => check?.());
        const pendingMax = writer.pendingBytes > rewriteBytesMax ? 0 : rewritesMax;
        if (lastEntryId - writer.lastStored > pendingMax) yield* until(pendingMax);
      }
      yield* until(0);
    } finally {
      writer.end(new LedgerFault("ledger-closed", `ledger ${this.keys.ledgerId} is closed`));
    }
    checkWrittenBack(lastEntryId, writer.lastStored);
    this.context.events?.emit(
      handOverEvent("has found the end of", this.keys.ledgerId, { lastEntry: lastEntryId }),
    );
    return { lastEntryId, length };
  }

  private *recordFragment(fragment: Fragment): Task<boolean> {
    const kept = this.fragments.filter(({ firstEntryId }) => firstEntryId < fragment.firstEntryId);
    this.fragments = [...kept, fragment];
    return true;
  }

  /** If the last ensemble holds no entry, the length comes from the last entry of the previous one. */
  private *lengthUpTo(entryId: number): Task<number> {
    if (entryId < 0) return 0;
    const entry = yield* wait<Entry>((done) =>
      readEntry(this.context, this.keys, this.current.metadata, entryId, done),
    );
    return entry.length;
  }

  private *close(lastEntryId: number, length: number): Task<VersionedMetadata> {
    const { store } = this.context;
    const { ledgerId } = this.keys;
    assert(lastEntryId >= this.last.firstEntryId - 1, "a ledger ends in its last ensemble or just before it");
    const { metadata, version } = this.current;
    const { fragments } = this;
    const closed: LedgerMetadata = { ...metadata, state: "CLOSED", lastEntryId, length, fragments };
    try {
      return yield* store.write(ledgerId, closed, version, stillWritable(store.root, metadata, closed));
    } catch (error) {
      if (!isMetadataFault(error, "bad-version") && !isMetadataFault(error, "no-node")) throw error;
    }
    // Another recovery finished first, re-replication replaced a lost bookie, or a replacement is no longer writable.
    const found = yield* store.read(ledgerId);
    if (isClosed(found.metadata)) return found;
    return yield* new Recovery(this.context, this.keys, found).run();
  }
}

/** Whether the response shows that the bookie is fenced, and is definite about the requested entry. */
function confirmsFence(response: BookieResponse | undefined): boolean {
  return response?.status === "EOK" || response?.status === "ENOENTRY" || response?.status === "ENOLEDGER";
}
