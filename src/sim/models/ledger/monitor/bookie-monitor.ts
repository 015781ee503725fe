import { sameBytes } from "../../../../core/base/bytes.ts";
import type { Bookie } from "../../../../core/ledger/bookie/bookie.ts";
import type { BookieNode } from "../../../../core/ledger/bookie/bookie-node.ts";
import type { Limbo } from "../../../../core/ledger/bookie/identity/limbo.ts";
import type { EntryStore } from "../../../../core/ledger/bookie/store/entry-store.ts";
import type { CorruptData } from "../../../../core/ledger/bookie/store/findings.ts";
import { ledgerName } from "../../../../core/ledger/events.ts";
import { counterIdMax } from "../../../../core/ledger/metadata/ledger-ids.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdMax } from "../../../../core/ledger/metadata/ledger-path.ts";
import { decodeLedgerMetadata } from "../../../../core/ledger/metadata/metadata-codec.ts";
import type { ZnodeView } from "../../../../core/metadata/znode.ts";
import { observe } from "../../../engine/hook.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { dataOf } from "../../metadata/outcomes.ts";
import { BookieModel } from "../model/bookie-model.ts";
import { type LedgerBounds, never } from "../model/bookie-state.ts";

/** After a restart, this many of the newest entries of each ledger are read back. They are the most likely to be lost. */
const checkedEntriesMax = 3;

/**
 * Follows one bookie across restarts and disks. It owns the bookie's model, and checks what responses do not
 * show: that a restart restores the model's lower bounds, and that only deleted ledgers are garbage-collected.
 */
export class BookieMonitor {
  model: BookieModel = this.newModel();
  /** It has lost its disk, and has not served since. */
  isLost = false;
  /** The ledgers that it had fenced when it first served from a new disk. */
  readonly fencedByRejoin: Set<bigint> = new Set();
  hasLimbo: () => boolean = () => false;
  /** An operator has begun to decommission it. */
  isLeaving = false;
  /** It has had a reason to distrust its metadata, so an operator may have accepted a restore. */
  mayBeRestored = false;
  /** It has started with the watermark of an older release, so it may have checked its fences. */
  wasUpgraded = false;
  /** The ledger whose znode it was last denied while it started. */
  protectedLedger: bigint | undefined;
  /** Orphans that an operator has told it to keep. */
  kept: readonly bigint[] = [];
  /** It has stored entries, and then served without the watermark, which bounds the ids of its ledgers. */
  private isHistoryLost = false;
  /** The bookie cannot have collected a ledger with a higher id before its last start. */
  private doubtfulIdMax: bigint = counterIdMax;
  /** By ledger: how often this process has found its znode missing. */
  private readonly absences = new Map<bigint, number>();
  /** The ledgers that were missing twice before this process last read the cluster's instance id. */
  private readonly provenDeleted = new Set<bigint>();
  private readonly world: ServiceWorld;
  readonly id: BookieId;
  private readonly znodeOf: (ledgerId: bigint) => ZnodeView | undefined;
  /** The models of the disks that it has lost. */
  private readonly former: BookieModel[] = [];

  constructor(world: ServiceWorld, id: BookieId, znodeOf: (ledgerId: bigint) => ZnodeView | undefined) {
    this.world = world;
    this.id = id;
    this.znodeOf = znodeOf;
  }

  private newModel(): BookieModel {
    const mayFenceItself = (ledgerId: bigint): boolean => {
      if (this.fencedByRejoin.has(ledgerId)) return true;
      const znode = this.znodeOf(ledgerId);
      if (znode === undefined) return this.mayBeRestored || this.hadFormerDisk || this.wasUpgraded;
      return decodeLedgerMetadata(dataOf(znode)).state !== "OPEN";
    };
    // The probe's ledgers never have metadata. The bookie must accept those that it cannot have collected.
    const isDeleted = (ledgerId: bigint): boolean =>
      this.znodeOf(ledgerId) === undefined && (ledgerId <= this.doubtfulIdMax || this.isCollected(ledgerId));
    return new BookieModel(mayFenceItself, isDeleted);
  }

