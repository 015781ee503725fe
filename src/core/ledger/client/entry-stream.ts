import { type Done, runTask } from "../../base/task.ts";
import { DelayWindow, requestOverheadBytes } from "../../io/delay-window.ts";
import type { Entry } from "../protocol/entry.ts";
import type { LedgerReader } from "./ledger-reader.ts";
import type { LedgerClientLimits } from "./limits.ts";
import { ReadWindow } from "./read-window.ts";

export interface EntryStreamOptions {
  readonly from: number;
  /** The last entry to deliver; Infinity for all. */
  readonly to: number;
  /** Wait for new entries until the ledger is closed. */
  readonly follow: boolean;
}

/** Delivers a ledger's entries in order, with read-ahead. */
export class EntryStream {
  private readonly reader: LedgerReader;
  private readonly limits: LedgerClientLimits;
  private readonly options: EntryStreamOptions;
  private nextId: number;
  /** The next entry to fetch. */
  private fetchId: number;
  private readonly fetched = new Map<number, Entry>();
  private fetchedBytes = 0;
  private readonly window: ReadWindow;
  /** Each request counts as the largest recent entry. */
  private readonly delays = new DelayWindow();
  private readonly inFlight = new Set<number>();
  private readonly failed = new Map<number, Error>();
  private isAwaiting = false;
  private waiting: Done<Entry | undefined> | undefined;
  private isStopped = false;

  constructor(reader: LedgerReader, limits: LedgerClientLimits, options: EntryStreamOptions) {
    this.reader = reader;
    this.limits = limits;
    this.options = options;
    this.nextId = options.from;
    this.fetchId = options.from;
    this.window = new ReadWindow({
      entriesMax: limits.readAheadEntriesMax,
      bytesMax: limits.readAheadBytesMax,
    });
  }

  /**
   * @param done receives the next entry, or undefined at the end; always asynchronously. Only one call may be
   * pending.
   */
  next(done: Done<Entry | undefined>): void {
    this.waiting = done;
    this.reader.soon(() => this.proceed());
  }

  /** Stops delivering entries. A pending `next` receives undefined. */
  end(): void {
    this.isStopped = true;
    this.reader.soon(() => this.proceed());
  }

  private proceed(): void {
    const done = this.waiting;
    this.fetch();
    if (done === undefined) return;
    const { nextId } = this;
    const entry = this.fetched.get(nextId);
    const error = entry === undefined ? this.failed.get(nextId) : undefined;
    if (error === undefined && entry === undefined && !this.isAtEnd()) return this.awaitNext();
    this.waiting = undefined;
    if (entry !== undefined) {
      this.fetched.delete(nextId);
      this.fetchedBytes -= entry.payload.length;
      this.nextId += 1;
      this.fetch();
    }
    // Allow the caller to retry a failed read.
    if (error !== undefined) {
      this.failed.clear();
      this.fetchId = nextId;
    }
    done(error, entry);
  }

  private isAtEnd(): boolean {
    const { to, follow } = this.options;
    if (this.isStopped || this.reader.isEnded || this.nextId > to) return true;
    return this.nextId > this.reader.lastAddConfirmed && (!follow || this.reader.isClosed);
  }

  private fetch(): void {
    const ahead = this.window.size;
    // Wait until half of the window is free, because batched requests are cheaper.
    if (this.fetchId - this.nextId > ahead / 2) return;
    const last = Math.min(this.options.to, this.reader.lastAddConfirmed);
    while (
      this.fetchId <= last &&
      this.fetchId < this.nextId + ahead &&
      (this.fetchedBytes < this.limits.readAheadBytesMax || this.fetchId === this.nextId) &&
      // A failed read stops the read-ahead, but the entries before it must still be delivered.
      (this.failed.size === 0 || (this.fetchId === this.nextId && !this.failed.has(this.nextId))) &&
      (this.delays.hasRoom || this.fetchId === this.nextId) &&
      !this.isStopped &&
      !this.reader.isEnded
    ) {
      const entryId = this.fetchId++;
      if (this.fetched.has(entryId) || this.inFlight.has(entryId)) continue;
      this.inFlight.add(entryId);
      const distance = entryId - this.nextId;
      const ticket = this.delays.sent(this.window.largestBytes + requestOverheadBytes, this.reader.now);
      const onRead: Done<Entry> = (error, entry) => {
        this.inFlight.delete(entryId);
        const isMeasured = error === undefined && entry.payload.length <= 2 * ticket.bytes;
        if (isMeasured) this.delays.completed(ticket, this.reader.now);
        else this.delays.abandoned(ticket);
        if (error === undefined) this.keep(entry);
        // The request was sent before the window shrank, and may have timed out while queued after large
        // entries.
        else if (distance >= this.window.size) this.refetch(entryId);
        else if (entryId >= this.nextId && !this.fetched.has(entryId)) this.failed.set(entryId, error);
        this.proceed();
      };
      // A rate that was measured with smaller entries would exaggerate the wait.
      const waitMax = this.delays.expectedWait(0) * this.inFlight.size;
      this.reader.read(entryId, onRead, Math.min(this.delays.expectedWait(ticket.bytesAhead), waitMax));
    }
  }

  private keep(entry: Entry): void {
    const { entryId, payload } = entry;
    if (entryId < this.nextId || this.fetched.has(entryId)) return;
    this.window.received(payload.length);
    // Sizes are unknown when entries are requested, so the limit is enforced here as well.
    const isFull = this.fetchedBytes >= 2 * this.limits.readAheadBytesMax;
    if (isFull && entryId > this.nextId) return this.refetch(entryId);
    this.fetched.set(entryId, entry);
    this.fetchedBytes += payload.length;
  }

  private refetch(entryId: number): void {
    this.fetchId = Math.max(this.nextId, Math.min(this.fetchId, entryId));
  }

  /** Waits for the next entry when the reader has passed the last add confirmed. */
  private awaitNext(): void {
    const { nextId } = this;
    if (this.isAwaiting || nextId <= this.reader.lastAddConfirmed) return;
    this.isAwaiting = true;
    runTask(this.reader.awaitEntry(nextId), (error, entry) => {
      this.isAwaiting = false;
      if (error !== undefined) this.failed.set(nextId, error);
      if (entry !== undefined) {
        this.keep(entry);
        this.fetchId = Math.max(this.fetchId, nextId + 1);
      }
      this.proceed();
    });
  }
}
