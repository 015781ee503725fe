import { assert } from "../../base/assert.ts";
import { NumberMap } from "../../base/number-map.ts";
import { type Done, runTask, type Task, wait } from "../../base/task.ts";
import { kibibyte, type Micros, millisecond } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { DelayWindow, requestOverheadBytes, type Ticket } from "../../io/delay-window.ts";
import type { Events } from "../../io/events.ts";
import { MetadataFault } from "../../io/metadata.ts";
import { ServerHealth } from "../../io/server-health.ts";
import { bookieDenial } from "../denial.ts";
import { handOverEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId, Fragment } from "../metadata/ledger-metadata.ts";
import { type AddRequest, deferredSync, highPriority } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Bookies } from "./bookies.ts";
import { forceAt, hasEntries, UnsyncedEntries } from "./force.ts";
import { type LedgerClientLimits, portableRequestBytes } from "./limits.ts";
import { hasAckQuorums } from "./placement.ts";
import { positionInWriteSet, type Quorums } from "./schedule.ts";
import { type Lag, paceOf, reviewsPerTimeout } from "./slow-bookies.ts";

export interface EnsembleWriterOptions {
  readonly ledgerId: bigint;
  readonly masterKey: Uint8Array;
  readonly quorums: Quorums;
  readonly bookies: readonly BookieId[];
  /** Those that are known to be down. They receive entries once they have registered. */
  readonly absent?: readonly BookieId[];
  /** The last entry that is already on an ack quorum; -1 for none. */
  readonly lastStored: number;
  /** Send recovery adds, which bookies accept on a fenced ledger. */
  readonly recovery: boolean;
  /**
   * Bookies may respond before they sync. Entries acknowledged this way cannot be moved, so no bookie is
   * replaced.
   */
  readonly deferredSync: boolean;
  /**
   * Publishes a new ensemble before any entry depends on it. An error fails the writer.
   * @returns false if it has changed nothing, because a replacement is no longer writable.
   */
  readonly publish: (fragment: Fragment) => Task<boolean>;
  /**
   * Called instead of `publish` before failed bookies are used again. They may have garbage-collected the ledger and
   * its fence meanwhile, and would acknowledge entries that no reader finds.
   * @returns false if that is unknown. @throws LedgerFault if the ledger was deleted.
   */
  readonly confirmExists?: () => Task<boolean>;
  /**
   * Called before a force relies on the entries that a restarted bookie lists. One recovery may have written them
   * back after another found them missing. @throws LedgerFault if the ledger may end before `lastEntryId`.
   */
  readonly confirmNotTruncated?: (lastEntryId: number) => Task<void>;
  /** Called when a bookie has stored an entry that readers are waiting for. */
  readonly onTailed?: (bookie: BookieId, entryId: number) => void;
  /** Called when the number of pending entries drops, when `hasRoom` may have changed, and when the writer ends. */
  readonly onCapacity?: () => void;
}

export interface EnsembleWriterPorts {
  readonly clock: Clock;
  readonly bookies: Bookies;
  readonly limits: LedgerClientLimits;
  readonly events?: Events | undefined;
}

/**
 * One position in the ensemble, and the bookie that currently fills it. A response counts only for the slot
 * that sent the request.
 */
interface Slot {
  readonly bookie: BookieId;
  readonly joinedAt: Micros;
  /** When it joined, or last stored an entry. */
  progressAt: Micros;
  failed: boolean;
  /** Its adds that have no result yet. */
  requests: number;
  /** The consecutive reviews at which it has held the writer up. */
  slowReviews: number;
  readonly unsynced: UnsyncedEntries;
}

interface PendingEntry {
  readonly entryId: number;
  readonly request: Omit<AddRequest, "txnId">;
  readonly since: Micros;
  /** Undefined once it has reached an ack quorum. */
  ticket: Ticket | undefined;
  firstAckAt: Micros | undefined;
  /** Bit mask of the write set positions that have stored the entry. */
  acked: number;
  /** Bit mask of the positions with a request in flight. */
  outstanding: number;
  stored: Done<void> | undefined;
}

/** Delay before retrying an overloaded bookie. */
const busyDelay: Micros = 50 * millisecond;
/**
 * Interval between attempts to replace a failed bookie while entries are blocked for lack of an ack quorum.
 * The replacement may be the same bookie.
 */
const urgentDelay: Micros = 250 * millisecond;
/** A bookie has no room for a ledger while this much of it waits for a turn on the connection. */
const backlogBytesMax = 8 * kibibyte;

