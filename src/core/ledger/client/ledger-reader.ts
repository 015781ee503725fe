import { type Done, runTask, type Task, wait } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import { rethrowBug } from "../../io/faults.ts";
import { bookieDenial } from "../denial.ts";
import { LedgerFault } from "../fault.ts";
import { type BookieId, type LedgerMetadata, lastFragment } from "../metadata/ledger-metadata.ts";
import type { VersionedMetadata } from "../metadata/ledger-store.ts";
import { decodeEntry, decodeLac, type Entry, entryHeadOf } from "../protocol/entry.ts";
import { lastEntry } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import { type ClientContext, isClosed, type LedgerKeys, ledgerFaultOf } from "./context.ts";
import { bookiesFor, readEntry } from "./entry-read.ts";
import { coversAckQuorums } from "./schedule.ts";

/** Backoff between polls of bookies that do not know the ledger yet, and therefore respond immediately. */
const emptyDelayMin: Micros = 10 * millisecond;
const emptyDelayMax: Micros = second;
/** A bookie that responds this much later than the timeout of its poll may be paused. */
const pollGrace: Micros = second / 2;
const refreshDelay: Micros = second;

export interface ReaderOptions {
  /** The last add confirmed, if the caller knows it because it is the ledger's writer. */
  readonly confirmed?: number;
  /**
   * The reader will not follow the ledger, so it polls the metadata when it has to wait. A watch cannot be
   * removed: it would keep the reader in memory until the ledger changes.
   */
  readonly isBrief?: boolean;
}

/** Reads a ledger, which may be closed or still being written. */
export class LedgerReader {
  readonly ledgerId: bigint;
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  private current: VersionedMetadata;
  private confirmed: number;
  /** The metadata has changed since it was read. */
  private isStale = false;
  private isWatching = false;
  private isRefreshing = false;
  /** When to retry after a failed metadata read. */
  private refreshAt: Micros = 0;
  /** Why no more entries will arrive, for example because the ledger was deleted. */
  private fatalFault: LedgerFault | undefined;
  /** Called when the metadata changes, or the reader is closed. */
  private readonly wakers = new Set<() => void>();
  /**
   * The bookie that reported the last add confirmed. The next long poll goes to it, because an Apache bookie
   * that is lagging when a poll starts forgets the poll as it catches up, and responds only at the timeout.
   */
  private lacSource: BookieId | undefined;
  private isStopped = false;
  /** The highest entry that a bookie has returned with its last add confirmed. It may be unconfirmed. */
  private lastStored: Entry | undefined;
  private readonly isBrief: boolean;

  constructor(
    context: ClientContext,
    keys: LedgerKeys,
    opened: VersionedMetadata,
    { confirmed = -1, isBrief = false }: ReaderOptions = {},
  ) {
    this.isBrief = isBrief;
    this.context = context;
    this.keys = keys;
    this.ledgerId = keys.ledgerId;
    this.current = opened;
    this.confirmed = isClosed(opened.metadata) ? opened.metadata.lastEntryId : confirmed;
  }

  get metadata(): LedgerMetadata {
    return this.current.metadata;
  }

  /** The last entry known to be acknowledged; for a closed ledger, its last entry. -1 for none. */
  get lastAddConfirmed(): number {
    return this.confirmed;
  }

  get now(): Micros {
    return this.context.clock.monotonic();
  }

  /**
   * @param done receives the entry; or `no-such-entry`, `damaged`, `bookies-unavailable`, `metadata-unavailable`.
   * @param expectedWait see `readEntry`.
   */
  read(entryId: number, done: Done<Entry>, expectedWait: Micros = 0): void {
    const { context, keys, current } = this;
    const onRead: Done<Entry> = (error, entry) => {
      if (error === undefined) return done(undefined, entry);
      // Re-replication or an ensemble change may have put the entry on other bookies, so reread the metadata.
      const isFinal = error instanceof LedgerFault && ["no-such-entry", "damaged"].includes(error.code);
      runTask(this.readMetadata(isFinal), (failure, found) => {
        if (found !== undefined) this.adoptMetadata(found);
        if (this.current.version > current.version) return this.read(entryId, done);
        // Only current metadata proves that the right bookies were asked.
        const cause = failure === undefined ? undefined : ledgerFaultOf(this.ledgerId, failure);
        const isUnproven = isFinal && cause !== undefined && cause.code !== "no-such-ledger";
        done(isUnproven ? cause : error, entry);
      });
    };
    readEntry(context, keys, current.metadata, entryId, onRead, expectedWait);
  }

  private *readMetadata(mustBeCurrent: boolean): Task<VersionedMetadata> {
    const { store } = this.context;
    const read = (): Task<VersionedMetadata> => store.read(this.ledgerId);
    return yield* mustBeCurrent ? store.readCurrent(read) : read();
  }

  private adoptMetadata(found: VersionedMetadata): void {
    if (found.version <= this.current.version) return;
    this.current = found;
    if (isClosed(found.metadata)) this.confirmed = found.metadata.lastEntryId;
  }

