import type { Task } from "../../base/task.ts";
import type { ClientContext } from "../client/context.ts";
import { positionInWriteSet } from "../client/schedule.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { callBookie, entriesAt, type Has, isResponsive, type SettledLedger, type Share } from "./copies.ts";

/**
 * Finds out which entries bookies have. Apache's bookies with DbLedgerStorage cannot list them. For those, the first
 * and last entry of a share stand for all of it, as they do in Apache's own audit.
 */
export class Listings {
  private readonly context: ClientContext;
  private readonly mayBeApache: (bookie: BookieId) => boolean;
  private readonly unable = new Set<BookieId>();

  constructor(context: ClientContext, mayBeApache: (bookie: BookieId) => boolean) {
    this.context = context;
    this.mayBeApache = mayBeApache;
  }

  /** @returns undefined if the bookie cannot list its entries. @throws LedgerFault bookies-unavailable */
  *list(ledgerId: bigint, bookie: BookieId): Task<Has | undefined> {
    if (this.unable.has(bookie)) return undefined;
    try {
      return yield* entriesAt(this.context, ledgerId, bookie);
    } catch (error) {
      const isRefusal = error instanceof LedgerFault && this.mayBeApache(bookie);
      if (!isRefusal || !(yield* isResponsive(this.context, bookie))) throw error;
      this.unable.add(bookie);
      return undefined;
    }
  }

  /** For a bookie that cannot list its entries. @throws LedgerFault bookies-unavailable */
  *probe({ keys, metadata }: SettledLedger, { first, last, index }: Share, bookie: BookieId): Task<Has> {
    const { ledgerId } = keys;
    const near = Array.from({ length: metadata.ensembleSize }, (_, distance) => distance);
    const isOwn = (entryId: number): boolean =>
      entryId >= first && entryId <= last && positionInWriteSet(metadata, entryId, index) >= 0;
    const ends = [near.map((n) => first + n).find(isOwn), near.map((n) => last - n).find(isOwn)];
    for (const entryId of new Set(ends)) {
      if (entryId === undefined) continue;
      const response = yield* callBookie(this.context, bookie, { type: "read", ledgerId, entryId });
      if (response === undefined || response.status === "ETOOMANYREQUESTS")
        throw new LedgerFault("bookies-unavailable", `${bookie} did not answer a read of ledger ${ledgerId}`);
      if (response.status !== "EOK") return () => false;
    }
    return () => true;
  }
}