  get hadFormerDisk(): boolean {
    return this.former.length > 0;
  }

  /** Whether it has ever stored the entry durably. */
  has(ledgerId: bigint, entryId: number): boolean {
    const isIn = (model: BookieModel): boolean => model.ledgers.get(ledgerId)?.isDurable(entryId) === true;
    return isIn(this.model) || this.former.some(isIn);
  }

  /** Whether it still has the entry. */
  holds(ledgerId: bigint, entryId: number): boolean {
    return this.model.ledgers.get(ledgerId)?.isDurable(entryId) === true;
  }

  /** Whether it still has the entry, and no fault has corrupted that copy. */
  holdsIntact(ledgerId: bigint, entryId: number): boolean {
    return this.holds(ledgerId, entryId) && !this.model.boundsOf(ledgerId).corrupt.has(entryId);
  }

  corrupted(ledgerId: bigint, entryIds: readonly number[]): void {
    this.model.corrupted(ledgerId, entryIds);
  }

  /** @param hasCause its disk has returned errors or corrupt data. */
  corruptionFound(data: CorruptData, hasCause: boolean): void {
    if (!hasCause)
      this.fail(
        "bookie-refuses-with-cause",
        `reports a corrupt ${data.part} in ${data.path}, which is intact`,
      );
    if (data.part === "footer") return;
    const { entries, reported, unreadable } = this.model.boundsOf(data.ledgerId);
    for (const entryId of entries.keys()) {
      if (entryId < data.firstEntryId || entryId > data.lastEntryId) continue;
      reported.add(entryId);
      if (data.isUnreadable) unreadable.add(entryId);
    }
  }

  /** Once a ledger is resolved, the bookie may drop the corrupt entries that repair has not replaced. */
  private watchResolutions(store: EntryStore): void {
    const { corrupt } = store;
    observe(corrupt, "resolve", (call, ledgerId, repaired) => {
      const bounds = this.model.boundsOf(ledgerId);
      if (corrupt.all.get(ledgerId) !== repaired) return;
      call.ended(() => {
        for (const entryId of bounds.reported)
          if (bounds.corrupt.has(entryId)) bounds.dropped.add(entryId);
          else if (bounds.unreadable.delete(entryId)) this.checkIfDropped(store, ledgerId, entryId);
      });
    });
  }

  /** A dropped copy counts as corrupt, so the run still fails if the ledger needs it. */
  private checkIfDropped(store: EntryStore, ledgerId: bigint, entryId: number): void {
    const { dropped } = this.model.boundsOf(ledgerId);
    dropped.add(entryId);
    store.read(ledgerId, entryId, (error, body) => {
      if (body !== undefined) dropped.delete(entryId);
      else if (error === undefined) this.corrupted(ledgerId, [entryId]);
    });
  }

  /** The disk was wiped, so the bookie's earlier responses no longer bind it. */
  lostDisk(): void {
    this.isLost = true;
    this.kept = [];
    this.isHistoryLost = false;
    this.former.push(this.model);
    this.model = this.newModel();
  }

  servesWithoutWatermark(): void {
    this.isHistoryLost ||= [...this.model.ledgers.values()].some(({ durable }) => durable.lastEntryId >= 0);
  }

  /** A salvage voids the bookie's earlier responses, except for the entries that must survive it. */
  salvaged(survives: (ledgerId: bigint, entryId: number) => boolean): void {
    const { model } = this;
    this.lostDisk();
    for (const [ledgerId, bounds] of model.ledgers)
      this.model.boundsOf(ledgerId).inherit(bounds, (entryId) => survives(ledgerId, entryId));
  }

