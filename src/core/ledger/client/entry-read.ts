import type { Done } from "../../base/task.ts";
import type { Timer } from "../../io/clock.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { fragmentOf } from "../metadata/ledger-metadata.ts";
import type { Entry } from "../protocol/entry.ts";
import { decodeEntry } from "../protocol/entry.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Bookies } from "./bookies.ts";
import type { ClientContext, LedgerKeys } from "./context.ts";
import { writeSet } from "./schedule.ts";

/**
 * This many consecutive entries are requested from the same bookie, if it stores them, so that it can batch
 * its disk reads and responses.
 */
const runLength = 64;

/** The bookies that should store the entry, healthy ones first. */
export function bookiesFor(bookies: Bookies, metadata: LedgerMetadata, entryId: number): readonly BookieId[] {
  const ensemble = fragmentOf(metadata, entryId).bookies;
  const { ensembleSize } = metadata;
  const first = Math.floor(entryId / runLength) % ensembleSize;
  const distance = (index: number): number => (index - first + ensembleSize) % ensembleSize;
  const indexes = [...writeSet(metadata, entryId)].sort((a, b) => distance(a) - distance(b));
  const set = indexes.map((index) => ensemble[index] as BookieId);
  return [...set.filter((id) => !bookies.isSuspect(id)), ...set.filter((id) => bookies.isSuspect(id))];
}

/**
 * Reads one entry. Tries the next bookie if one has no valid copy, and speculatively if one is slow.
 * @param done receives the entry; or `no-such-entry`, `damaged`, `bookies-unavailable`.
 */
export function readEntry(
  context: ClientContext,
  keys: LedgerKeys,
  metadata: LedgerMetadata,
  entryId: number,
  done: Done<Entry>,
): void {
  new EntryRead(context, keys, bookiesFor(context.bookies, metadata, entryId), entryId, done).askNext();
}

class EntryRead {
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  /** The bookies to try, in order. */
  private readonly bookies: BookieId[];
  private readonly entryId: number;
  private readonly done: Done<Entry>;
  private asked = 0;
  private refused = 0;
  private damage: unknown;
  private readonly refusals: string[] = [];
  private isMissing = true;
  private isOver = false;
  private patience: Timer | undefined;

  constructor(
    context: ClientContext,
    keys: LedgerKeys,
    bookies: readonly BookieId[],
    entryId: number,
    done: Done<Entry>,
  ) {
    this.context = context;
    this.keys = keys;
    this.bookies = [...bookies];
    this.entryId = entryId;
    this.done = done;
  }

  askNext(): void {
    const bookie = this.bookies[this.asked];
    if (bookie === undefined) return;
    this.asked += 1;
    const { clock, limits, bookies } = this.context;
    const question = { type: "read" as const, ledgerId: this.keys.ledgerId, entryId: this.entryId };
    const since = clock.monotonic();
    bookies.ask(bookie, question, limits.readTimeout, (answer) => {
      if (this.isOver) return;
      // A broken connection does not mean that the bookie is down. Retry it once, after the others.
      const isBroken = answer === undefined && clock.monotonic() - since < limits.readTimeout;
      if (isBroken && this.bookies.indexOf(bookie) === this.bookies.lastIndexOf(bookie))
        this.bookies.push(bookie);
      this.answered(bookie, answer);
    });
    this.patience?.cancel();
    if (this.asked < this.bookies.length)
      this.patience = clock.at(clock.monotonic() + limits.speculativeReadDelay, () => this.askNext());
  }

  private answered(bookie: BookieId, answer: BookieResponse | undefined): void {
    if (answer?.type === "read" && answer.status === "EOK" && answer.body !== undefined) {
      try {
        const entry = decodeEntry(this.keys.digest, answer.body, { ...this.keys, entryId: this.entryId });
        return this.finish(undefined, entry);
      } catch (error) {
        this.damage = error;
      }
    } else if (answer?.status !== "ENOENTRY" && answer?.status !== "ENOLEDGER") this.isMissing = false;
    this.refused += 1;
    this.refusals.push(
      `${bookie}: ${this.damage === undefined ? (answer?.status ?? "no response") : "damaged"}`,
    );
    if (this.refused === this.bookies.length) this.finish(this.fault(), undefined);
    else if (this.refused === this.asked) this.askNext();
  }

  private fault(): LedgerFault {
    const what = `entry ${this.entryId} of ledger ${this.keys.ledgerId} (${this.refusals.join("; ")})`;
    if (!this.isMissing) return new LedgerFault("bookies-unavailable", `cannot read ${what}`);
    if (this.damage !== undefined)
      return new LedgerFault("damaged", `no intact copy remains of ${what}`, this.damage);
    return new LedgerFault("no-such-entry", `no bookie has ${what}`);
  }

  private finish(fault: LedgerFault | undefined, entry: Entry | undefined): void {
    this.isOver = true;
    this.patience?.cancel();
    this.done(fault, entry as Entry);
  }
}
