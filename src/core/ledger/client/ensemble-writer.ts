import { assert } from "../../base/assert.ts";
import { BlockSpace } from "../../base/bytes.ts";
import { NumberMap } from "../../base/number-map.ts";
import type { Done, Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { millisecond, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { MetadataFault } from "../../io/metadata.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId, Fragment } from "../metadata/ledger-metadata.ts";
import type { Question } from "../protocol/frames.ts";
import { encodePart } from "../protocol/frames.ts";
import { deferredSync, highPriority } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Bookies } from "./bookies.ts";
import { forceAt } from "./force.ts";
import type { LedgerClientLimits } from "./limits.ts";
import { entrySpaceBytes, portableRequestBytes } from "./limits.ts";
import type { Quorums } from "./schedule.ts";
import { placeInWriteSet, writeSet } from "./schedule.ts";

export interface EnsembleWriterOptions {
  readonly ledgerId: bigint;
  readonly masterKey: Uint8Array;
  readonly quorums: Quorums;
  readonly bookies: readonly BookieId[];
  /** The last entry that is safe already; -1 for none. */
  readonly lastStored: number;
  /** Whether it writes for a recovery: bookies take that on a fenced ledger. */
  readonly recovery: boolean;
  /** Bookies may answer before they have synced. Entries of former acknowledgements cannot move then: no bookie is replaced. */
  readonly deferredSync: boolean;
  /** Makes a new ensemble known before any entry counts on it. An error ends the writer. */
  readonly publish: (fragment: Fragment) => Task<void>;
  /** Called when fewer entries are pending, and when the writer ended. */
  readonly room?: () => void;
}

export interface EnsembleWriterPorts {
  readonly clock: Clock;
  readonly bookies: Bookies;
  readonly limits: LedgerClientLimits;
}

/** One place of the ensemble, and the bookie that has it now. Answers count only for the slot that asked. */
interface Slot {
  readonly bookie: BookieId;
  failed: boolean;
  failedAt: Micros;
}

interface PendingEntry {
  readonly entryId: number;
  /** The request as all bookies are sent it, but for the head of the frame. */
  readonly part: Uint8Array;
  readonly since: Micros;
  /** Places of the write set that have stored it, as bits. */
  acked: number;
  /** Places that were asked and have not answered. */
  open: number;
  stored: Done<void> | undefined;
}

/** A bookie that has too much to do is asked again after this. */
const busyDelay: Micros = 50 * millisecond;
/** While there is no replacement for a bookie that failed, one is looked for this often; it may be itself. */
const replacementDelay: Micros = 2 * second;
/** The same while entries find no ack quorum, and so wait. */
const urgentDelay: Micros = 250 * millisecond;

/**
 * Writes entries to the bookies of one ledger and acknowledges them in the order of their ids, each once an ack quorum has
 * stored it. It replaces bookies that fail; where there is no other, it goes on while every entry still finds an ack quorum.
 */
export class EnsembleWriter {
  private readonly ports: EnsembleWriterPorts;
  private readonly options: EnsembleWriterOptions;
  /** What the head of each request's frame is made from. */
  private readonly head: Question;
  private slots: Slot[];
  /** Entries that are not acknowledged, or that a bookie has yet to answer for. */
  private readonly entries = new NumberMap<PendingEntry>();
  private readonly space = new BlockSpace(entrySpaceBytes);
  private last: number;
  private bytes = 0;
  /** While the ensemble changes nothing is acknowledged: where the new one begins is decided already. */
  private isChanging = false;
  /** Looks for bookies in place of those that failed. */
  private isReplacing = false;
  private replacement: Timer | undefined;
  /** Since when entries find no ack quorum. */
  private stuckSince: Micros | undefined;
  /** Why nothing more is written. */
  private ended: LedgerFault | undefined;
  private settled: (() => void)[] = [];

  constructor(ports: EnsembleWriterPorts, options: EnsembleWriterOptions) {
    const { ensembleSize } = options.quorums;
    assert(options.bookies.length === ensembleSize, "an ensemble has the size of its ledger's");
    this.ports = ports;
    this.options = options;
    this.slots = options.bookies.map(slotOf);
    this.last = options.lastStored;
    this.head = this.questionOf(0, new Uint8Array(0));
  }

  /** This entry and all before it are on ack quorums. */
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
    return this.ended;
  }

  has(entryId: number): boolean {
    return entryId <= this.last || this.entries.has(entryId);
  }

  /** @param stored is told once, after those of all entries before it. */
  add(entryId: number, body: Uint8Array, stored: Done<void>): void {
    assert(!this.has(entryId), "an entry is written once");
    if (this.ended !== undefined) {
      const { ended } = this;
      return this.ports.clock.soon(() => stored(ended, undefined));
    }
    const since = this.ports.clock.monotonic();
    const part = encodePart(this.questionOf(entryId, body), this.space);
    const entry: PendingEntry = { entryId, part, since, acked: 0, open: 0, stored };
    this.entries.set(entryId, entry);
    this.bytes += part.length;
    for (const index of writeSet(this.options.quorums, entryId)) this.send(entry, index);
  }

  private questionOf(entryId: number, body: Uint8Array): Question {
    const { ledgerId, masterKey, recovery } = this.options;
    return {
      type: "add",
      ledgerId,
      entryId,
      masterKey,
      body,
      ...(this.options.deferredSync ? { writeFlags: deferredSync } : {}),
      ...(recovery ? { flag: "RECOVERY_ADD" as const, priority: highPriority } : {}),
    };
  }

  private send(entry: PendingEntry, index: number): void {
    const slot = this.slots[index] as Slot;
    if (slot.failed) return;
    const { entryId, part } = entry;
    entry.open |= 1 << placeInWriteSet(this.options.quorums, entryId, index);
    const told = (answer: BookieResponse | undefined): void => {
      if (this.ended === undefined && this.slots[index] === slot && !slot.failed)
        this.answered(entry, index, slot, answer);
    };
    this.ports.bookies.ask(slot.bookie, this.head, this.ports.limits.addTimeout, told, part);
  }

  private answered(entry: PendingEntry, index: number, slot: Slot, answer: BookieResponse | undefined): void {
    const place = 1 << placeInWriteSet(this.options.quorums, entry.entryId, index);
    const { clock, limits } = this.ports;
    switch (answer?.status) {
      case "EOK":
        entry.acked |= place;
        entry.open &= ~place;
        this.acknowledge();
        return this.settle(entry);
      case "EFENCED":
        return this.end(new LedgerFault("ledger-fenced", `ledger ${this.options.ledgerId} was fenced`));
      case "EUA":
        return this.end(
          new LedgerFault("wrong-password", `not the password of ledger ${this.options.ledgerId}`),
        );
      case "ETOOMANYREQUESTS":
        if (clock.monotonic() - entry.since >= limits.addTimeout) break;
        clock.at(clock.monotonic() + busyDelay, () => {
          if (this.ended === undefined && this.slots[index] === slot) this.send(entry, index);
        });
        return;
      default:
        break;
    }
    this.ports.bookies.suspect(slot.bookie);
    this.dropSlot(index, slot);
    this.startChange();
  }

  /** Nothing more is expected of the bookie. */
  private dropSlot(index: number, slot: Slot): void {
    slot.failed = true;
    slot.failedAt = this.ports.clock.monotonic();
    for (const entry of this.entries.values()) {
      const place = placeInWriteSet(this.options.quorums, entry.entryId, index);
      if (place < 0) continue;
      entry.open &= ~(1 << place);
      this.settle(entry);
    }
  }

  /** Tells the callers of all entries that are safe, in order. */
  private acknowledge(): void {
    while (!this.isChanging && this.ended === undefined) {
      const next = this.entries.get(this.last + 1);
      if (next === undefined || bitsOf(next.acked) < this.options.quorums.ackQuorumSize) return;
      this.last = next.entryId;
      const { stored } = next;
      next.stored = undefined;
      this.settle(next);
      stored?.(undefined, undefined);
    }
  }

  /** Forgets an entry that was acknowledged and that no bookie has yet to answer for. */
  private settle(entry: PendingEntry): void {
    if (entry.stored !== undefined || entry.open !== 0 || !this.entries.delete(entry.entryId)) return;
    this.bytes -= entry.part.length;
    const waiting = this.settled;
    this.settled = [];
    for (const tell of waiting) tell();
    this.options.room?.();
  }

  /** Calls back once every bookie that is counted on has answered for the entries up to this one. */
  private whenSettled(upTo: number, done: Done<void>): void {
    const look = (): void => {
      if (this.ended !== undefined) return done(this.ended, undefined);
      for (const { entryId } of this.entries.values())
        if (entryId <= upTo) return void this.settled.push(look);
      done(undefined, undefined);
    };
    this.ports.clock.soon(look);
  }

  // ---- Bookies that fail

  private startChange(): void {
    if (this.isReplacing || this.ended !== undefined) return;
    this.replacement?.cancel();
    this.replacement = undefined;
    if (this.options.deferredSync) return this.goOnWithout();
    this.isReplacing = true;
    runTask(this.replaceFailed(), (error) => {
      this.isReplacing = false;
      if (error !== undefined) return this.end(error);
      if (this.slots.some(({ failed }) => failed)) this.goOnWithout();
      else this.stuckSince = undefined;
    });
  }

  /** A bookie that fails while another one is replaced makes a change of its own, behind this one. */
  private *replaceFailed(): Task<void> {
    for (;;) {
      this.checkNotTooLarge();
      const failed = this.slots.flatMap((slot, index) => (slot.failed ? [index] : []));
      const found = yield* this.replacementsFor(failed);
      if (this.ended !== undefined || found.size === 0) return;
      const bookies = this.slots.map(({ bookie }, index) => found.get(index) ?? bookie);
      // From here on nothing is acknowledged, so that the new ensemble holds all that follows.
      this.isChanging = true;
      if (bookies.some((bookie, index) => bookie !== this.slots[index]?.bookie))
        yield* this.options.publish({ firstEntryId: this.last + 1, bookies });
      if (this.ended !== undefined) return;
      this.slots = this.slots.map((slot, index) => {
        const bookie = found.get(index);
        return bookie === undefined ? slot : slotOf(bookie);
      });
      for (const entry of this.entries.values()) this.sendAgain(entry, found);
      this.isChanging = false;
      this.acknowledge();
    }
  }

  /** Bookies with a lower limit drop the connection or refuse the entry each time, and would be replaced forever. */
  private checkNotTooLarge(): void {
    const next = this.entries.get(this.last + 1);
    if (next === undefined || next.part.length <= portableRequestBytes) return;
    if (this.ports.clock.monotonic() - next.since < 4 * this.ports.limits.addTimeout) return;
    const what = `entry ${next.entryId} of ledger ${this.options.ledgerId} (${next.part.length} bytes)`;
    const remedy = "check that the bookies are running and accept entries of this size";
    throw new LedgerFault("not-enough-bookies", `no ack quorum has stored ${what}; ${remedy}`);
  }

  /** What a former bookie stored does not count for the new one. */
  private sendAgain(entry: PendingEntry, replaced: ReadonlyMap<number, BookieId>): void {
    if (entry.entryId <= this.last) return;
    for (const index of replaced.keys()) {
      const place = placeInWriteSet(this.options.quorums, entry.entryId, index);
      if (place < 0) continue;
      entry.acked &= ~(1 << place);
      this.send(entry, index);
    }
  }

  /** @returns bookies for as many of the places as there are; none when nobody can say which there are. */
  private *replacementsFor(failed: readonly number[]): Task<ReadonlyMap<number, BookieId>> {
    const { bookies, clock } = this.ports;
    const found = new Map<number, BookieId>();
    const healthy = this.slots.filter((slot) => !slot.failed).map(({ bookie }) => bookie);
    // One that failed a moment ago is no replacement for itself; once it has come back it is.
    const since = clock.monotonic() - urgentDelay;
    for (const index of failed) {
      const taken = [...healthy, ...found.values()];
      // It comes back in its own place alone: twice in an ensemble it would count for two copies.
      const barred = this.slots.filter(({ failedAt }, place) => place !== index || failedAt > since);
      const without = [...barred.map(({ bookie }) => bookie), ...found.values()];
      try {
        const [bookie] = yield* bookies.pick(1, new Set(without), taken);
        if (bookie !== undefined) found.set(index, bookie);
      } catch (error) {
        // There is none, or nobody can say.
        if (error instanceof LedgerFault || error instanceof MetadataFault) return found;
        throw error;
      }
    }
    return found;
  }

  /** Without a replacement the writer goes on while every entry still finds an ack quorum. Else it waits a little. */
  private goOnWithout(): void {
    const { deferredSync, ledgerId } = this.options;
    const { clock, limits } = this.ports;
    const now = clock.monotonic();
    this.stuckSince = this.hasAckQuorums() ? undefined : (this.stuckSince ?? now);
    if (this.stuckSince !== undefined && (deferredSync || now - this.stuckSince >= limits.addTimeout)) {
      const down = this.slots.filter(({ failed }) => failed).map(({ bookie }) => bookie);
      const text = `ledger ${ledgerId} has lost ${down.join(", ")}, and no other bookie can take its entries`;
      return this.end(new LedgerFault("not-enough-bookies", text));
    }
    if (deferredSync) return;
    const delay = this.stuckSince === undefined ? replacementDelay : urgentDelay;
    this.replacement = clock.at(now + delay, () => this.startChange());
  }

  private hasAckQuorums(): boolean {
    const { quorums } = this.options;
    return this.slots.every((_, first) => {
      const left = writeSet(quorums, first).filter((index) => this.slots[index]?.failed === false);
      return left.length >= quorums.ackQuorumSize;
    });
  }

  // ---- Durability on demand, and the end

  /** Has every bookie sync what it stored. @param done is told the last entry that is on the disks of ack quorums now. */
  force(done: Done<number>): void {
    runTask(this.forceAll(), (error, value) => done(error, value as number));
  }

  private *forceAll(): Task<number> {
    const { ledgerId } = this.options;
    const upTo = this.last;
    yield* wait<void>((told) => this.whenSettled(upTo, told));
    const slots = this.slots.filter(({ failed }) => !failed);
    yield* wait<void>((told) => forceAt(this.ports, ledgerId, slots, told));
    return upTo;
  }

  /** Ends the writer, for this reason. Entries that are not acknowledged may be in the ledger or not. */
  end(reason: Error): void {
    if (this.ended !== undefined) return;
    this.ended =
      reason instanceof LedgerFault
        ? reason
        : new LedgerFault("metadata-unavailable", reason.message, reason);
    this.replacement?.cancel();
    const waiting = [...this.entries.values()].sort((a, b) => a.entryId - b.entryId);
    for (const { entryId } of waiting) this.entries.delete(entryId);
    this.bytes = 0;
    const { ended, settled } = this;
    this.settled = [];
    for (const { stored } of waiting) stored?.(ended, undefined);
    for (const tell of settled) tell();
    this.options.room?.();
  }
}

function slotOf(bookie: BookieId): Slot {
  return { bookie, failed: false, failedAt: 0 };
}

function bitsOf(mask: number): number {
  let bits = 0;
  for (let rest = mask; rest !== 0; rest &= rest - 1) bits += 1;
  return bits;
}
