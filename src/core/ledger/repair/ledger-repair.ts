import type { Task } from "../../base/task.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import { isClosed } from "../client/context.ts";
import { LedgerReader } from "../client/ledger-reader.ts";
import { recoverLedger } from "../client/recovery.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId, Fragment, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { digestOf, masterKeyOf } from "../protocol/digest.ts";
import type { Settled, Share } from "./copies.ts";
import { copyShare, entriesAt, fenceAt, shareOf } from "./copies.ts";
import type { OpenLedgers } from "./open-ledgers.ts";
import { findForRepair } from "./unreadable.ts";

/** What is known about the bookies of a cluster. */
export interface BookieFates {
  /** The bookie has been unregistered for so long that it is no longer expected back. */
  isLost(bookie: BookieId): boolean;
  /** The bookie is not registered, but may return. */
  isAway(bookie: BookieId): boolean;
  /** The bookie started with an empty disk after the zxid that created the ledger. */
  isYounger(bookie: BookieId, createdIn: bigint): boolean;
}

export interface Repaired {
  readonly copied: number;
  /** Why the ledger is still under-replicated; undefined if every entry has all of its copies. */
  readonly lacks: string | undefined;
  /** Nothing can be done until an absent bookie returns or is lost. */
  readonly isPostponed?: boolean;
}

export const whole: Repaired = { copied: 0, lacks: undefined };
/** Other clients may change a ledger's metadata concurrently. */
const attemptsMax = 10;

/** @returns undefined if the ledger's metadata does not contain its password. */
export function keysOf(ledgerId: bigint, { digestType, password }: LedgerMetadata): LedgerKeys | undefined {
  if (password === undefined) return undefined;
  return { ledgerId, digest: digestOf(digestType ?? "CRC32", password), masterKey: masterKeyOf(password) };
}

/**
 * Restores every entry of a ledger to the number of copies that it was written with.
 *
 * - A lost bookie is replaced. The replacement receives the entries first, and then a compare-and-set records
 *   it in the metadata. Until then, readers use the other copies.
 * - A bookie that rejoined with an empty disk receives the entries that it lacks.
 * - The current ensemble of an open ledger belongs to its writer, which replaces a lost bookie with its next
 *   entry. The ledger is fenced and closed only when `OpenLedgers` allows it.
 */
export function* repairLedger(
  context: ClientContext,
  fates: BookieFates,
  open: OpenLedgers,
  ledgerId: bigint,
): Task<Repaired> {
  let copied = 0;
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    const held = yield* findForRepair(context.store, ledgerId);
    // The ledger was deleted.
    if (held === undefined) return whole;
    const repair = new LedgerRepair(context, fates, open, held);
    if (!repair.isDue) return repair.result(copied);
    const keys = keysOf(ledgerId, held.metadata);
    if (keys === undefined)
      return { copied, lacks: `the metadata of ledger ${ledgerId} contains no password` };
    const isDone = yield* repair.run(keys);
    copied += repair.copied;
    if (isDone) return repair.result(copied);
  }
  return { copied, lacks: `the metadata of ledger ${ledgerId} keeps changing` };
}

class LedgerRepair {
  copied = 0;
  /** Why a copy could not be made. */
  lacks: string | undefined;
  private readonly context: ClientContext;
  private readonly fates: BookieFates;
  private readonly open: OpenLedgers;
  private held: VersionedMetadata;
  private lastEntryId = -1;

  constructor(context: ClientContext, fates: BookieFates, open: OpenLedgers, held: VersionedMetadata) {
    this.context = context;
    this.fates = fates;
    this.open = open;
    this.held = held;
  }

  private get bookies(): readonly BookieId[] {
    return this.held.metadata.fragments.flatMap(({ bookies }) => bookies);
  }

  get isDue(): boolean {
    return this.bookies.some((bookie) => this.fates.isLost(bookie) || this.mayLack(bookie));
  }

  private mayLack(bookie: BookieId): boolean {
    const { createdIn } = this.held;
    return createdIn !== undefined && !this.fates.isAway(bookie) && this.fates.isYounger(bookie, createdIn);
  }

  /** The copies on an absent bookie do not count: it may return with an empty disk. */
  result(copied: number): Repaired {
    if (this.lacks !== undefined) return { copied, lacks: this.lacks };
    const away = this.bookies.filter((bookie) => this.fates.isAway(bookie));
    if (away.length === 0) return { copied, lacks: undefined };
    return { copied, lacks: `bookie ${away[0]} is not registered`, isPostponed: true };
  }