  /** The bookie is about to serve, again or for the first time. */
  started(node: BookieNode): void {
    const { bookie, entries } = node;
    if (bookie === undefined || entries === undefined) return;
    if (this.isLost || node.limbo.all.size > 0)
      for (const { id, fenced } of entries.ledgers.values()) if (fenced) this.fencedByRejoin.add(id);
    this.isLost = false;
    this.hasLimbo = () => node.limbo.all.size > 0;
    this.model.restarted();
    this.raiseDoubtfulIds(bookie);
    this.absences.clear();
    this.provenDeleted.clear();
    this.checkEntries(entries, checkedEntriesMax);
    this.checkCollected(bookie, entries);
    this.checkFormerFences(bookie, entries, node.limbo);
    this.watchDeletions(node, bookie);
    this.watchResolutions(entries);
    this.watchAdds(entries, node.limbo);
  }

  private raiseDoubtfulIds({ collected }: Bookie): void {
    for (const { ledgers } of [this.model, ...this.former])
      for (const id of ledgers.keys()) if (id > this.doubtfulIdMax) this.doubtfulIdMax = id;
    // It has no bound if it may have had another disk, or has started without a watermark.
    if (collected?.mayInclude(ledgerIdMax) === true) this.doubtfulIdMax = ledgerIdMax;
  }

  /** The writer of a fenced ledger may resume at any time, so the bookie must know which fences it may have dropped. */
  private checkCollected({ collected }: Bookie, store: EntryStore): void {
    if (this.isHistoryLost && ![counterIdMax, ledgerIdMax].every((id) => collected?.mayInclude(id)))
      this.fail("fence-stays", "has lost its watermark, but takes a ledger with a high id for a new one");
    for (const [id, { isCollected, durable }] of this.model.ledgers) {
      const isFenceDropped = isCollected && durable.fencedAt < never && !store.ledgers.has(id);
      if (isFenceDropped && collected?.mayInclude(id) !== true)
        this.fail("fence-stays", `starts, and takes the collected ledger ${id} for a new one`, id);
    }
  }

  /** A fence of a lost disk is restored, or the bookie reads the ledger's metadata before it stores anything of it. */
  private checkFormerFences({ collected }: Bookie, store: EntryStore, limbo: Limbo): void {
    for (const id of new Set(this.former.flatMap(({ ledgers }) => [...ledgers.keys()]))) {
      const isProtected =
        store.ledgers.get(id)?.fenced === true ||
        limbo.all.get(id) === "fence" ||
        collected?.mayInclude(id) === true;
      if (!isProtected && this.hasLostFence(id))
        this.fail(
          "fence-stays",
          `starts, and would accept the writer of ledger ${id}, which it had fenced`,
          id,
        );
    }
  }

  /** Whether a disk that it has lost had a fence that the ledger still needs. A restore may reopen a ledger. */
  hasLostFence(ledgerId: bigint): boolean {
    if (!this.former.some(({ ledgers }) => (ledgers.get(ledgerId)?.durable.fencedAt ?? never) < never))
      return false;
    if (this.mayBeRestored) return false;
    const znode = this.znodeOf(ledgerId);
    return znode === undefined || decodeLedgerMetadata(dataOf(znode)).state !== "OPEN";
  }

  /** A bookie whose disk has failed keeps serving reads, so it must not have dropped anything. */
  failed({ bookie, entries }: BookieNode): void {
    if (bookie !== undefined && entries !== undefined) this.checkEntries(entries, checkedEntriesMax);
  }

  /** Reads back the entries that the bookie must have. @param entriesMax only the newest of each ledger. */
  checkEntries(store: EntryStore, entriesMax: number = never): void {
    for (const [ledgerId, bounds] of this.model.ledgers)
      if (!bounds.isCollected) this.checkRecovered(store, ledgerId, bounds, entriesMax);
  }

