import type { Micros } from "../../../core/base/units.ts";
import type { BookieResponse } from "../../../core/ledger/protocol/response.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";
import type { ClientRequestObserver, SentRequest } from "./client-requests.ts";

/** A recovery's reads of one entry. */
interface EntryReads {
  readonly ledgerId: bigint;
  readonly entryId: number;
  readonly firstSentAt: Micros;
  /** A bookie has done anything but refuse it as busy, so the client may have its result. */
  mayBeDecided: boolean;
}

/** Checks that a recovery repeats a read that has had no result because a bookie was busy. */
export class BusyMonitor implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly all = new Map<string, EntryReads>();
  /** By the client's clock: when a refused read should have been repeated. */
  private readonly due = new Map<EntryReads, Micros>();

  constructor(client: SimLedgerClient) {
    this.client = client;
  }

  private readsOf({ request }: SentRequest): EntryReads | undefined {
    if (request.type !== "read" || request.flag !== "FENCE_LEDGER" || request.entryId < 0) return undefined;
    const { ledgerId, entryId } = request;
    const key = `${ledgerId} ${entryId}`;
    const firstSentAt = this.client.ports.clock.monotonic();
    if (!this.all.has(key)) this.all.set(key, { ledgerId, entryId, firstSentAt, mayBeDecided: false });
    return this.all.get(key);
  }

  sending(sent: SentRequest): void {
    const reads = this.readsOf(sent);
    if (reads !== undefined) this.due.delete(reads);
  }

  receiving(sent: SentRequest, response: BookieResponse | undefined): void {
    const reads = this.readsOf(sent);
    if (reads === undefined) return;
    const now = this.client.ports.clock.monotonic();
    reads.mayBeDecided ||=
      response?.status !== "ETOOMANYREQUESTS" || now - reads.firstSentAt >= sent.timeout / 2;
    if (!reads.mayBeDecided) this.due.set(reads, now + sent.timeout / 2);
  }

  /** @param deadline that of the timer which calls it. The client's earlier timers have fired, even after a pause. */
  check(deadline: Micros): void {
    for (const [reads, dueAt] of this.due)
      if (dueAt < deadline)
        this.client.fail(
          "ledger-progress",
          reads,
          `a busy bookie has refused a recovery's read of entry ${reads.entryId}: expected a retry, but there is none`,
        );
  }
}
