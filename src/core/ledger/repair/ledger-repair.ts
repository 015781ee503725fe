import type { Task } from "../../base/task.ts";
import { type Micros, millisecond } from "../../base/units.ts";
import type { ObservedAction } from "../../io/events.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import { pause } from "../../io/pause.ts";
import { type ClientContext, isClosed, type LedgerKeys } from "../client/context.ts";
import { LedgerReader } from "../client/ledger-reader.ts";
import { recoverLedger } from "../client/recovery.ts";
import { writeSet } from "../client/schedule.ts";
import { handOverEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import {
  type BookieId,
  type Fragment,
  fragmentOf,
  type LedgerMetadata,
  lastFragment,
} from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { stillWritable } from "../metadata/registration.ts";
import { digestOf, masterKeyOf } from "../protocol/digest.ts";
import {
  copyShare,
  fenceAt,
  firstMissing,
  type Has,
  type SettledLedger,
  type Share,
  shareOf,
} from "./copies.ts";
import type { Listings } from "./listings.ts";
import type { OpenLedgers } from "./open-ledgers.ts";
import { readBack } from "./read-back.ts";
import type { RepairResult } from "./repair-round.ts";
import { ReplicationLock } from "./replication-lock.ts";
import { findForRepair } from "./unreadable.ts";

/** What is known about the bookies of a cluster, and what a repair may do. */
export interface RepairPlan {
  /** The bookie must be replaced: it is no longer expected back, or is being decommissioned. */
  isLost(bookie: BookieId): boolean;
  /** The bookie is not registered, but may return. */
  isAbsent(bookie: BookieId): boolean;
  /** The bookie started with an empty or salvaged disk after the zxid that created the ledger. */
  hasNewerDisk(bookie: BookieId, createdIn: bigint): boolean;
  /** The bookie is known to have its share of the ledger up to this entry: -1 for none, Infinity for all. */
  verifiedUpTo(ledgerId: bigint, current: VersionedMetadata, bookie: BookieId): number;
  /** If set, the repair only reports what is missing, and gives this as the reason. */
  readonly whyReadOnly: string | undefined;
  /** If undefined, no open ledger is fenced. */
  readonly open: OpenLedgers | undefined;
  readonly listings: Listings;
  /** Called after each entry that is copied. */
  readonly onCopy?: () => void;
  readonly onReadBack?: () => void;
}

export interface LedgerOutcome extends RepairResult {
  /** The metadata afterwards; undefined if the ledger was deleted. */
  readonly metadata: LedgerMetadata | undefined;
  /** The bookies that lack entries or are not registered. */
  readonly lacking: readonly BookieId[];
  /** Every bookie has its share up to this entry, which is Infinity for a closed ledger. Undefined if that is not proven. */
  readonly verifiedUpTo: number | undefined;
  /** An entry has no copy on a registered bookie. */
  readonly isUnreadable: boolean;
}

/** Other clients may change a ledger's metadata concurrently. */
const attemptsMax = 10;
/** An entry is confirmed by an ack quorum, so its add may still be on the way to the other bookies. */
const inFlightDelay: Micros = 250 * millisecond;

/** @returns undefined if the ledger's metadata does not contain its password. */
export function keysOf(ledgerId: bigint, { digestType, password }: LedgerMetadata): LedgerKeys | undefined {
  if (password === undefined) return undefined;
  return { ledgerId, digest: digestOf(digestType ?? "CRC32", password), masterKey: masterKeyOf(password) };
}

export function noPassword(ledgerId: bigint): string {
  return `the metadata of ledger ${ledgerId} contains no password`;
}

/** The metadata alone shows that the entries up to this one never change. */
export function settledEntries(metadata: LedgerMetadata): number {
  return isClosed(metadata) ? metadata.lastEntryId : lastFragment(metadata).firstEntryId - 1;
}

export function whyNotRecovered(ledgerId: bigint, fault: LedgerFault): string {
  if (fault.code !== "bookies-unavailable" && fault.code !== "no-such-entry") return fault.message;
  const remedy = `if their data is permanently lost, close it with \`bkshell closeledger -l ${ledgerId}\``;
  return `its end cannot be proved (${fault.message}); start its bookies, or ${remedy}`;
}

/**
 * Restores every entry of a ledger to the number of copies that it was written with.
 *
 * - A lost bookie is replaced. Under the ledger's lock, the replacement receives the entries, they are read back,
 *   and a compare-and-set records it in the metadata. Until then, readers use the other copies.
 * - Any other bookie receives the entries that it lacks: those that it missed while the writer continued on an
 *   ack quorum, and those that it lost with its disk.
 * - The current ensemble of an open ledger belongs to its writer, which replaces a lost bookie with its next
 *   entry. The ledger is fenced and closed only when `OpenLedgers` allows it.
 */
export function* repairLedger(
  context: ClientContext,
  plan: RepairPlan,
  ledgerId: bigint,
): Task<LedgerOutcome> {
  let copied = 0;
  for (let attempt = 1; ; attempt++) {
    const current = yield* findForRepair(context.store, ledgerId);
    if (current === undefined)
      return {
        copied,
        problem: undefined,
        metadata: undefined,
        lacking: [],
        verifiedUpTo: undefined,
        isUnreadable: false,
      };
    const repair = new LedgerRepair(context, plan, ledgerId, current);
    const isDone = yield* repair.run();
    copied += repair.copied;
    if (isDone) return repair.outcome(copied);
    if (attempt === attemptsMax)
      throw new LedgerFault("metadata-unavailable", `the metadata of ledger ${ledgerId} keeps changing`);
  }
}

function bookiesOf(metadata: LedgerMetadata, entryId: number): readonly BookieId[] {
  const { bookies } = fragmentOf(metadata, entryId);
  return writeSet(metadata, entryId).map((index) => bookies[index] as BookieId);
}

class LedgerRepair {
  copied = 0;
  private readonly context: ClientContext;
  private readonly plan: RepairPlan;
  private readonly ledgerId: bigint;
  private readonly lock: ReplicationLock;
  private current: VersionedMetadata;
  private lastEntryId: number;
  /** Why a copy could not be made. */
  private problem: string | undefined;
  private readonly lacking = new Set<BookieId>();
  private readonly listed = new Map<BookieId, Has | undefined>();
  /** The first entry that each bookie lacked of a share. */
  private readonly missing: number[] = [];
  private isVerified = true;

  constructor(context: ClientContext, plan: RepairPlan, ledgerId: bigint, current: VersionedMetadata) {
    this.context = context;
    this.plan = plan;
    this.ledgerId = ledgerId;
    this.lock = new ReplicationLock(context, ledgerId);
    this.current = current;
    this.lastEntryId = settledEntries(current.metadata);
  }

  private get bookies(): readonly BookieId[] {
    return this.current.metadata.fragments.flatMap(({ bookies }) => bookies);
  }

  private verifiedAt(bookie: BookieId): number {
    return this.plan.verifiedUpTo(this.ledgerId, this.current, bookie);
  }

  /** The copies on an absent bookie do not count: it may return with an empty disk. */
  outcome(copied: number): LedgerOutcome {
    const { metadata } = this.current;
    const absent = this.bookies.filter((bookie) => this.plan.isAbsent(bookie));
    const upTo = isClosed(metadata) ? Number.POSITIVE_INFINITY : this.lastEntryId;
    const verifiedUpTo = this.isVerified && this.problem === undefined ? upTo : undefined;
    const { isUnreadable } = this;
    const outcome = {
      copied,
      metadata,
      verifiedUpTo,
      isUnreadable,
      lacking: [...new Set([...this.lacking, ...absent])],
    };
    if (this.problem !== undefined) return { ...outcome, problem: this.problem };
    if (absent.length > 0)
      return { ...outcome, problem: `bookie ${absent[0]} is not registered`, isPostponed: true };
    // The writer may have skipped the bookie for later entries too.
    const isBehind = copied > 0 && !isClosed(metadata);
    return { ...outcome, problem: isBehind ? "a bookie is catching up with the writer" : undefined };
  }

  /** The write sets of a fragment repeat, so its first entries show whether one of them is absent altogether. */
  private get isUnreadable(): boolean {
    const { metadata } = this.current;
    const { fragments, ensembleSize } = metadata;
    const isAbsent = (bookie: BookieId): boolean => this.plan.isAbsent(bookie);
    const end = isClosed(metadata) ? metadata.lastEntryId + 1 : Number.POSITIVE_INFINITY;
    const firstEntries = fragments
      .flatMap(({ firstEntryId }) => Array.from({ length: ensembleSize }, (_, at) => firstEntryId + at))
      .filter((entryId) => entryId < end);
    return (
      firstEntries.some((entryId) => bookiesOf(metadata, entryId).every(isAbsent)) ||
      this.missing.some((entryId) =>
        bookiesOf(metadata, entryId).every(
          (one) => isAbsent(one) || this.listed.get(one)?.(entryId) === false,
        ),
      )
    );
  }

  /** @returns false if the metadata has changed, and the repair must start over. */
  *run(): Task<boolean> {
    const { metadata } = this.current;
    const isDue = (bookie: BookieId): boolean =>
      this.plan.isLost(bookie) || this.verifiedAt(bookie) < Number.POSITIVE_INFINITY;
    if (!this.bookies.some(isDue)) return true;
    const keys = keysOf(this.ledgerId, metadata);
    if (keys === undefined) {
      this.problem = noPassword(this.ledgerId);
      return true;
    }
    if (!isClosed(metadata) && !(yield* this.orNote(this.examineOpen(keys)))) return false;
    try {
      for (let at = 0; at < metadata.fragments.length; at++)
        for (let index = 0; index < metadata.ensembleSize; index++)
          if (!(yield* this.orNote(this.repairPosition(keys, at, index)))) return false;
      return true;
    } finally {
      yield* this.lock.release();
    }
  }

  /** A step that fails does not keep the other fragments and positions from getting their copies. */
  private *orNote(step: Task<boolean>): Task<boolean> {
    try {
      return yield* step;
    } catch (error) {
      if (!(error instanceof LedgerFault)) throw error;
      this.problem ??= error.message;
      return true;
    }
  }

  /** Finds the last add confirmed, and closes the ledger if that is due. @returns false if the metadata has changed. */
  private *examineOpen(keys: LedgerKeys): Task<boolean> {
    const { plan, current } = this;
    const { metadata } = current;
    const mayClose = plan.whyReadOnly === undefined && plan.open !== undefined;
    // Entries beyond the last add confirmed may have been acknowledged. Only a recovery shows whether they lack copies.
    const hasLostCopies = (one: BookieId): boolean =>
      plan.isLost(one) || plan.hasNewerDisk(one, current.createdIn ?? 0n);
    const isInterrupted = metadata.state === "IN_RECOVERY" && this.bookies.some(hasLostCopies);
    if (mayClose && isInterrupted) return yield* this.recover(keys);
    const reader = new LedgerReader(this.context, keys, current, { isBrief: true });
    let unread: LedgerFault | undefined;
    try {
      yield* reader.readLastAddConfirmed();
    } catch (error) {
      if (!(error instanceof LedgerFault)) throw error;
      unread = error;
    }
    if (reader.metadata !== metadata) return false;
    this.lastEntryId = Math.max(this.lastEntryId, reader.lastAddConfirmed);
    const lost = lastFragment(metadata).bookies.find((bookie) => plan.isLost(bookie));
    if (unread !== undefined) {
      const needsRecovery = lost !== undefined || metadata.state === "IN_RECOVERY";
      this.problem = needsRecovery ? whyNotRecovered(this.ledgerId, unread) : unread.message;
      return true;
    }
    if (lost === undefined) return true;
    this.lacking.add(lost);
    const reason =
      mayClose && plan.open !== undefined
        ? yield* plan.open.reasonToWait(this.ledgerId, metadata, this.lastEntryId)
        : (plan.whyReadOnly ?? "the ledger is open");
    // The bookie may have returned in the meantime.
    if (reason === undefined && plan.isLost(lost)) return yield* this.recover(keys);
    this.problem = `bookie ${lost} must be replaced: ${reason ?? "it may have returned"}`;
    return true;
  }

  /** @returns false if the metadata has changed. */
  private *recover(keys: LedgerKeys): Task<boolean> {
    try {
      yield* recoverLedger(this.context, keys, this.current);
      return false;
    } catch (error) {
      if (!(error instanceof LedgerFault)) throw error;
      this.problem = whyNotRecovered(this.ledgerId, error);
      return this.current.metadata.state === "IN_RECOVERY";
    }
  }

  /** Repairs one position of one fragment. @returns false if the metadata has changed. */
  private *repairPosition(keys: LedgerKeys, at: number, index: number): Task<boolean> {
    const { plan } = this;
    const { metadata } = this.current;
    const share = shareOf(metadata, at, index, this.lastEntryId);
    const bookie = (metadata.fragments[at] as Fragment).bookies[index] as BookieId;
    const ledger: SettledLedger = { keys, metadata, onCopy: plan.onCopy, onReadBack: plan.onReadBack };
    const belongsToWriter = !isClosed(metadata) && at === metadata.fragments.length - 1;
    if (plan.isLost(bookie) && !belongsToWriter) {
      this.requireWritable(bookie, `bookie ${bookie} must be replaced`);
      return yield* this.replace(ledger, share, at);
    }
    const unverified = { ...share, first: Math.max(share.first, this.verifiedAt(bookie) + 1) };
    if (unverified.first > unverified.last) return true;
    if (plan.isAbsent(bookie) || plan.isLost(bookie)) this.isVerified = false;
    else yield* this.fill(ledger, unverified, bookie, belongsToWriter);
    return true;
  }

  private requireWritable(bookie: BookieId, problem: string): void {
    const { whyReadOnly } = this.plan;
    if (whyReadOnly === undefined) return;
    this.lacking.add(bookie);
    throw new LedgerFault("bookies-unavailable", whyReadOnly === "" ? problem : `${problem}; ${whyReadOnly}`);
  }

  /** Copies to a bookie what it lacks of a share. */
  private *fill(ledger: SettledLedger, share: Share, bookie: BookieId, isWritten: boolean): Task<void> {
    const { context, plan } = this;
    const { keys, metadata } = ledger;
    let has = yield* this.entriesOf(ledger, share, bookie);
    let missing = yield* firstMissing(context.clock, metadata, share, has);
    if (missing !== undefined && isWritten) {
      yield* pause(context.clock, inFlightDelay);
      this.listed.delete(bookie);
      has = yield* this.entriesOf(ledger, share, bookie);
      missing = yield* firstMissing(context.clock, metadata, share, has);
    }
    if (missing === undefined) return;
    this.missing.push(missing);
    this.requireWritable(bookie, `bookie ${bookie} lacks entry ${missing}`);
    const { createdIn = 0n } = this.current;
    if (isClosed(metadata) && plan.hasNewerDisk(bookie, createdIn)) yield* fenceAt(context, keys, bookie);
    this.copied += yield* copyShare(context, ledger, { ...share, first: missing }, bookie, has);
    yield* readBack(context, ledger, { ...share, first: missing }, bookie, has);
  }

  private *entriesOf(ledger: SettledLedger, share: Share, bookie: BookieId): Task<Has> {
    const { listings } = this.plan;
    if (!this.listed.has(bookie)) this.listed.set(bookie, yield* listings.list(this.ledgerId, bookie));
    return this.listed.get(bookie) ?? (yield* listings.probe(ledger, share, bookie));
  }

  private *replace(ledger: SettledLedger, share: Share, at: number): Task<boolean> {
    const { store, bookies } = this.context;
    const { ledgerId } = this;
    const { metadata, version } = this.current;
    const ensemble = (metadata.fragments[at] as Fragment).bookies;
    const [replacement] = yield* bookies.pick(1, new Set(ensemble), ensemble);
    if (replacement === undefined)
      throw new LedgerFault("not-enough-bookies", "no bookie is available to store the entries");
    const stillLocked = yield* this.lock.acquire();
    // The lock's previous owner may have made this repair.
    if ((yield* findForRepair(store, ledgerId))?.version !== version) return false;
    if (isClosed(metadata)) yield* fenceAt(this.context, ledger.keys, replacement);
    // A replacement that failed is retried in every round, and must not fill the disk with duplicates.
    const replacementHas = (yield* this.plan.listings.list(ledgerId, replacement)) ?? (() => false);
    const copied = yield* copyShare(this.context, ledger, share, replacement, replacementHas);
    yield* readBack(this.context, ledger, share, replacement);
    this.copied += copied;
    this.context.events?.emit(
      handOverEvent("has re-replicated a fragment of" satisfies ObservedAction, ledgerId, {
        first: share.first,
        last: share.last,
        lost: ensemble[share.index] ?? "",
        replacement,
      }),
    );
    // The replacement does not know yet that the copies are its own, and may lose them unnoticed until it is recorded.
    this.isVerified = false;
    const fragments = metadata.fragments.map((fragment, position) =>
      position === at ? { ...fragment, bookies: ensemble.with(share.index, replacement) } : fragment,
    );
    const changed = { ...metadata, fragments };
    const conditions = [...stillLocked, ...stillWritable(store.root, metadata, changed)];
    try {
      const written = yield* store.write(ledgerId, changed, version, conditions);
      this.current = { ...this.current, ...written };
      return true;
    } catch (error) {
      if (isMetadataFault(error, "bad-version") || isMetadataFault(error, "no-node")) return false;
      throw error;
    }
  }
}