/**
 * Writes entries to the bookies of one ledger. It acknowledges them in id order, each once an ack quorum has
 * stored it. It replaces failed bookies; if there is no replacement, it continues as long as every entry can
 * still reach an ack quorum.
 */
export class EnsembleWriter {
  /** Measures how fast entries reach an ack quorum. What may be in flight is decided by each connection's own window. */
  readonly window: DelayWindow = new DelayWindow();
  private readonly ports: EnsembleWriterPorts;
  private readonly options: EnsembleWriterOptions;
  /**
   * One per position of the ensemble. A slot is replaced, never reused, so that a late response is
   * recognized. A new bookie gets its slot only after `publish` has succeeded.
   */
  private slots: Slot[];
  /** The bookies that have just failed this writer, including those that were replaced since. */
  private readonly health: ServerHealth<BookieId>;
  /**
   * Entries that are unacknowledged or still have a request in flight. An unacknowledged one leaves only when
   * the writer ends, because a replacement bookie may need it.
   */
  private readonly entries = new NumberMap<PendingEntry>();
  /**
   * The last acknowledged entry. It advances one entry at a time, so the acknowledged entries have no gap: a
   * recovery stops at the first entry that is missing.
   */
  private last: number;
  /** With deferred sync: the last entry that a force has made durable. */
  private lastForced = -1;
  /** The size of the bodies in `entries`. */
  private bytes = 0;
  /**
   * Nothing is acknowledged during an ensemble change, because the first entry of the new ensemble is already
   * fixed.
   */
  private isChanging = false;
  /** A search for replacement bookies is in progress. There is at most one, and only it sets `isChanging`. */
  private isReplacing = false;
  private replacement: Pick<Timer, "cancel"> | undefined;
  /** When entries stopped being able to reach an ack quorum. */
  private stuckSince: Micros | undefined;
  /**
   * Why the writer has stopped. It is final: from then on `entries` is empty, and nothing is acknowledged.
   */
  private failure: LedgerFault | undefined;
  private settled: (() => void)[] = [];
  /** Armed while a bookie may be behind another. */
  private reviewTimer: Timer | undefined;

  constructor(ports: EnsembleWriterPorts, options: EnsembleWriterOptions) {
    const { ensembleSize } = options.quorums;
    assert(options.bookies.length === ensembleSize, "the ensemble has the ledger's ensemble size");
    this.ports = ports;
    this.options = options;
    this.health = new ServerHealth(ports.clock, { memory: urgentDelay });
    this.slots = options.bookies.map((bookie) => slotOf(bookie, ports.clock.monotonic()));
    this.last = options.lastStored;
    for (const slot of this.slots) slot.failed = options.absent?.includes(slot.bookie) === true;
    if (this.slots.some(({ failed }) => failed)) this.continueDegraded();
  }

  /** This entry and all earlier ones are stored on ack quorums. */
  get lastStored(): number {
    return this.last;
  }

  get pendingEntries(): number {
    return this.entries.size;
  }

  get pendingBytes(): number {
    return this.bytes;
  }

  get fault(): LedgerFault | undefined {
    return this.failure;
  }

  /** Whether enough bookies would receive another entry without much delay. `add` works regardless. */
  get hasRoom(): boolean {
    if (this.window.inFlightBytes === 0) return true;
    const { quorums } = this.options;
    let blocked = 0;
    for (const slot of this.slots) if (this.isBlocked(slot)) blocked += 1;
    if (blocked <= quorums.writeQuorumSize - quorums.ackQuorumSize) return true;
    if (quorums.writeQuorumSize === quorums.ensembleSize) return false;
    const isUsable = this.slots.map((slot) => !this.isBlocked(slot));
    return hasAckQuorums(quorums, isUsable);
  }

  private isBlocked({ failed, bookie }: Slot): boolean {
    return failed || this.ports.bookies.queuedBytes(bookie, this.options.ledgerId) >= backlogBytesMax;
  }

  has(entryId: number): boolean {
    return entryId <= this.last || this.entries.has(entryId);
  }

