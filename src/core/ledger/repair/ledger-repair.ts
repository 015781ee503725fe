import type { Task } from "../../base/task.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import { isClosed } from "../client/context.ts";
import { LedgerReader } from "../client/ledger-reader.ts";
import { recoverLedger } from "../client/recovery.ts";
import { handOverEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId, Fragment, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { digestOf, masterKeyOf } from "../protocol/digest.ts";
import type { SettledLedger, Share } from "./copies.ts";
import { copyShare, entriesAt, fenceAt, shareOf } from "./copies.ts";
import type { OpenLedgers } from "./open-ledgers.ts";
import { findForRepair } from "./unreadable.ts";

/** What is known about the bookies of a cluster. */
export interface BookieStates {
  /** The bookie has been unregistered for so long that it is no longer expected back. */
  isLost(bookie: BookieId): boolean;
  /** The bookie is not registered, but may return. */
  isAbsent(bookie: BookieId): boolean;
  /** The bookie started with an empty disk after the zxid that created the ledger. */
  hasNewerDisk(bookie: BookieId, createdIn: bigint): boolean;
}

export interface RepairResult {
  readonly copied: number;
  /** Why the ledger is still under-replicated; undefined if every entry has all of its copies. */
  readonly problem: string | undefined;
  /** Nothing can be done until an absent bookie returns or is lost. */
  readonly isPostponed?: boolean;
}

export const fullyReplicated: RepairResult = { copied: 0, problem: undefined };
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
  states: BookieStates,
  open: OpenLedgers,
  ledgerId: bigint,
): Task<RepairResult> {
  let copied = 0;
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    const current = yield* findForRepair(context.store, ledgerId);
    // The ledger was deleted.
    if (current === undefined) return fullyReplicated;
    const repair = new LedgerRepair(context, states, open, current);
    if (!repair.isDue) return repair.result(copied);
    const keys = keysOf(ledgerId, current.metadata);
    if (keys === undefined)
      return { copied, problem: `the metadata of ledger ${ledgerId} contains no password` };
    const isDone = yield* repair.run(keys);
    copied += repair.copied;
    if (isDone) return repair.result(copied);
  }
  return { copied, problem: `the metadata of ledger ${ledgerId} keeps changing` };
}

class LedgerRepair {
  copied = 0;
  /** Why a copy could not be made. */
  problem: string | undefined;
  private readonly context: ClientContext;
  private readonly states: BookieStates;
  private readonly open: OpenLedgers;
  private current: VersionedMetadata;
  private lastEntryId = -1;

  constructor(context: ClientContext, states: BookieStates, open: OpenLedgers, current: VersionedMetadata) {
    this.context = context;
    this.states = states;
    this.open = open;
    this.current = current;
  }

  private get bookies(): readonly BookieId[] {
    return this.current.metadata.fragments.flatMap(({ bookies }) => bookies);
  }

  get isDue(): boolean {
    return this.bookies.some((bookie) => this.states.isLost(bookie) || this.mayLack(bookie));
  }

  private mayLack(bookie: BookieId): boolean {
    const { createdIn } = this.current;
    return (
      createdIn !== undefined && !this.states.isAbsent(bookie) && this.states.hasNewerDisk(bookie, createdIn)
    );
  }

  /** The copies on an absent bookie do not count: it may return with an empty disk. */
  result(copied: number): RepairResult {
    if (this.problem !== undefined) return { copied, problem: this.problem };
    const absent = this.bookies.filter((bookie) => this.states.isAbsent(bookie));
    if (absent.length === 0) return { copied, problem: undefined };
    return { copied, problem: `bookie ${absent[0]} is not registered`, isPostponed: true };
  }

  /** @returns false if the metadata has changed, and the repair must start over. */
  *run(keys: LedgerKeys): Task<boolean> {
    const { metadata } = this.current;
    if (metadata.state !== "IN_RECOVERY") this.lastEntryId = yield* this.settledUpTo(keys);
    if (metadata.state === "IN_RECOVERY" || (yield* this.mayFence(keys))) {
      yield* recoverLedger(this.context, keys, this.current);
      return false;
    }
    for (let at = 0; at < metadata.fragments.length; at++)
      for (let index = 0; index < metadata.ensembleSize; index++) {
        try {
          if (!(yield* this.repairPosition(keys, at, index))) return false;
        } catch (error) {
          if (!(error instanceof LedgerFault)) throw error;
          // The other positions still get their copies.
          this.problem ??= error.message;
        }
      }
    return true;
  }

