import type { Done } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import { bookieDenial } from "../denial.ts";
import { LedgerFault } from "../fault.ts";
import { type BookieId, fragmentOf, type LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { decodeEntry, type Entry } from "../protocol/entry.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Bookies } from "./bookies.ts";
import type { ClientContext, LedgerKeys } from "./context.ts";
import { writeSet } from "./schedule.ts";

/**
 * This many consecutive entries are requested from the same bookie, if it stores them, so that it can batch
 * its disk reads and responses.
 */
const runLength = 64;
/** A bookie that delivers other entries postpones a speculative read by at most this many delays. */
const speculationDelaysMax = 5;

/** The bookies that should store the entry, healthy ones first. */
export function bookiesFor(bookies: Bookies, metadata: LedgerMetadata, entryId: number): readonly BookieId[] {
  const ensemble = fragmentOf(metadata, entryId).bookies;
  const { ensembleSize } = metadata;
  const first = Math.floor(entryId / runLength) % ensembleSize;
  const distance = (index: number): number => (index - first + ensembleSize) % ensembleSize;
  const indexes = [...writeSet(metadata, entryId)].sort((a, b) => distance(a) - distance(b));
  return bookies.inReadOrder(indexes.map((index) => ensemble[index] as BookieId));
}

/**
 * Reads one entry. Tries the next bookie if one has no valid copy, and speculatively if one is slow.
 * @param expectedWait how long recent reads suggest that it takes. On a slow link, a second copy only adds load.
 * @param done receives the entry; or `no-such-entry`, `damaged`, `not-authorised`, `bookies-unavailable`.
 */
export function readEntry(
  context: ClientContext,
  keys: LedgerKeys,
  metadata: LedgerMetadata,
  entryId: number,
  done: Done<Entry>,
  expectedWait: Micros = 0,
): void {
  const bookies = bookiesFor(context.bookies, metadata, entryId);
  new EntryRead(context, keys, bookies, { entryId, expectedWait }, done).tryNextBookie();
}

class EntryRead {
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  /** The bookies to try, in order. */
  private readonly bookies: BookieId[];
  private readonly entryId: number;
  /** No bookie counts as slow or failed before this time has passed. */
  private readonly waitMin: Micros;
  private readonly done: Done<Entry>;
  private sent = 0;
  private refused = 0;
  private denials = 0;
  private corruption: unknown;
  private readonly refusals: string[] = [];
  private isMissing = true;
  private isDone = false;
  private speculativeTimer: Timer | undefined;

  constructor(
    context: ClientContext,
    keys: LedgerKeys,
    bookies: readonly BookieId[],
    { entryId, expectedWait }: { readonly entryId: number; readonly expectedWait: Micros },
    done: Done<Entry>,
  ) {
    this.context = context;
    this.keys = keys;
    this.bookies = [...bookies];
    this.entryId = entryId;
    this.waitMin = Math.ceil(2 * Math.min(expectedWait, context.limits.readTimeout));
    this.done = done;
  }

  tryNextBookie(): void {
    const bookie = this.bookies[this.sent];
    if (bookie === undefined) return;
    this.sent += 1;
    const { clock, limits, bookies } = this.context;
    const request = { type: "read" as const, ledgerId: this.keys.ledgerId, entryId: this.entryId };
    const since = clock.monotonic();
    const timeout = Math.max(limits.readTimeout, 2 * this.waitMin);
    bookies.sendRequest(bookie, request, timeout, (response) => {
      if (this.isDone) return;
      // A broken connection does not mean that the bookie is down. Retry it once, after the others.
      const isBroken = response === undefined && clock.monotonic() - since < timeout;
      if (isBroken && this.bookies.indexOf(bookie) === this.bookies.lastIndexOf(bookie))
        this.bookies.push(bookie);
      this.handleResponse(bookie, response);
    });
    this.speculativeTimer?.cancel();
    if (this.sent < this.bookies.length) this.speculateAfterSilence(bookie, since, since);
  }

  /** Entries may be much larger than expected, so a bookie that is delivering others gets more time, up to a limit. */
  private speculateAfterSilence(bookie: BookieId, sentAt: Micros, heardAt: Micros): void {
    const { clock, limits, bookies } = this.context;
    this.speculativeTimer = clock.at(heardAt + Math.max(limits.speculativeReadDelay, this.waitMin), () => {
      const readAt = bookies.entryReadAt(bookie);
      if (readAt > heardAt && readAt - sentAt < speculationDelaysMax * limits.speculativeReadDelay)
        return this.speculateAfterSilence(bookie, sentAt, readAt);
      bookies.noteSlow(bookie);
      this.tryNextBookie();
    });
  }

  private handleResponse(bookie: BookieId, response: BookieResponse | undefined): void {
    if (response?.type === "read" && response.status === "EOK" && response.body !== undefined) {
      try {
        const entry = decodeEntry(this.keys.digest, response.body, { ...this.keys, entryId: this.entryId });
        return this.finish(undefined, entry);
      } catch (error) {
        this.corruption = error;
      }
    } else if (response?.status !== "ENOENTRY" && response?.status !== "ENOLEDGER") this.isMissing = false;
    this.refused += 1;
    if (response?.status === "EUA") this.denials += 1;
    this.refusals.push(
      `${bookie}: ${response?.status === "EOK" ? "damaged" : (response?.status ?? "no response")}`,
    );
    if (this.refused === this.bookies.length) this.finish(this.fault(), undefined);
    else if (this.refused === this.sent) this.tryNextBookie();
  }

  private fault(): LedgerFault {
    if (this.denials === this.refused)
      return bookieDenial(this.bookies[0] as BookieId, `read ledger ${this.keys.ledgerId}`, "read");
    const what = `entry ${this.entryId} of ledger ${this.keys.ledgerId} (${this.refusals.join("; ")})`;
    if (!this.isMissing) return new LedgerFault("bookies-unavailable", `cannot read ${what}`);
    if (this.corruption !== undefined)
      return new LedgerFault("damaged", `no intact copy remains of ${what}`, this.corruption);
    return new LedgerFault("no-such-entry", `no bookie has ${what}`);
  }

  private finish(fault: LedgerFault | undefined, entry: Entry | undefined): void {
    this.isDone = true;
    this.speculativeTimer?.cancel();
    this.done(fault, entry as Entry);
  }
}