  /**
   * @param body is sent without a copy, so it must never be modified.
   * @param stored is called once, after the callbacks of all earlier entries.
   */
  add(entryId: number, body: Uint8Array, stored: Done<void>): void {
    assert(!this.has(entryId), "an entry is written once");
    if (this.failure !== undefined) {
      const { failure } = this;
      return this.ports.clock.soon(() => stored(failure, undefined));
    }
    const since = this.ports.clock.monotonic();
    const request = this.addRequestOf(entryId, body);
    const ticket = this.window.sent(body.length + requestOverheadBytes, since);
    const entry = {
      entryId,
      request,
      since,
      ticket,
      firstAckAt: undefined,
      acked: 0,
      outstanding: 0,
      stored,
    };
    this.entries.set(entryId, entry);
    this.bytes += body.length;
    const { ensembleSize, writeQuorumSize } = this.options.quorums;
    for (let position = 0; position < writeQuorumSize; position++)
      this.send(entry, (entryId + position) % ensembleSize);
  }

  private addRequestOf(entryId: number, body: Uint8Array): PendingEntry["request"] {
    const { ledgerId, masterKey, recovery } = this.options;
    return {
      type: "add",
      ledgerId,
      entryId,
      masterKey,
      body,
      writeFlags: this.options.deferredSync ? deferredSync : undefined,
      flag: recovery ? "RECOVERY_ADD" : undefined,
      priority: recovery ? highPriority : undefined,
    };
  }

  private send(entry: PendingEntry, index: number): void {
    const slot = this.slots[index] as Slot;
    if (slot.failed) return;
    const { entryId, request } = entry;
    entry.outstanding |= 1 << positionInWriteSet(this.options.quorums, entryId, index);
    slot.requests += 1;
    const onResult = (response: BookieResponse | undefined): void => {
      slot.requests -= 1;
      if (response?.type === "add" && response.tailed === true) this.options.onTailed?.(slot.bookie, entryId);
      if (this.failure === undefined && this.slots[index] === slot && !slot.failed)
        this.handleResponse(entry, index, slot, response);
    };
    this.ports.bookies.sendRequest(slot.bookie, request, this.ports.limits.addTimeout, onResult);
  }

  private handleResponse(
    entry: PendingEntry,
    index: number,
    slot: Slot,
    response: BookieResponse | undefined,
  ): void {
    const position = 1 << positionInWriteSet(this.options.quorums, entry.entryId, index);
    const { clock, limits } = this.ports;
    switch (response?.status) {
      case "EOK":
        if (this.options.deferredSync)
          slot.unsynced.acknowledged(entry.entryId, this.ports.bookies.connectionTo(slot.bookie));
        entry.acked |= position;
        entry.outstanding &= ~position;
        this.measure(entry, slot);
        this.acknowledge();
        this.settle(entry);
        return this.options.onCapacity?.();
      case "EFENCED":
        return this.end(new LedgerFault("ledger-fenced", `ledger ${this.options.ledgerId} was fenced`));
      case "EUA": {
        const reused = ", or still stores an earlier ledger with this id and another password";
        return this.end(bookieDenial(slot.bookie, `write ledger ${this.options.ledgerId}`, "append", reused));
      }
      case "ETOOMANYREQUESTS":
        // A bookie that stores other entries is slow, not failed. A replacement receives all old entries at once, and
        // dropping it for their age would overload the next one too.
        if (clock.monotonic() - Math.max(entry.since, slot.progressAt) >= limits.addTimeout) break;
        clock.at(clock.monotonic() + busyDelay, () => {
          if (this.failure === undefined && this.slots[index] === slot) this.send(entry, index);
        });
        return;
      default:
        break;
    }
    this.failSlot(slot, { entry: entry.entryId, status: response?.status ?? "no response" });
  }

  private measure(entry: PendingEntry, slot: Slot): void {
    const now = this.ports.clock.monotonic();
    slot.progressAt = now;
    entry.firstAckAt ??= now;
    if (entry.outstanding !== 0 && this.reviewTimer === undefined) this.scheduleReview();
    if (entry.ticket === undefined || countBits(entry.acked) < this.options.quorums.ackQuorumSize) return;
    this.window.completed(entry.ticket, now);
    entry.ticket = undefined;
  }

  private failSlot(slot: Slot, why: { readonly entry?: number; readonly status: string }): void {
    const { bookie } = slot;
    this.ports.events?.emit(handOverEvent("drops a bookie of", this.options.ledgerId, { bookie, ...why }));
    this.ports.bookies.suspect(bookie);
    this.dropSlot(this.slots.indexOf(slot), slot);
    this.startChange();
  }

