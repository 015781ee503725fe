import { assert } from "../../base/assert.ts";
import { LinkedQueue, type Queued } from "../../base/linked-queue.ts";
import { type Done, runTask, type Task, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { requestOverheadBytes } from "../../io/delay-window.ts";
import { asFault } from "../../io/faults.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import { handOverEvent, ledgerEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import { checkConfirmed, checkEnsemble, checkNewFragment } from "../invariants.ts";
import {
  type BookieId,
  type Fragment,
  fragmentsMax,
  type LedgerMetadata,
  lastFragment,
} from "../metadata/ledger-metadata.ts";
import { isUnmetCondition, type VersionedMetadata } from "../metadata/ledger-store.ts";
import { stillWritable } from "../metadata/registration.ts";
import { encodeEntry, payloadBytesMax } from "../protocol/entry.ts";
import { type ClientContext, type LedgerKeys, ledgerFaultOf, writeFaultOf } from "./context.ts";
import { EnsembleWriter } from "./ensemble-writer.ts";
import { EntrySpace } from "./entry-space.ts";
import { LacAnnouncer } from "./lac-announcer.ts";
import { LedgerReader } from "./ledger-reader.ts";

export interface WriterOptions {
  /** The caller assigns entry ids. They may arrive in any order, but must eventually have no gaps. */
  readonly ownEntryIds: boolean;
  /** Appends are acknowledged before bookies have synced them; `force` makes them durable. */
  readonly deferredSync: boolean;
  /** Bookies of the ensemble that are known to be down. */
  readonly absent: readonly BookieId[];
}

/** An append that waits for room. It has no entry id yet, unless its caller has chosen one. */
export interface WaitingAppend {
  readonly payload: Uint8Array;
  readonly ownId: number | undefined;
  readonly queuedAt: Micros;
  readonly timeout: Micros;
  readonly done: Done<number>;
}

/** The single writer of a ledger that this client created. */
export class LedgerWriter {
  readonly ledgerId: bigint;
  /**
   * Called when an append that was refused with `pending-full` can be retried, or would now fail permanently.
   */
  onCapacity: () => void = () => {};
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  private readonly options: WriterOptions;
  /** The appends that have been sent. */
  readonly entries: EnsembleWriter;
  private readonly space = new EntrySpace();
  /** In call order. It is only non-empty while an entry is in flight. */
  private readonly waiting = new LinkedQueue<WaitingAppend>();
  /** The payload bytes and the caller's entry ids in `waiting`. */
  private waitingBytes = 0;
  private readonly waitingIds = new Set<number>();
  /**
   * The newest metadata that this writer has seen. Each update is conditional on its version, so the writer
   * cannot overwrite the decision of a recovery.
   */
  private current: VersionedMetadata;
  /** An append gets its id only when it is sent. One that is withdrawn or refused therefore leaves no gap. */
  private nextEntryId = 0;
  /** Total payload bytes appended. */
  private bytes = 0;
  /** Payload bytes up to and including the last acknowledged entry. */
  private storedBytes = 0;
  /**
   * The last add confirmed. It never decreases, and every entry up to it is synced on an ack quorum, because
   * readers deliver those entries and a recovery does not check them. With deferred sync, only `force`
   * advances it.
   */
  private confirmed = -1;
  /** Payload bytes up to and including that entry. It never exceeds `storedBytes`. */
  private confirmedBytes = 0;
  private readonly announcer: LacAnnouncer;
  /** Shared by all appends that were in flight when the writer failed. */
  private uncertain: LedgerFault | undefined;
  private closing: "no" | "draining" | "closed" = "no";
  /** Callbacks to run once no append is pending. */
  private drained: (() => void)[] = [];

  constructor(context: ClientContext, keys: LedgerKeys, created: VersionedMetadata, options: WriterOptions) {
    this.context = context;
    this.keys = keys;
    this.ledgerId = keys.ledgerId;
    this.current = created;
    this.options = options;
    const { metadata } = created;
    context.writers.add(this);
    this.announcer = new LacAnnouncer(context, keys, this);
    this.entries = new EnsembleWriter(context, {
      ledgerId: keys.ledgerId,
      masterKey: keys.masterKey,
      quorums: metadata,
      bookies: lastFragment(metadata).bookies,
      absent: options.absent,
      lastStored: -1,
      recovery: false,
      deferredSync: options.deferredSync,
      publish: (fragment) => this.publishEnsemble(fragment),
      confirmExists: () => this.confirmExists(),
      confirmNotTruncated: (lastEntryId) => this.confirmNotTruncated(lastEntryId),
      onTailed: (bookie, entryId) => this.announcer.awaited(bookie, entryId),
      onCapacity: () => {
        if (this.entries.fault !== undefined) context.writers.delete(this);
        if (this.waiting.size > 0) this.release();
        if (this.entries.pendingEntries === 0) this.space.release();
        this.onCapacity();
      },
    });
  }

  get metadata(): LedgerMetadata {
    return this.current.metadata;
  }

  /** The last entry that readers may see; -1 for none. */
  get lastAddConfirmed(): number {
    return this.confirmed;
  }

  /** Payload bytes up to and including the last confirmed entry. */
  get length(): number {
    return this.confirmedBytes;
  }

  /** Whether the writer has neither failed nor begun to close. */
  get isWritable(): boolean {
    return this.closing === "no" && this.entries.fault === undefined;
  }

  /** A reader for the entries that are confirmed now. @param isBrief see `ReaderOptions`. */
  reader(isBrief = false): LedgerReader {
    return new LedgerReader(this.context, this.keys, this.current, { confirmed: this.confirmed, isBrief });
  }

  /** Whether a small append would be sent at once. */
  get hasRoom(): boolean {
    return this.waiting.size === 0 && this.canSend(0);
  }

  private canSend(bytes: number): boolean {
    const { entries } = this;
    const { pendingAddsMax, pendingBytesMax } = this.context.limits;
    if (entries.pendingEntries === 0) return true;
    return (
      entries.pendingEntries < pendingAddsMax &&
      entries.pendingBytes + bytes <= pendingBytesMax &&
      entries.hasRoom
    );
  }

  /** About how many bytes of this ledger may be in flight while others share its connections. */
  get windowBytes(): number {
    return this.context.bookies.shareBytes(lastFragment(this.metadata).bookies);
  }

  /**
   * @param payload is copied.
   * @param done receives the entry's id once it and all earlier entries are stored; or `pending-full` if the append
   * has waited so long that it could not finish within `timeout`.
   * @param ownId only with `ownEntryIds`.
   * @param timeout for how long the caller waits. The caller enforces it, with `withdraw`.
   * @returns undefined if the entry was sent at once.
   * @throws LedgerFault pending-full while too many appends are pending; ledger-closed; entry-too-large;
   * duplicate-entry
   */
  append(
    payload: Uint8Array,
    done: Done<number>,
    ownId?: number,
    timeout: Micros = Number.POSITIVE_INFINITY,
  ): Queued<WaitingAppend> | undefined {
    this.admit(payload, timeout);
    this.checkEntryId(ownId);
    if (this.waiting.size === 0 && this.canSend(payload.length)) return void this.send(payload, done, ownId);
    this.waitingBytes += payload.length;
    if (ownId !== undefined) this.waitingIds.add(ownId);
    const copy = this.space.copyOf(payload, this.waiting.size);
    return this.waiting.push({
      payload: copy,
      ownId,
      queuedAt: this.context.clock.monotonic(),
      timeout,
      done,
    });
  }

  /** Drops an append without calling its callback. @returns false if it no longer waits, and so may be stored. */
  withdraw(append: Queued<WaitingAppend> | undefined): boolean {
    if (append === undefined || !this.waiting.remove(append)) return false;
    this.forget(append.item);
    this.checkDrainedSoon();
    return true;
  }

  private forget({ payload, ownId }: WaitingAppend): void {
    this.waitingBytes -= payload.length;
    if (ownId !== undefined) this.waitingIds.delete(ownId);
    assert(this.waiting.size > 0 || this.waitingBytes === 0, "without waiting appends, no bytes are waiting");
  }

  /** Sends the waiting appends for which there is room. Those that fail here are certainly not stored. */
  private release(): void {
    const { entries, waiting } = this;
    const now = this.context.clock.monotonic();
    for (let append = waiting.first; append !== undefined; append = waiting.first) {
      const { payload, ownId, queuedAt, timeout, done } = append;
      if (!this.canSend(payload.length)) return;
      waiting.shift();
      this.forget(append);
      if (entries.fault !== undefined) done(entries.fault.asPermanent(), -1);
      else if (entries.window.canFinish(queuedAt, queuedAt + timeout, now)) this.send(payload, done, ownId);
      else done(this.overloaded(), -1);
    }
    this.checkDrainedSoon();
  }

  /** Deferred, because an entry that has left `entries` may still await its callback. */
  private checkDrainedSoon(): void {
    if (this.drained.length > 0 && this.waiting.size === 0)
      this.context.clock.soon(() => this.notifyIfDrained());
  }

  private send(payload: Uint8Array, done: Done<number>, ownId: number | undefined): void {
    const entryId = ownId ?? this.nextEntryId++;
    this.bytes += payload.length;
    const length = this.bytes;
    const head = { ledgerId: this.ledgerId, entryId, lastAddConfirmed: this.confirmed, length };
    const space = this.space.allocator(this.entries.pendingEntries);
    this.entries.add(entryId, encodeEntry(this.keys.digest, head, payload, space), (error) => {
      if (error === undefined) {
        this.storedBytes = Math.max(this.storedBytes, length);
        if (!this.options.deferredSync) this.confirm(entryId, this.storedBytes);
      }
      done(error && this.inFlightFault(error as LedgerFault), entryId);
      this.notifyIfDrained();
    });
    this.announcer.piggybacked();
  }

  /** A bookie may have stored an append that was in flight, and then a recovery keeps it. Only one after a gap is certainly lost. */
  private inFlightFault(fault: LedgerFault): LedgerFault {
    if (fault.code === "ledger-closed") return fault;
    this.uncertain ??= fault.withUnknownOutcome(
      "the entry may or may not be in the ledger: open the ledger to find out",
    );
    return this.uncertain;
  }

  private admit(payload: Uint8Array, timeout: Micros): void {
    const { ledgerId, entries, waiting, waitingBytes } = this;
    if (entries.fault !== undefined) throw entries.fault.asPermanent();
    if (this.closing !== "no") throw new LedgerFault("ledger-closed", `ledger ${ledgerId} is closed`);
    if (payload.length > payloadBytesMax) {
      const text = `the entry has ${payload.length} bytes; the limit is ${payloadBytesMax}`;
      throw new LedgerFault("entry-too-large", text);
    }
    if (this.isFull(payload.length))
      throw new LedgerFault(
        "pending-full",
        `${entries.pendingEntries + waiting.size} appends are already waiting for the bookies`,
      );
    const bytesAhead = waitingBytes + waiting.size * requestOverheadBytes;
    if (!entries.window.admits(bytesAhead, timeout, this.context.clock.monotonic())) throw this.overloaded();
  }

  private overloaded(): LedgerFault {
    const text = `the bookies of ledger ${this.ledgerId} are overloaded, and would not store the entry within its timeout`;
    return new LedgerFault("pending-full", text);
  }

  /** Whether `append` would refuse a payload of this size with `pending-full`. */
  isFull(bytes: number): boolean {
    const pendingEntries = this.entries.pendingEntries + this.waiting.size;
    const pendingBytes = this.entries.pendingBytes + this.waitingBytes;
    const { pendingAddsMax, pendingBytesMax, extraAddsMax, extraBytesMax } = this.context.limits;
    // A payload that exceeds the limit by itself is admitted when nothing else is pending.
    if (pendingEntries === 0 || !this.isWritable || bytes > payloadBytesMax) return false;
    return (
      pendingEntries >= pendingAddsMax + extraAddsMax ||
      pendingBytes + bytes > pendingBytesMax + extraBytesMax
    );
  }

  private checkEntryId(ownId: number | undefined): void {
    if (ownId === undefined) {
      if (this.options.ownEntryIds)
        throw new LedgerFault("bad-arguments", "this ledger requires the caller to supply entry ids");
      return;
    }
    if (!this.options.ownEntryIds || !Number.isSafeInteger(ownId) || ownId < 0)
      throw new LedgerFault("bad-arguments", `the caller cannot choose entry id ${ownId}`);
    if (this.entries.has(ownId) || this.waitingIds.has(ownId)) {
      const text = `entry ${ownId} of ledger ${this.ledgerId} was already appended`;
      throw new LedgerFault("duplicate-entry", text);
    }
  }

  private confirm(entryId: number, bytes: number): void {
    if (entryId <= this.confirmed) return;
    checkConfirmed({ entryId, bytes }, { entryId: this.entries.lastStored, bytes: this.storedBytes });
    this.confirmed = entryId;
    this.confirmedBytes = bytes;
    this.announcer.advanced();
  }

  // ---- Metadata

  private *publishEnsemble(fragment: Fragment): Task<boolean> {
    checkEnsemble(fragment.bookies, this.metadata.ensembleSize);
    checkNewFragment(fragment.firstEntryId, this.confirmed);
    const before = lastFragment(this.metadata);
    const isPublished = yield* this.change((metadata) => {
      const last = lastFragment(metadata);
      const isOurs =
        last.firstEntryId === before.firstEntryId &&
        last.bookies.every((bookie, index) => bookie === before.bookies[index]);
      if (metadata.state !== "OPEN" || !isOurs) throw this.fenced();
      // Replace a fragment that contains no acknowledged entry.
      const kept = metadata.fragments.filter(({ firstEntryId }) => firstEntryId < fragment.firstEntryId);
      if (kept.length >= fragmentsMax)
        throw new LedgerFault("bookies-unavailable", `ledger ${this.ledgerId} has ${kept.length} fragments`);
      return { ...metadata, fragments: [...kept, fragment] };
    });
    if (!isPublished) return false;
    this.context.events?.emit(
      handOverEvent("changes the ensemble of", this.ledgerId, {
        firstEntry: fragment.firstEntryId,
        ensemble: fragment.bookies.join(" "),
      }),
    );
    return true;
  }

  private *confirmExists(): Task<boolean> {
    try {
      yield* this.context.store.read(this.ledgerId);
      return true;
    } catch (error) {
      if (asFault(error).code === "no-node") throw ledgerFaultOf(this.ledgerId, error);
      return false;
    }
  }

  /** A recovery marks the metadata before it reads an entry, so none has begun while the ledger is open. */
  private *confirmNotTruncated(lastEntryId: number): Task<void> {
    const { store } = this.context;
    let metadata: LedgerMetadata;
    try {
      ({ metadata } = yield* store.readCurrent(() => store.read(this.ledgerId)));
    } catch (error) {
      throw ledgerFaultOf(this.ledgerId, error);
    }
    const isKept = metadata.state === "CLOSED" && metadata.lastEntryId >= lastEntryId;
    if (metadata.state !== "OPEN" && !isKept) throw this.fenced();
  }

  /** Keeps the newer version: an ensemble change may still be in flight when the ledger is closed. */
  private adoptMetadata(newer: VersionedMetadata): void {
    if (newer.version > this.current.version) this.current = newer;
  }

  private fenced(): LedgerFault {
    return new LedgerFault("ledger-fenced", `another client has recovered ledger ${this.ledgerId}`);
  }

  /**
   * Updates the metadata with compare-and-set. Re-replication can modify the metadata of an open ledger, so
   * on a conflict the update is reapplied to the new version.
   * @returns false if the update adds a bookie that is no longer writable.
   */
  private *change(
    update: (metadata: LedgerMetadata) => LedgerMetadata | undefined,
    faultOf = (error: unknown): LedgerFault => ledgerFaultOf(this.ledgerId, error),
  ): Task<boolean> {
    const { store } = this.context;
    for (;;) {
      const changed = update(this.metadata);
      if (changed === undefined) return true;
      const conditions = stillWritable(store.root, this.metadata, changed);
      try {
        this.adoptMetadata(yield* store.write(this.ledgerId, changed, this.current.version, conditions));
        return true;
      } catch (error) {
        if (isUnmetCondition(error)) return false;
        if (!isMetadataFault(error, "bad-version")) throw faultOf(error);
      }
      try {
        this.adoptMetadata(yield* store.read(this.ledgerId));
      } catch (error) {
        throw ledgerFaultOf(this.ledgerId, error);
      }
    }
  }

  // ---- Force and close

  /** Leaves the ledger open, as a crash would. The next client that opens it with recovery closes it. */
  abandon(fault: LedgerFault): void {
    this.announcer.stop();
    if (this.closing !== "closed") this.entries.end(fault);
  }

  /** With `deferredSync`: when `done` is called, every append acknowledged before this call is durable. */
  force(done: Done<number>): void {
    const bytes = this.storedBytes;
    this.entries.force((failure, upTo) => {
      // Once the writer has stopped, a close may already have ended the ledger at the last confirmed entry.
      const error = failure ?? (upTo > this.confirmed ? this.entries.fault : undefined);
      if (error === undefined) this.confirm(upTo, bytes);
      done(error && (this.entries.fault?.asPermanent() ?? error), this.confirmed);
    });
  }

  private notifyIfDrained(): void {
    if (this.drained.length === 0 || this.waiting.size > 0) return;
    if (this.entries.has(this.entries.lastStored + 1)) return;
    const { drained } = this;
    this.drained = [];
    for (const notify of drained) notify();
  }

  /**
   * Refuses further appends, waits for those in flight, and closes the ledger after the last one.
   * @param done receives the last entry's id. If an append failed permanently, the ledger ends before it.
   */
  close(done: Done<number>): void {
    if (this.closing === "no") this.closing = "draining";
    runTask(this.closeLedger(), (error) => done(error, this.metadata.lastEntryId));
  }

  private *closeLedger(): Task<void> {
    yield* wait<void>((resume) => {
      this.drained.push(() => resume(undefined, undefined));
      this.context.clock.soon(() => this.notifyIfDrained());
    });
    try {
      if (this.options.deferredSync && this.entries.fault === undefined)
        yield* wait<number>((resume) => this.force(resume));
    } catch (error) {
      // An overlapping call has forced the same entries, and stopped the writer.
      if (asFault(error).code !== "ledger-closed") throw error;
    }
    // Fail the entries after a gap in the caller's ids: they can never be read.
    this.entries.end(new LedgerFault("ledger-closed", `ledger ${this.ledgerId} is closed`));
    this.announcer.stop();
    if (this.context.bookies.isClosed && this.closing !== "closed")
      throw new LedgerFault("client-closed", "the client was closed");
    const [lastEntryId, length] = [this.confirmed, this.confirmedBytes];
    yield* this.change(
      (metadata) => {
        if (metadata.state === "OPEN") return { ...metadata, state: "CLOSED", lastEntryId, length };
        // A completed recovery has kept every acknowledged entry.
        if (metadata.state === "CLOSED" && metadata.lastEntryId >= lastEntryId) return undefined;
        throw this.fenced();
      },
      (error) => writeFaultOf(this.ledgerId, error, "the ledger may have been closed: call close again"),
    );
    this.context.events?.emit(ledgerEvent("closes", this.ledgerId, { lastEntry: this.metadata.lastEntryId }));
    this.closing = "closed";
    this.context.writers.delete(this);
  }
}