  /** Cancels all waits. */
  close(): void {
    this.isStopped = true;
    this.wake();
  }

  get isClosed(): boolean {
    return isClosed(this.metadata);
  }

  /** Calls back asynchronously. */
  soon(run: () => void): void {
    this.context.clock.soon(run);
  }

  get isEnded(): boolean {
    return this.isStopped || this.context.bookies.isClosed;
  }

  private wake(): void {
    const wakers = [...this.wakers];
    this.wakers.clear();
    for (const notify of wakers) notify();
  }

  /** Rereads the metadata and watches it for changes, unless the ledger is closed. */
  *refresh(): Task<void> {
    if (isClosed(this.metadata)) return;
    this.isStale = false;
    const watch =
      this.isWatching || this.isBrief
        ? undefined
        : () => {
            this.isWatching = false;
            this.isStale = true;
            this.wake();
          };
    this.isWatching = !this.isBrief;
    try {
      this.adoptMetadata(yield* this.context.store.read(this.ledgerId, watch));
    } catch (error) {
      this.isWatching = this.isWatching && watch === undefined;
      throw ledgerFaultOf(this.ledgerId, error);
    }
  }

  /** Does not wait for the refresh, because bookies keep serving while the metadata is unavailable. */
  private refreshInBackground(): void {
    const { clock } = this.context;
    if (this.isRefreshing || (this.isWatching && !this.isStale) || clock.monotonic() < this.refreshAt) return;
    this.isRefreshing = true;
    const before = this.current;
    runTask(this.refresh(), (error) => {
      rethrowBug(error);
      this.isRefreshing = false;
      this.refreshAt = error === undefined && !this.isBrief ? 0 : clock.monotonic() + refreshDelay;
      if (error instanceof LedgerFault && error.code !== "metadata-unavailable") this.fatalFault = error;
      // A reader that is woken abandons its long poll, so leave it alone if nothing has changed.
      const isChanged = error === undefined && (this.current !== before || this.isStale);
      if (isChanged || this.fatalFault !== undefined) this.wake();
    });
  }

  /**
   * Reads the last add confirmed from enough bookies to intersect every ack quorum. The result is at least
   * what was acknowledged when the writer sent its last entry or explicit LAC.
   */
  *readLastAddConfirmed(): Task<number> {
    yield* this.refresh();
    if (isClosed(this.metadata)) return this.confirmed;
    const { metadata } = this;
    const { bookies, firstEntryId } = lastFragment(metadata);
    this.confirmed = Math.max(this.confirmed, firstEntryId - 1);
    yield* wait<void>((done) => {
      const answered = bookies.map(() => false);
      let left = bookies.length;
      let denials = 0;
      for (const [index, bookie] of bookies.entries()) {
        this.requestLac(bookie, (isKnown, isDenied) => {
          if (left <= 0) return;
          left -= 1;
          answered[index] = isKnown;
          if (isDenied) denials += 1;
          if (coversAckQuorums(metadata, answered)) left = 0;
          else if (left > 0) return;
          if (denials === bookies.length)
            return done(bookieDenial(bookie, `read ledger ${this.ledgerId}`, "read"), undefined);
          const silent = bookies.filter((_, at) => !answered[at]).join(", ");
          const text = `too few bookies of ledger ${this.ledgerId} reported its last entry; ${silent} did not`;
          const isEnough = coversAckQuorums(metadata, answered);
          done(isEnough ? undefined : new LedgerFault("bookies-unavailable", text), undefined);
        });
      }
    });
    return this.confirmed;
  }

  /**
   * The last add confirmed lags behind the writer's acknowledgements. This reads an upper bound instead:
   * every entry that was acknowledged before the call is confirmed already, or is at most the returned one,
   * because the bookies that respond intersect every ack quorum.
   * @returns the highest stored entry; undefined if no entry is beyond the last add confirmed.
   */
  *readLastUnconfirmed(): Task<Entry | undefined> {
    const confirmed = yield* this.readCurrentLastAddConfirmed();
    const { lastStored } = this;
    return !this.isClosed && lastStored !== undefined && lastStored.entryId > confirmed
      ? lastStored
      : undefined;
  }

  /** Stale metadata could name an ensemble that the writer has left, or hide that it has closed the ledger. */
  private *readCurrentLastAddConfirmed(): Task<number> {
    if (this.isClosed) return yield* this.readLastAddConfirmed();
    try {
      return yield* this.context.store.readCurrent(() => this.readLastAddConfirmed());
    } catch (error) {
      throw ledgerFaultOf(this.ledgerId, error);
    }
  }

  /** @param done receives the last add confirmed. */
  update(done: Done<number>): void {
    runTask(this.readCurrentLastAddConfirmed(), (error, last) => done(error, last ?? this.confirmed));
  }