  /** Marks the bookie as failed, and stops waiting for its responses. */
  private dropSlot(index: number, slot: Slot): void {
    slot.failed = true;
    this.ports.bookies.withdrawAdds(slot.bookie, this.options.ledgerId);
    this.health.failed(slot.bookie);
    for (const entry of this.entries.values()) {
      const position = positionInWriteSet(this.options.quorums, entry.entryId, index);
      if (position < 0) continue;
      entry.outstanding &= ~(1 << position);
      this.settle(entry);
    }
  }

  /** Acknowledges, in order, all entries that have reached an ack quorum. */
  private acknowledge(): void {
    while (!this.isChanging && this.failure === undefined) {
      const next = this.entries.get(this.last + 1);
      if (next === undefined || countBits(next.acked) < this.options.quorums.ackQuorumSize) return;
      this.last = next.entryId;
      const { stored } = next;
      next.stored = undefined;
      this.settle(next);
      stored?.(undefined, undefined);
    }
  }

  /** Drops an entry that is acknowledged and has no request in flight. */
  private settle(entry: PendingEntry): void {
    if (entry.stored !== undefined || entry.outstanding !== 0 || !this.entries.delete(entry.entryId)) return;
    this.bytes -= entry.request.body.length;
    assert(entry.entryId <= this.last, "an entry is kept until it is acknowledged");
    assert(this.entries.size > 0 || this.bytes === 0, "without pending entries, no bytes are pending");
    if (this.settled.length > 0) for (const notify of this.settled.splice(0)) notify();
    this.options.onCapacity?.();
  }

  /** Calls back once every bookie that has not failed has responded for all entries up to `upTo`. */
  private whenSettled(upTo: number, done: Done<void>): void {
    const check = (): void => {
      if (this.failure !== undefined) return done(this.failure, undefined);
      for (const { entryId } of this.entries.values())
        if (entryId <= upTo) return void this.settled.push(check);
      done(undefined, undefined);
    };
    this.ports.clock.soon(check);
  }

  // ---- Slow bookies

  private scheduleReview(): void {
    const { clock, limits } = this.ports;
    this.reviewTimer = clock.at(clock.monotonic() + Math.ceil(limits.addTimeout / reviewsPerTimeout), () => {
      this.reviewTimer = undefined;
      this.review();
    });
  }

  /** A bookie that responds never times out, so it is compared with the others. */
  private review(): void {
    const entries = this.entries.values();
    const lags = this.slots.map((slot, index) => this.lagOf(slot, index, entries));
    if (lags.some((lag) => lag !== undefined)) this.scheduleReview();
    for (const [index, slot] of this.slots.entries()) {
      const pace = paceOf(lags[index], this.ports.limits.addTimeout);
      slot.slowReviews = pace === "limiting" ? slot.slowReviews + 1 : 0;
      if (this.failure !== undefined || slot.failed) continue;
      if (pace === "lagging") this.failSlot(slot, { status: "far behind" });
      else if (isTooSlow(slot) && slot.slowReviews % reviewsPerTimeout === 0) this.startChange();
    }
  }

  private lagOf(slot: Slot, index: number, entries: readonly PendingEntry[]): Lag | undefined {
    for (const { entryId, since, firstAckAt, outstanding, ticket } of entries) {
      const position = positionInWriteSet(this.options.quorums, entryId, index);
      if (firstAckAt === undefined || position < 0 || (outstanding & (1 << position)) === 0) continue;
      const behind = this.ports.clock.monotonic() - Math.max(firstAckAt, slot.joinedAt);
      const hasQuorum = ticket === undefined;
      return { behind, fastest: firstAckAt - since, hasQuorum, hasBacklog: this.isBlocked(slot) };
    }
    return undefined;
  }

  // ---- Bookie failures

  private startChange(): void {
    if (this.isReplacing || this.failure !== undefined) return;
    this.replacement?.cancel();
    this.replacement = undefined;
    if (this.options.deferredSync) return this.continueDegraded();
    this.isReplacing = true;
    this.ports.bookies.replacements.ensembleChanges.run(this.replaceFailed(), (error) => {
      this.isReplacing = false;
      if (error !== undefined) return this.end(error);
      if (this.slots.some(({ failed }) => failed)) this.continueDegraded();
      else this.stuckSince = undefined;
    });
  }

