import type { Task } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { ClientContext } from "../client/context.ts";
import { LedgerFault } from "../fault.ts";
import { type LedgerMetadata, lastFragment } from "../metadata/ledger-metadata.ts";
import { isResponsive } from "./copies.ts";

/** The reason to wait during the grace period, after which the ledger is fenced. */
export const waitingForWriter = "waiting for its writer to replace the lost bookie";

interface Observation {
  /** The current ensemble and the last add confirmed. It changes when the writer makes progress. */
  readonly progress: string;
  readonly since: Micros;
}

/**
 * Decides when repair may fence an open ledger whose current ensemble contains a lost bookie. Fencing stops the writer, so it requires
 * that the copies can be made afterwards, that the writer can create its next ledger, and that the writer is not going to replace the
 * bookie itself.
 */
export class OpenLedgers {
  private readonly context: ClientContext;
  private readonly grace: Micros;
  private readonly observed = new Map<bigint, Observation>();

  /** @param grace how long a writer must be idle while a spare bookie is available. */
  constructor(context: ClientContext, grace: Micros) {
    this.context = context;
    this.grace = grace;
  }

  /** @returns why the ledger must stay open; undefined when it may be fenced. */
  *reasonToWait(
    ledgerId: bigint,
    metadata: LedgerMetadata,
    lastAddConfirmed: number,
  ): Task<string | undefined> {
    const before = this.observed.get(ledgerId);
    this.observed.delete(ledgerId);
    if (!(yield* this.hasSpare(metadata)))
      return "no spare bookie is available, so the ledger stays open; restart the lost bookie or add one";
    const { firstEntryId, bookies } = lastFragment(metadata);
    const progress = [lastAddConfirmed, firstEntryId, ...bookies].join(" ");
    const now = this.context.clock.monotonic();
    const since = before?.progress === progress ? before.since : now;
    this.observed.set(ledgerId, { progress, since });
    return now - since < this.grace ? waitingForWriter : undefined;
  }

  /**
   * Whether a full ensemble of writable bookies responds. The lost bookie is not registered, so one of them
   * is a spare.
   */
  private *hasSpare({ ensembleSize }: LedgerMetadata): Task<boolean> {
    const tried = new Set<string>();
    for (let responding = 0; responding < ensembleSize;) {
      let candidates: readonly string[];
      try {
        candidates = yield* this.context.bookies.pick(ensembleSize - responding, tried, []);
      } catch (error) {
        if (error instanceof LedgerFault && error.code === "not-enough-bookies") return false;
        throw error;
      }
      for (const bookie of candidates) {
        tried.add(bookie);
        if (yield* isResponsive(this.context, bookie)) responding += 1;
      }
    }
    return true;
  }

  /** Forgets every ledger that is no longer waiting for repair. */
  retain(underReplicated: ReadonlyMap<bigint, unknown>): void {
    for (const ledgerId of this.observed.keys())
      if (!underReplicated.has(ledgerId)) this.observed.delete(ledgerId);
  }
}