  private *mayFence({ ledgerId }: LedgerKeys): Task<boolean> {
    const { metadata } = this.current;
    const lost = lastFragment(metadata).bookies.find((bookie) => this.states.isLost(bookie));
    if (isClosed(metadata) || lost === undefined) return false;
    const reason = yield* this.open.reasonToWait(ledgerId, metadata, this.lastEntryId);
    // The bookie may have returned in the meantime.
    if (reason === undefined && this.states.isLost(lost)) return true;
    this.problem = `bookie ${lost} is lost: ${reason ?? "it may have returned"}`;
    return false;
  }

  /** Entries up to this one never change. */
  private *settledUpTo(keys: LedgerKeys): Task<number> {
    const { metadata } = this.current;
    if (isClosed(metadata)) return metadata.lastEntryId;
    return yield* new LedgerReader(this.context, keys, this.current).readLastAddConfirmed();
  }

  /** Repairs one position of one fragment. @returns false if the metadata has changed. */
  private *repairPosition(keys: LedgerKeys, at: number, index: number): Task<boolean> {
    const { metadata } = this.current;
    const share = shareOf(metadata, at, index, this.lastEntryId);
    const bookie = (metadata.fragments[at] as Fragment).bookies[index] as BookieId;
    const ledger: SettledLedger = { keys, metadata };
    const belongsToWriter = !isClosed(metadata) && at === metadata.fragments.length - 1;
    if (this.states.isLost(bookie)) return belongsToWriter || (yield* this.replace(ledger, share, at));
    if (!this.mayLack(bookie)) return true;
    if (isClosed(metadata)) yield* fenceAt(this.context, keys, bookie);
    const has = yield* entriesAt(this.context, keys.ledgerId, bookie);
    this.copied += yield* copyShare(this.context, ledger, share, bookie, has);
    return true;
  }

  /** A replacement that failed is retried in every round, and must not fill the disk with duplicates. */
  private *copiedBefore(ledgerId: bigint, replacement: BookieId): Task<(entryId: number) => boolean> {
    try {
      return yield* entriesAt(this.context, ledgerId, replacement);
    } catch (error) {
      // Apache's DbLedgerStorage cannot list its entries.
      if (error instanceof LedgerFault) return () => false;
      throw error;
    }
  }

  private *replace(ledger: SettledLedger, share: Share, at: number): Task<boolean> {
    const { store, bookies } = this.context;
    const { ledgerId } = ledger.keys;
    const { metadata, version } = this.current;
    const ensemble = (metadata.fragments[at] as Fragment).bookies;
    const [replacement] = yield* bookies.pick(1, new Set(ensemble), ensemble);
    if (replacement === undefined)
      throw new LedgerFault("not-enough-bookies", "no bookie is available to store the entries");
    if (isClosed(metadata)) yield* fenceAt(this.context, ledger.keys, replacement);
    const replacementHas = yield* this.copiedBefore(ledgerId, replacement);
    this.copied += yield* copyShare(this.context, ledger, share, replacement, replacementHas);
    this.context.events?.emit(
      handOverEvent("has re-replicated a fragment of", ledgerId, {
        first: share.first,
        last: share.last,
        lost: ensemble[share.index] ?? "",
        replacement,
      }),
    );
    const fragments = metadata.fragments.map((fragment, position) =>
      position === at ? { ...fragment, bookies: ensemble.with(share.index, replacement) } : fragment,
    );
    try {
      const written = yield* store.write(ledgerId, { ...metadata, fragments }, version);
      this.current = { ...written, createdIn: this.current.createdIn };
      return true;
    } catch (error) {
      if (isMetadataFault(error, "bad-version") || isMetadataFault(error, "no-node")) return false;
      throw error;
    }
  }
}