  private checkRecovered(
    store: EntryStore,
    ledgerId: bigint,
    bounds: LedgerBounds,
    entriesMax: number,
  ): void {
    const { key, fencedAt, lastEntryId, lac, lacBody } = bounds.durable;
    const state = store.ledgers.get(ledgerId);
    const lost = (checker: string, what: string): void =>
      this.fail(checker, `has lost ${what} of ledger ${ledgerId}`, ledgerId);
    if (fencedAt < never && state?.fenced !== true) lost("fence-stays", "the fence");
    if (key !== undefined && (state === undefined || !sameBytes(state.masterKey, key)))
      lost("master-key", "the master key");
    if (state === undefined) return;
    if (state.lastEntryId < lastEntryId) lost("stored-entry-stays", `entry ${lastEntryId}`);
    if (state.lac < lac || state.lac > bounds.possible.lac)
      lost("bookie-lac", `the last add confirmed ${lac}`);
    const { explicitLac = new Uint8Array(0) } = state;
    if (bounds.lacBodies.findLastIndex((body) => sameBytes(body, explicitLac)) < lacBody)
      lost("bookie-lac", "the explicit LAC");
    const durableIds = [...bounds.entries.keys()].filter((entryId) => bounds.isDurable(entryId));
    for (const entryId of durableIds.slice(-entriesMax)) {
      const versions = bounds.entries.get(entryId) ?? [];
      const oldest = versions.findLastIndex(({ isDurable }) => isDurable);
      store.read(ledgerId, entryId, (error, body) => {
        const isIntact =
          body !== undefined && versions.slice(oldest).some((version) => sameBytes(version.body, body));
        if (error === undefined && !isIntact && !bounds.isCollected && !bounds.dropped.has(entryId))
          lost("stored-entry-stays", `entry ${entryId}`);
      });
    }
  }

  foundMissing(ledgerId: bigint): void {
    this.absences.set(ledgerId, (this.absences.get(ledgerId) ?? 0) + 1);
  }

  checksInstanceId(): void {
    for (const [ledgerId, count] of this.absences) if (count >= 2) this.provenDeleted.add(ledgerId);
  }

  private watchDeletions(node: BookieNode, bookie: Bookie): void {
    observe(bookie, "forget", (_call, ledgerId) => {
      const fail = (why: string): void =>
        this.fail("deletes-only-on-proof", `deletes ledger ${ledgerId}, although ${why}`, ledgerId);
      if (this.znodeOf(ledgerId) !== undefined) fail("its metadata exists");
      if (node.metadataProblem !== undefined) fail("the metadata is not verified");
      const count = this.absences.get(ledgerId) ?? 0;
      if (count < 2) fail(`it has found the znode missing ${count} times; expected 2`);
      else if (!this.provenDeleted.has(ledgerId))
        fail("it has not checked the metadata since it found the znode missing");
      if (this.kept.includes(ledgerId)) fail("an operator chose to keep it");
      this.model.boundsOf(ledgerId).isCollected = true;
    });
  }

  /** After a restart, the bookie would accept the writer of a ledger that it stores again without the fence. */
  private watchAdds(store: EntryStore, limbo: Limbo): void {
    observe(store, "add", (_call, { id, fenced }) => {
      if (!fenced && limbo.all.get(id) !== "fence" && this.hasLostFence(id))
        this.fail("fence-stays", `stores ledger ${id} without the fence that its former disk had`, id);
      const isDeleted = this.isCollected(id) && !this.mayBeRestored && this.znodeOf(id) === undefined;
      if (isDeleted && !fenced && this.model.boundsOf(id).durable.fencedAt < never)
        this.fail(
          "fence-stays",
          `stores the collected ledger ${id} again: expected a fence, but it has none`,
          id,
        );
    });
  }

  /** Whether it must keep what it has stored of the ledger. */
  needs(ledgerId: bigint): boolean {
    return !this.isCollected(ledgerId);
  }

  private isCollected(ledgerId: bigint): boolean {
    return this.model.ledgers.get(ledgerId)?.isCollected === true;
  }

  fail(checker: string, what: string, ledgerId?: bigint): void {
    this.world.fail({
      checker,
      kind: checker === "bookie-responds" ? "liveness" : "safety",
      message: `bookie ${this.id} ${what}`,
      explanation: "The bookie's earlier requests and responses show this.",
      about: [ledgerId === undefined ? `bookie ${this.id}` : ledgerName(ledgerId)],
    });
  }
}