  /** A bookie that fails during an ensemble change causes another change afterwards. */
  private *replaceFailed(): Task<void> {
    while (this.failure === undefined) {
      this.checkNotTooLarge();
      const failed = this.slots.flatMap((slot, index) => (slot.failed || isTooSlow(slot) ? [index] : []));
      const found = yield* this.replacementsFor(failed);
      if (this.failure !== undefined || found.size === 0) return;
      const bookies = this.slots.map(({ bookie }, index) => found.get(index) ?? bookie);
      const isChanged = bookies.some((bookie, index) => bookie !== this.slots[index]?.bookie);
      const { confirmExists } = this.options;
      if (!isChanged && confirmExists !== undefined && !(yield* confirmExists())) return;
      // Stop acknowledging now, so that the new ensemble stores every later entry.
      this.isChanging = true;
      const isPublished =
        !isChanged || (yield* this.options.publish({ firstEntryId: this.last + 1, bookies }));
      if (this.failure !== undefined) return;
      if (isPublished) this.switchTo(found);
      this.isChanging = false;
      this.acknowledge();
    }
  }

  private switchTo(replacements: ReadonlyMap<number, BookieId>): void {
    for (const [index, slot] of this.slots.entries()) {
      if (!replacements.has(index) || slot.failed) continue;
      this.ports.bookies.suspect(slot.bookie);
      this.dropSlot(index, slot);
    }
    this.slots = this.slots.map((slot, index) => {
      const bookie = replacements.get(index);
      return bookie === undefined ? slot : slotOf(bookie, this.ports.clock.monotonic());
    });
    for (const entry of this.entries.values()) this.resend(entry, replacements);
  }

  /** Bookies with a lower limit drop the connection or refuse the entry each time, and would be replaced forever. */
  private checkNotTooLarge(): void {
    const next = this.entries.get(this.last + 1);
    if (next === undefined || next.request.body.length <= portableRequestBytes) return;
    if (this.ports.clock.monotonic() - next.since < 4 * this.ports.limits.addTimeout) return;
    const what = `entry ${next.entryId} of ledger ${this.options.ledgerId} (${next.request.body.length} bytes)`;
    const remedy = "check that the bookies are running and accept entries of this size";
    throw new LedgerFault("not-enough-bookies", `no ack quorum has stored ${what}; ${remedy}`);
  }

  /**
   * Resends an entry to the replacement bookies. An ack from a replaced bookie does not count for its
   * successor.
   */
  private resend(entry: PendingEntry, replaced: ReadonlyMap<number, BookieId>): void {
    if (entry.entryId <= this.last) return;
    for (const index of replaced.keys()) {
      const position = positionInWriteSet(this.options.quorums, entry.entryId, index);
      if (position < 0) continue;
      entry.acked &= ~(1 << position);
      this.send(entry, index);
    }
  }

  /** @returns replacements for as many positions as possible; none if the metadata is unavailable. */
  private *replacementsFor(failed: readonly number[]): Task<ReadonlyMap<number, BookieId>> {
    const { bookies } = this.ports;
    const found = new Map<number, BookieId>();
    const healthy = this.slots.filter((slot) => !slot.failed).map(({ bookie }) => bookie);
    // A bookie that has just failed is no replacement, or two such bookies would replace each other without a
    // pause. After a short delay it is, because it may have restarted.
    const justFailed = this.health.failing;
    for (const index of failed) {
      const taken = [...healthy, ...found.values()];
      // A failed bookie may rejoin only at its own index. At two indexes it would count twice towards the ack
      // quorum.
      const excluded = this.slots.filter((_, position) => position !== index);
      const without = [...excluded.map(({ bookie }) => bookie), ...justFailed, ...found.values()];
      const slot = this.slots[index] as Slot;
      // While its connection still carries entries, their copies would only queue behind them.
      if (!slot.failed || slot.requests > 0) without.push(slot.bookie);
      try {
        const [bookie] = yield* bookies.pick(1, new Set(without), taken);
        // A slow bookie is better than one that has failed recently, or was slow too.
        if (bookie !== undefined && (slot.failed || !bookies.isSuspect(bookie))) found.set(index, bookie);
      } catch (error) {
        if (error instanceof MetadataFault) return found;
        // No bookie is available for this position, but that of a later one may have returned.
        if (!(error instanceof LedgerFault)) throw error;
      }
    }
    return found;
  }

