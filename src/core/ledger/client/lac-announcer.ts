import type { Timer } from "../../io/clock.ts";
import { type BookieId, type LedgerMetadata, lastFragment } from "../metadata/ledger-metadata.ts";
import { encodeLac } from "../protocol/entry.ts";
import type { ClientContext, LedgerKeys } from "./context.ts";

export interface AnnouncedLedger {
  readonly metadata: LedgerMetadata;
  readonly lastAddConfirmed: number;
  /** The writer has neither failed nor begun to close. */
  readonly isWritable: boolean;
}

/** A bookie at which readers are tailing the ledger. */
interface Tailed {
  /** The last entry that it stored while it had readers. */
  awaited: number;
  /** The highest LAC that it was sent. */
  sent: number;
}

/**
 * Sends a writer's last add confirmed (LAC) to bookies, where readers wait for it. Each entry piggybacks the LAC, so an
 * explicit one is needed only if no entry follows. It costs the bookie a journal write, so it is sent:
 *
 * - at once to a bookie that has reported tailing readers;
 * - to the other bookies when the writer has been idle for `explicitLacDelay`.
 */
export class LacAnnouncer {
  private readonly context: ClientContext;
  private readonly keys: LedgerKeys;
  private readonly ledger: AnnouncedLedger;
  private readonly tailed = new Map<BookieId, Tailed>();
  /** The highest LAC that an entry has carried. */
  private carried = -1;
  private idleTimer: Timer | undefined;
  private isScheduled = false;

  constructor(context: ClientContext, keys: LedgerKeys, ledger: AnnouncedLedger) {
    this.context = context;
    this.keys = keys;
    this.ledger = ledger;
  }

  /** Call when an entry that carries the current LAC has been sent. */
  piggybacked(): void {
    this.carried = this.ledger.lastAddConfirmed;
  }

  /** Call when the LAC has advanced. */
  advanced(): void {
    this.armIdleTimer();
    if (this.tailed.size > 0) this.wakeSoon();
  }

  /** Call when a bookie has stored an entry and reported tailing readers. */
  awaited(bookie: BookieId, entryId: number): void {
    const tailed = this.tailed.get(bookie) ?? { awaited: -1, sent: -1 };
    tailed.awaited = Math.max(tailed.awaited, entryId);
    this.tailed.set(bookie, tailed);
    if (entryId <= this.ledger.lastAddConfirmed) this.wakeSoon();
  }

  stop(): void {
    this.idleTimer?.cancel();
  }

  /** Deferred, because the application often responds to an acknowledgement with the next entry. */
  private wakeSoon(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.context.clock.soon(() => {
      this.isScheduled = false;
      if (this.ledger.isWritable) this.wakeReaders();
    });
  }

  private wakeReaders(): void {
    const { lastAddConfirmed, metadata } = this.ledger;
    // A striped entry does not reach every bookie.
    const known = metadata.writeQuorumSize === metadata.ensembleSize ? this.carried : -1;
    for (const [bookie, tailed] of this.tailed) {
      if (Math.max(known, tailed.sent) >= Math.min(tailed.awaited, lastAddConfirmed)) continue;
      this.send(bookie, lastAddConfirmed);
    }
  }

  private armIdleTimer(): void {
    const { clock, limits } = this.context;
    if (this.idleTimer !== undefined || limits.explicitLacDelay === 0) return;
    const from = this.ledger.lastAddConfirmed;
    this.idleTimer = clock.at(clock.monotonic() + limits.explicitLacDelay, () => {
      this.idleTimer = undefined;
      const { isWritable, lastAddConfirmed, metadata } = this.ledger;
      if (!isWritable || this.carried >= lastAddConfirmed) return;
      if (lastAddConfirmed !== from) return this.armIdleTimer();
      for (const bookie of lastFragment(metadata).bookies)
        if (this.tailed.get(bookie)?.sent !== from) this.send(bookie, from);
    });
  }

  private send(bookie: BookieId, lac: number): void {
    const { ledgerId, digest, masterKey } = this.keys;
    const { bookies, limits } = this.context;
    const tailed = this.tailed.get(bookie);
    if (tailed !== undefined) tailed.sent = lac;
    const body = encodeLac(digest, ledgerId, lac);
    bookies.sendRequest(
      bookie,
      { type: "write-lac", ledgerId, lac, masterKey, body },
      limits.addTimeout,
      ignore,
    );
  }
}

function ignore(): void {}