  private requestLac(bookie: BookieId, done: (isKnown: boolean, isDenied?: boolean) => void): void {
    const { ledgerId, context } = this;
    context.bookies.sendRequest(
      bookie,
      { type: "read-lac", ledgerId },
      context.limits.readTimeout,
      (response) => {
        if (response?.status === "EUA") return done(false, true);
        if (response?.type === "read-lac") {
          // Ignore a corrupt copy; another bookie has an intact one.
          try {
            if (response.lacBody !== undefined)
              this.advanceLac(decodeLac(this.keys.digest, response.lacBody, ledgerId));
            if (response.lastEntryBody !== undefined) {
              const last = decodeEntry(this.keys.digest, response.lastEntryBody, {
                ledgerId,
                entryId: lastEntry,
              });
              this.advanceLac(last.lastAddConfirmed);
              if (last.entryId > Math.max(this.confirmed, this.lastStored?.entryId ?? -1))
                this.lastStored = { ...last, payload: last.payload.slice() };
            }
          } catch {
            return done(false);
          }
        }
        // An Apache bookie that has an explicit LAC but no entry responds with EIO and that LAC.
        const isLacOnly = response?.type === "read-lac" && response.lacBody !== undefined;
        done(isLacOnly || ["EOK", "ENOENTRY", "ENOLEDGER"].includes(response?.status ?? ""));
      },
    );
  }

  private advanceLac(lac: number): void {
    if (!isClosed(this.metadata) && lac > this.confirmed) this.confirmed = lac;
  }

  /**
   * Waits until an entry is confirmed or the ledger is closed before it. This is a long poll, whose response
   * usually piggybacks the entry.
   * @returns the entry if it was piggybacked; undefined if it can now be read, or does not exist.
   */
  *awaitEntry(entryId: number): Task<Entry | undefined> {
    let delay = emptyDelayMin;
    // All bookies take turns, because the writer may have left any of them.
    let polled: BookieId[] = [];
    while (!this.isEnded && entryId > this.confirmed && !isClosed(this.metadata)) {
      if (this.fatalFault !== undefined) throw this.fatalFault;
      this.refreshInBackground();
      const bookies = bookiesFor(this.context.bookies, this.metadata, entryId);
      const { lacSource, current } = this;
      this.lacSource = undefined;
      if (bookies.every((id) => polled.includes(id))) polled = [];
      const bookie = (bookies.find((id) => id === lacSource) ??
        bookies.find((id) => !polled.includes(id))) as BookieId;
      polled.push(bookie);
      const response = yield* this.poll(bookie, entryId);
      const found =
        response?.type === "read" && response.status === "EOK" ? this.foundIn(response, entryId) : undefined;
      if (entryId <= this.confirmed) this.lacSource = bookie;
      if (found !== undefined) return found;
      if (response?.status === "EOK" || this.isStale || this.current !== current || this.isEnded) continue;
      yield* this.pause(delay);
      delay = Math.min(2 * delay, emptyDelayMax);
    }
    return undefined;
  }

  /** @returns the response; undefined if none arrived in time, or the metadata changed in the meantime. */
  private *poll(bookie: BookieId, entryId: number): Task<BookieResponse | undefined> {
    const { bookies, clock, limits } = this.context;
    const timeoutMs = Math.ceil(limits.longPollTimeout / millisecond);
    const request = {
      type: "read" as const,
      ledgerId: this.ledgerId,
      entryId: lastEntry,
      previousLac: entryId - 1,
      timeoutMs,
      flag: "ENTRY_PIGGYBACK" as const,
    };
    return yield* wait<BookieResponse | undefined>((done) =>
      this.unlessWoken(done, (answered) => {
        let isOverdue = false;
        const timer = clock.at(clock.monotonic() + limits.longPollTimeout + pollGrace, () => {
          isOverdue = true;
          bookies.noteSlow(bookie);
          answered(undefined);
        });
        bookies.sendRequest(bookie, request, limits.longPollTimeout + limits.readTimeout, (response) => {
          timer.cancel();
          // On a slow link, every response may be late.
          if (isOverdue && response?.type === "read" && response.status === "EOK")
            this.advanceLac(response.maxLac ?? -1);
          answered(response);
        });
      }),
    );
  }

  private *pause(delay: Micros): Task<void> {
    const { clock } = this.context;
    yield* wait<undefined>((done) =>
      this.unlessWoken(done, (over) => void clock.at(clock.monotonic() + delay, () => over(undefined))),
    );
  }

  private unlessWoken<T>(
    done: Done<T | undefined>,
    begin: (end: (value: T | undefined) => void) => void,
  ): void {
    let isOpen = true;
    const end = (value: T | undefined): void => {
      if (!isOpen) return;
      isOpen = false;
      this.wakers.delete(woken);
      done(undefined, value);
    };
    const woken = (): void => end(undefined);
    this.wakers.add(woken);
    begin(end);
  }

  private foundIn(response: BookieResponse & { type: "read" }, entryId: number): Entry | undefined {
    this.advanceLac(response.maxLac ?? -1);
    const { body } = response;
    if (response.entryId !== entryId || body === undefined || entryId > this.confirmed) return undefined;
    if (entryHeadOf(body)?.entryId !== entryId) return undefined;
    try {
      return decodeEntry(this.keys.digest, body, { ledgerId: this.ledgerId, entryId });
    } catch {
      // Another bookie has an intact copy.
      return undefined;
    }
  }
}