  /**
   * Without a replacement, the writer continues as long as every entry can reach an ack quorum. Otherwise it
   * fails after `addTimeout` without a replacement. A failed bookie that is still registered counts as one.
   */
  private continueDegraded(): void {
    const { deferredSync, ledgerId } = this.options;
    const { bookies, clock, limits } = this.ports;
    const now = clock.monotonic();
    this.stuckSince = this.hasAckQuorums() ? undefined : (this.stuckSince ?? now);
    if (this.stuckSince !== undefined && (deferredSync || now - this.stuckSince >= limits.addTimeout)) {
      const down = this.slots.filter(({ failed }) => failed).map(({ bookie }) => bookie);
      const text = `ledger ${ledgerId} has lost ${down.join(", ")}, and no replacement bookie is available`;
      return this.end(new LedgerFault("not-enough-bookies", text));
    }
    if (deferredSync || this.failure !== undefined) return;
    const retry = (): void => this.startChange();
    const inUse = this.slots.filter(({ failed }) => !failed).map(({ bookie }) => bookie);
    this.replacement =
      this.stuckSince === undefined
        ? bookies.replacements.whenAvailable(inUse, retry)
        : clock.at(now + urgentDelay, retry);
  }

  private hasAckQuorums(): boolean {
    const isUsable = this.slots.map(({ failed }) => !failed);
    return hasAckQuorums(this.options.quorums, isUsable);
  }

  // ---- Force and shutdown

  /**
   * Makes every bookie sync its entries. @param done receives the last entry that is now durable on an ack
   * quorum.
   */
  force(done: Done<number>): void {
    runTask(this.forceAll(), (error, value) => done(error, value as number));
  }

  private *forceAll(): Task<number> {
    const { ledgerId } = this.options;
    const upTo = this.last;
    yield* wait<void>((onResult) => this.whenSettled(upTo, onResult));
    const slots = this.slots.filter(({ failed }) => !failed);
    // The failure of a bookie also settles its entries, before it ends the writer.
    if (slots.length === 0 || (this.options.deferredSync && !this.hasAckQuorums()))
      throw new LedgerFault("not-enough-bookies", `too few bookies remain to sync ledger ${ledgerId}`);
    yield* wait<void>((onResult) => forceAt(this.ports, ledgerId, slots, onResult));
    for (const slot of slots) yield* this.dropIfRestarted(slot, upTo);
    this.lastForced = Math.max(this.lastForced, upTo);
    return upTo;
  }

  /**
   * A bookie that has restarted confirms a force although it may have lost unsynced entries. It then counts as
   * failed. @throws LedgerFault if no ack quorum remains.
   */
  private *dropIfRestarted(slot: Slot, upTo: number): Task<void> {
    const { ledgerId, quorums, confirmNotTruncated } = this.options;
    const last = Math.min(upTo, slot.unsynced.lastAtRisk(this.ports.bookies.connectionTo(slot.bookie)));
    const index = this.slots.indexOf(slot);
    const atRisk: number[] = [];
    for (let entryId = this.lastForced + 1; entryId <= last; entryId++)
      if (positionInWriteSet(quorums, entryId, index) >= 0) atRisk.push(entryId);
    if (atRisk.length === 0) return;
    if (yield* hasEntries(this.ports, ledgerId, slot.bookie, atRisk)) {
      if (confirmNotTruncated !== undefined) yield* confirmNotTruncated(upTo);
      return;
    }
    this.dropSlot(index, slot);
    this.startChange();
    if (this.failure !== undefined) throw this.failure;
  }

  /** Stops the writer with this error. Unacknowledged entries may or may not be in the ledger. */
  end(reason: Error): void {
    if (this.failure !== undefined) return;
    this.failure =
      reason instanceof LedgerFault
        ? reason
        : new LedgerFault("metadata-unavailable", reason.message, reason);
    this.replacement?.cancel();
    this.reviewTimer?.cancel();
    const waiting = [...this.entries.values()].sort((a, b) => a.entryId - b.entryId);
    for (const { entryId } of waiting) this.entries.delete(entryId);
    this.bytes = 0;
    const { failure, settled } = this;
    this.settled = [];
    for (const { stored } of waiting) stored?.(failure, undefined);
    for (const notify of settled) notify();
    this.options.onCapacity?.();
  }
}

function slotOf(bookie: BookieId, joinedAt: Micros): Slot {
  const unsynced = new UnsyncedEntries();
  return { bookie, joinedAt, progressAt: joinedAt, failed: false, requests: 0, slowReviews: 0, unsynced };
}

function isTooSlow({ slowReviews }: Slot): boolean {
  return slowReviews >= reviewsPerTimeout;
}

function countBits(mask: number): number {
  let bits = 0;
  for (let rest = mask; rest !== 0; rest &= rest - 1) bits += 1;
  return bits;
}
