import type { Task } from "../../base/task.ts";
import { rethrowBug } from "../../io/faults.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import { LedgerFault } from "../fault.ts";
import { type BookieId, lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { bookieIds } from "../metadata/registration.ts";
import { decodeEntry, type Entry } from "../protocol/entry.ts";
import { lastEntry } from "../protocol/request.ts";
import { callBookie } from "../repair/copies.ts";

/** Where a ledger would end if the data that is missing now never came back. */
export interface SurvivingEnd {
  readonly lastEntryId: number;
  readonly length: number;
  /** The highest entry that any bookie has. Those after `lastEntryId` follow a gap, and were never confirmed. */
  readonly lastStored: number;
  /** The bookies that are down or have lost data. Entries that only they acknowledged are given up. */
  readonly unheard: readonly BookieId[];
}

/**
 * For a ledger in recovery whose end cannot be proved: fences it on every bookie that responds, and finds the last
 * entry that they show to be confirmed, or that follows it without a gap.
 * @throws LedgerFault bookies-unavailable if a registered bookie does not respond.
 */
export function* findSurvivingEnd(
  context: ClientContext,
  keys: LedgerKeys,
  { metadata }: VersionedMetadata,
): Task<SurvivingEnd> {
  const { writable, readOnly } = yield* bookieIds(context.store.port, context.store.root);
  const survivors = new Survivors(context, keys, new Set([...writable, ...readOnly]));
  const { bookies, firstEntryId } = lastFragment(metadata);
  const lasts = yield* survivors.read(bookies, lastEntry);
  const lastStored = Math.max(firstEntryId - 1, ...lasts.map(({ entryId }) => entryId));
  let lastEntryId = Math.max(firstEntryId - 1, ...lasts.map(({ lastAddConfirmed }) => lastAddConfirmed));
  const all = [...new Set(metadata.fragments.slice(-2).flatMap((fragment) => fragment.bookies))];
  let [last] = lastEntryId < 0 ? [] : yield* survivors.read(all, lastEntryId);
  for (;;) {
    const [next] = yield* survivors.read(bookies, lastEntryId + 1);
    if (next === undefined) break;
    [last, lastEntryId] = [next, next.entryId];
  }
  // If the last entry itself is lost, its length is unknown, and the nearest one has to do.
  const length = last?.length ?? Math.max(0, ...lasts.map((entry) => entry.length));
  const unheard = bookies.filter((bookie) => survivors.unheard.has(bookie));
  return { lastEntryId, length: lastEntryId < 0 ? 0 : length, lastStored, unheard };
}

/** Only an operator may decide this. The audit copies the last entries afterwards. @throws MetadataFault bad-version */
export function* closeAt(
  { store }: ClientContext,
  ledgerId: bigint,
  { metadata, version }: VersionedMetadata,
  { lastEntryId, length }: SurvivingEnd,
): Task<void> {
  yield* store.write(ledgerId, { ...metadata, state: "CLOSED", lastEntryId, length }, version);
}

class Survivors {
  readonly unheard = new Set<BookieId>();
  private readonly down = new Set<BookieId>();
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  private readonly registered: ReadonlySet<BookieId>;

  constructor(context: ClientContext, keys: LedgerKeys, registered: ReadonlySet<BookieId>) {
    this.context = context;
    this.keys = keys;
    this.registered = registered;
  }

  /** @returns the intact copies of an entry on these bookies. */
  *read(bookies: readonly BookieId[], entryId: number): Task<readonly Entry[]> {
    const { ledgerId, masterKey, digest } = this.keys;
    const request = { type: "read" as const, ledgerId, entryId, masterKey, flag: "FENCE_LEDGER" as const };
    const copies: Entry[] = [];
    for (const bookie of bookies.filter((one) => !this.down.has(one))) {
      const response = yield* callBookie(this.context, bookie, request);
      const status = response?.status;
      if (
        status === "ETOOMANYREQUESTS" ||
        status === "EUA" ||
        (status === undefined && this.registered.has(bookie))
      )
        throw new LedgerFault(
          "bookies-unavailable",
          `${bookie} is running, but a read fails: ${status ?? "no response"}`,
        );
      if (status === undefined) this.down.add(bookie);
      if (status !== "EOK" && status !== "ENOENTRY") this.unheard.add(bookie);
      if (response?.type !== "read" || response.body === undefined) continue;
      try {
        copies.push(decodeEntry(digest, response.body.slice(), { ledgerId, entryId }));
      } catch (error) {
        rethrowBug(error);
        this.unheard.add(bookie);
      }
    }
    return copies;
  }
}
