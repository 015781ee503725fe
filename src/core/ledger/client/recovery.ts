import { assert } from "../../base/assert.ts";
import type { Task } from "../../base/task.ts";
import { wait } from "../../base/task.ts";
import { mebibyte } from "../../base/units.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import { LedgerFault } from "../fault.ts";
import type { Fragment, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import type { Entry } from "../protocol/entry.ts";
import { decodeEntry } from "../protocol/entry.ts";
import { lastEntry } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { ClientContext, LedgerKeys } from "./context.ts";
import { isClosed, ledgerFaultOf } from "./context.ts";
import { EnsembleWriter } from "./ensemble-writer.ts";
import { readEntry } from "./entry-read.ts";
import type { FoundEntry } from "./recovery-reads.ts";
import { RecoveryReads } from "./recovery-reads.ts";
import { coversAckQuorums } from "./schedule.ts";

/** Entries that are written back at the same time. */
const rewritesMax = 100;
const rewriteBytesMax: number = 16 * mebibyte;

/**
 * Closes a ledger whose writer is gone, or is to be shut out: behind its last entry that may have been acknowledged.
 *
 * 1. Mark the ledger as in recovery. From here on its writer cannot change the ensemble.
 * 2. Fence it at so many bookies that no ack quorum is left to the writer, and learn its last add confirmed.
 * 3. Read on from there. An entry that one bookie has may have been acknowledged: write it back to its whole write set.
 *    One that so many bookies refuse that no ack quorum can have it was never acknowledged: there the ledger ends.
 * 4. Close it, with the ensembles that took the entries.
 *
 * Where too few bookies answer, the recovery fails and may be made again. It never guesses.
 * Source: BookKeeper protocol, "Ledger recovery".
 * @returns the metadata of the closed ledger.
 */
export function* recoverLedger(
  context: ClientContext,
  keys: LedgerKeys,
  opened: VersionedMetadata,
): Task<VersionedMetadata> {
  let held = opened;
  try {
    while (held.metadata.state === "OPEN") {
      const marked: LedgerMetadata = { ...held.metadata, state: "IN_RECOVERY" };
      try {
        held = yield* context.store.write(keys.ledgerId, marked, held.version);
      } catch (error) {
        if (!isMetadataFault(error, "bad-version")) throw error;
        held = yield* context.store.read(keys.ledgerId);
      }
    }
    if (isClosed(held.metadata)) return held;
    return yield* new Recovery(context, keys, held).run();
  } catch (error) {
    throw ledgerFaultOf(keys.ledgerId, error);
  }
}

class Recovery {
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  /** As it was when the recovery began: that is where the writer has put its entries. */
  private readonly held: VersionedMetadata;
  private readonly last: Fragment;
  /** With the ensembles that this recovery has changed; nobody knows of them until the ledger is closed. */
  private fragments: readonly Fragment[];

  constructor(context: ClientContext, keys: LedgerKeys, held: VersionedMetadata) {
    this.context = context;
    this.keys = keys;
    this.held = held;
    this.last = lastFragment(held.metadata);
    this.fragments = held.metadata.fragments;
  }

  *run(): Task<VersionedMetadata> {
    const confirmed = yield* this.fence();
    // An ensemble may have been changed after the last entry that bookies know to be confirmed.
    const start = Math.max(confirmed, this.last.firstEntryId - 1);
    const end = yield* this.writeBack(start);
    const length = end.length ?? (yield* this.lengthUpTo(start));
    return yield* this.close(end.lastEntryId, length);
  }

  private *fence(): Task<number> {
    const { ledgerId, masterKey } = this.keys;
    const { metadata } = this.held;
    const { bookies } = this.last;
    const question = {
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
      const answered = (index: number, answer: BookieResponse | undefined): void => {
        if (left <= 0) return;
        left -= 1;
        if (answer?.status === "EUA") {
          left = 0;
          return done(new LedgerFault("wrong-password", `not the password of ledger ${ledgerId}`), undefined);
        }
        fenced[index] = isSettled(answer);
        confirmed = Math.max(confirmed, this.confirmedIn(answer));
        if (coversAckQuorums(metadata, fenced)) {
          left = 0;
          return done(undefined, undefined);
        }
        if (left > 0) return;
        const text = `too few bookies of ledger ${ledgerId} answer to shut its writer out`;
        done(new LedgerFault("bookies-unavailable", text), undefined);
      };
      for (const [index, bookie] of bookies.entries())
        this.context.bookies.ask(bookie, question, this.context.limits.readTimeout, (answer) =>
          answered(index, answer),
        );
    });
    return confirmed;
  }

  /** What a bookie's last entry says. A damaged one says nothing; the recovery then begins earlier. */
  private confirmedIn(answer: BookieResponse | undefined): number {
    if (answer?.type !== "read" || answer.body === undefined) return -1;
    const { ledgerId, digest } = this.keys;
    try {
      return decodeEntry(digest, answer.body, { ledgerId, entryId: lastEntry }).lastAddConfirmed;
    } catch {
      return -1;
    }
  }

  private *writeBack(
    start: number,
  ): Task<{ readonly lastEntryId: number; readonly length: number | undefined }> {
    const { metadata } = this.held;
    const writer = new EnsembleWriter(this.context, {
      ...this.keys,
      quorums: metadata,
      bookies: this.last.bookies,
      lastStored: start,
      recovery: true,
      deferredSync: false,
      publish: (fragment) => this.keep(fragment),
    });
    const reads = new RecoveryReads(this.context, this.keys, metadata, start + 1);
    let length: number | undefined;
    let lastEntryId = start;
    /** Waits until no more than so many entries are on their way. */
    let look: (() => void) | undefined;
    const until = (pendingMax: number): Task<void> =>
      wait<void>((done) => {
        look = () => {
          if (writer.fault === undefined && lastEntryId - writer.lastStored > pendingMax) return;
          look = undefined;
          done(writer.fault, undefined);
        };
        this.context.clock.soon(() => look?.());
      });
    try {
      for (;;) {
        const found = yield* wait<FoundEntry | undefined>((done) => reads.next(done));
        if (found === undefined) break;
        lastEntryId += 1;
        length = found.entry.length;
        writer.add(lastEntryId, found.body, () => look?.());
        const pendingMax = writer.pendingBytes > rewriteBytesMax ? 0 : rewritesMax;
        if (lastEntryId - writer.lastStored > pendingMax) yield* until(pendingMax);
      }
      yield* until(0);
    } finally {
      writer.end(new LedgerFault("ledger-closed", `ledger ${this.keys.ledgerId} is closed`));
    }
    return { lastEntryId, length };
  }

  private *keep(fragment: Fragment): Task<void> {
    const kept = this.fragments.filter(({ firstEntryId }) => firstEntryId < fragment.firstEntryId);
    this.fragments = [...kept, fragment];
  }

  /** Where the last ensemble holds no entry, the length stands in the last entry of the one before. */
  private *lengthUpTo(entryId: number): Task<number> {
    if (entryId < 0) return 0;
    const entry = yield* wait<Entry>((done) =>
      readEntry(this.context, this.keys, this.held.metadata, entryId, done),
    );
    return entry.length;
  }

  private *close(lastEntryId: number, length: number): Task<VersionedMetadata> {
    const { store } = this.context;
    const { ledgerId } = this.keys;
    assert(lastEntryId >= this.last.firstEntryId - 1, "a ledger ends in its last ensemble or just before it");
    const { metadata, version } = this.held;
    const { fragments } = this;
    const closed: LedgerMetadata = { ...metadata, state: "CLOSED", lastEntryId, length, fragments };
    try {
      return yield* store.write(ledgerId, closed, version);
    } catch (error) {
      if (!isMetadataFault(error, "bad-version")) throw error;
    }
    // Another recovery was faster, or somebody replaced a lost bookie meanwhile.
    const found = yield* store.read(ledgerId);
    if (isClosed(found.metadata)) return found;
    return yield* new Recovery(this.context, this.keys, found).run();
  }
}

/** Whether the bookie is fenced from here on, and said whether it has what was asked for. */
function isSettled(answer: BookieResponse | undefined): boolean {
  return answer?.status === "EOK" || answer?.status === "ENOENTRY" || answer?.status === "ENOLEDGER";
}
