import type { Done } from "../../base/task.ts";
import { type Micros, mebibyte, millisecond } from "../../base/units.ts";
import { LedgerFault } from "../fault.ts";
import { type BookieId, type LedgerMetadata, lastFragment } from "../metadata/ledger-metadata.ts";
import { decodeEntry, type Entry } from "../protocol/entry.ts";
import { highPriority } from "../protocol/request.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { ClientContext, LedgerKeys } from "./context.ts";
import { ReadWindow } from "./read-window.ts";
import { denialsToProveAbsence, writeSet } from "./schedule.ts";

/**
 * Maximum number of concurrent entry reads. The window starts at one, because most ledgers end soon after the
 * last add confirmed (LAC).
 */
const aheadMax = 64;
/** The same limit in bytes, estimated from recent entries. */
const aheadBytesMax: number = 16 * mebibyte;
/** Delay before retrying an overloaded bookie or a broken connection. */
const busyDelay: Micros = 50 * millisecond;
/** A reset fails the whole window, and the next recovery would start from the same entry. */
const reconnectsMax = 3;

export interface FoundEntry {
  readonly entry: Entry;
  /** The encoded entry, as bookies store it. */
  readonly body: Uint8Array;
}

/** Reads a fenced ledger forward from a given entry, using the ensemble that it had when recovery began. */
export class RecoveryReads {
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  private readonly metadata: LedgerMetadata;
  private nextId: number;
  private requestedId: number;
  private readonly window = new ReadWindow({ entriesMax: aheadMax, bytesMax: aheadBytesMax });
  private readonly outcomes = new Map<number, FoundEntry | LedgerFault | undefined>();
  private waiting: Done<FoundEntry | undefined> | undefined;

  constructor(context: ClientContext, keys: LedgerKeys, metadata: LedgerMetadata, from: number) {
    this.context = context;
    this.keys = keys;
    this.metadata = metadata;
    this.nextId = from;
    this.requestedId = from;
  }

  /**
   * @param done receives the next entry; undefined if no ack quorum can have stored it; or
   * `bookies-unavailable` if too few bookies respond to decide. Always called asynchronously.
   */
  next(done: Done<FoundEntry | undefined>): void {
    this.waiting = done;
    while (this.requestedId < this.nextId + this.window.size) this.requestEntry(this.requestedId++);
    this.context.clock.soon(() => this.deliver());
  }

  private deliver(): void {
    const { nextId, waiting } = this;
    if (waiting === undefined || !this.outcomes.has(nextId)) return;
    const outcome = this.outcomes.get(nextId);
    this.outcomes.delete(nextId);
    this.waiting = undefined;
    this.nextId += 1;
    const bytes = outcome instanceof LedgerFault ? 0 : (outcome?.body.length ?? 0);
    this.window.received(bytes);
    if (outcome instanceof LedgerFault) waiting(outcome, undefined);
    else waiting(undefined, outcome);
  }

  private requestEntry(entryId: number): void {
    const { ledgerId, masterKey } = this.keys;
    const ensemble = lastFragment(this.metadata).bookies;
    const bookies = writeSet(this.metadata, entryId).map((index) => ensemble[index] as BookieId);
    const flag = "FENCE_LEDGER" as const;
    const request = { type: "read" as const, ledgerId, entryId, masterKey, flag, priority: highPriority };
    let left = bookies.length;
    let notFoundCount = 0;
    const end = (outcome: FoundEntry | LedgerFault | undefined): void => {
      left = 0;
      this.outcomes.set(entryId, outcome);
      this.deliver();
    };
    const onResponse = (response: BookieResponse | undefined): void => {
      if (left <= 0) return;
      left -= 1;
      const found = this.foundIn(response, entryId);
      if (found !== undefined) return end(found);
      if (response?.status === "ENOENTRY" || response?.status === "ENOLEDGER") notFoundCount += 1;
      if (notFoundCount >= denialsToProveAbsence(this.metadata)) return end(undefined);
      const text = `too few bookies responded to determine whether ledger ${ledgerId} has entry ${entryId}`;
      if (left === 0) end(new LedgerFault("bookies-unavailable", text));
    };
    const { clock, limits } = this.context;
    const retryUntil = clock.monotonic() + limits.readTimeout;
    // The window alone may exceed a bookie's limit on requests, and then every new recovery would fail too.
    const send = (bookie: BookieId, reconnects = 0): void =>
      this.context.bookies.sendRequest(bookie, request, limits.readTimeout, (response) => {
        const isBroken = response === undefined && reconnects < reconnectsMax;
        const retries =
          (isBroken || response?.status === "ETOOMANYREQUESTS") && left > 0 && clock.monotonic() < retryUntil;
        if (retries)
          clock.at(clock.monotonic() + busyDelay, () => send(bookie, reconnects + Number(isBroken)));
        else onResponse(response);
      });
    for (const bookie of bookies) send(bookie);
  }

  private foundIn(response: BookieResponse | undefined, entryId: number): FoundEntry | undefined {
    if (response?.type !== "read" || response.status !== "EOK" || response.body === undefined)
      return undefined;
    // Copy the body: it is kept until it is written back, which is longer than its frame lives.
    const body = response.body.slice();
    try {
      const { ledgerId, digest } = this.keys;
      return { entry: decodeEntry(digest, body, { ledgerId, entryId }), body };
    } catch {
      // Another copy may be intact.
      return undefined;
    }
  }
}