  /** @returns false if the metadata has changed, and the repair must start over. */
  *run(keys: LedgerKeys): Task<boolean> {
    const { metadata } = this.held;
    if (metadata.state !== "IN_RECOVERY") this.lastEntryId = yield* this.settledUpTo(keys);
    if (metadata.state === "IN_RECOVERY" || (yield* this.mayFence(keys))) {
      yield* recoverLedger(this.context, keys, this.held);
      return false;
    }
    for (let at = 0; at < metadata.fragments.length; at++)
      for (let index = 0; index < metadata.ensembleSize; index++) {
        try {
          if (!(yield* this.mend(keys, at, index))) return false;
        } catch (error) {
          if (!(error instanceof LedgerFault)) throw error;
          // The other positions still get their copies.
          this.lacks ??= error.message;
        }
      }
    return true;
  }

  private *mayFence({ ledgerId }: LedgerKeys): Task<boolean> {
    const { metadata } = this.held;
    const lost = lastFragment(metadata).bookies.find((bookie) => this.fates.isLost(bookie));
    if (isClosed(metadata) || lost === undefined) return false;
    const reason = yield* this.open.reasonToWait(ledgerId, metadata, this.lastEntryId);
    // The bookie may have returned in the meantime.
    if (reason === undefined && this.fates.isLost(lost)) return true;
    this.lacks = `bookie ${lost} is lost: ${reason ?? "it may have returned"}`;
    return false;
  }

  /** Entries up to this one never change. */
  private *settledUpTo(keys: LedgerKeys): Task<number> {
    const { metadata } = this.held;
    if (isClosed(metadata)) return metadata.lastEntryId;
    return yield* new LedgerReader(this.context, keys, this.held).readLastConfirmed();
  }

  /** Repairs one position of one fragment. @returns false if the metadata has changed. */
  private *mend(keys: LedgerKeys, at: number, index: number): Task<boolean> {
    const { metadata } = this.held;
    const share = shareOf(metadata, at, index, this.lastEntryId);
    const bookie = (metadata.fragments[at] as Fragment).bookies[index] as BookieId;
    const ledger: Settled = { keys, metadata };
    const isWriters = !isClosed(metadata) && at === metadata.fragments.length - 1;
    if (this.fates.isLost(bookie)) return isWriters || (yield* this.replace(ledger, share, at));
    if (!this.mayLack(bookie)) return true;
    if (isClosed(metadata)) yield* fenceAt(this.context, keys, bookie);
    const has = yield* entriesAt(this.context, keys.ledgerId, bookie);
    this.copied += yield* copyShare(this.context, ledger, share, bookie, has);
    return true;
  }

  /** A replacement that failed is retried in every round, and must not fill the disk with duplicates. */
  private *copiedBefore(ledgerId: bigint, heir: BookieId): Task<(entryId: number) => boolean> {
    try {
      return yield* entriesAt(this.context, ledgerId, heir);
    } catch (error) {
      // Apache's DbLedgerStorage cannot list its entries.
      if (error instanceof LedgerFault) return () => false;
      throw error;
    }
  }

  private *replace(ledger: Settled, share: Share, at: number): Task<boolean> {
    const { store, bookies } = this.context;
    const { ledgerId } = ledger.keys;
    const { metadata, version } = this.held;
    const ensemble = (metadata.fragments[at] as Fragment).bookies;
    const [heir] = yield* bookies.pick(1, new Set(ensemble), ensemble);
    if (heir === undefined)
      throw new LedgerFault("not-enough-bookies", "no bookie is available to store the entries");
    if (isClosed(metadata)) yield* fenceAt(this.context, ledger.keys, heir);
    const heirHas = yield* this.copiedBefore(ledgerId, heir);
    this.copied += yield* copyShare(this.context, ledger, share, heir, heirHas);
    const fragments = metadata.fragments.map((fragment, place) =>
      place === at ? { ...fragment, bookies: ensemble.with(share.index, heir) } : fragment,
    );
    try {
      const written = yield* store.write(ledgerId, { ...metadata, fragments }, version);
      this.held = { ...written, createdIn: this.held.createdIn };
      return true;
    } catch (error) {
      if (isMetadataFault(error, "bad-version") || isMetadataFault(error, "no-node")) return false;
      throw error;
    }
  }
}
