import type { Micros } from "../../../core/base/units.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

/** A recovery's reads of one entry. */
interface EntryReads {
  readonly ledgerId: bigint;
  readonly entryId: number;
  readonly firstSentAt: Micros;
  /** A bookie has done anything but refuse it as busy, so the client may have its result. */
  mayBeDecided: boolean;
}

/** Checks that a recovery repeats a read that has had no result because a bookie was busy. */
export class BusyMonitor {
  private readonly client: SimLedgerClient;
  /** By the client's clock: when a refused read should have been repeated. */
  private readonly due = new Map<EntryReads, Micros>();

  constructor(client: SimLedgerClient) {
    this.client = client;
    const { bookies } = client.ledgers;
    const { clock } = client.ports;
    const all = new Map<string, EntryReads>();
    const sendRequest = bookies.sendRequest.bind(bookies);
    bookies.sendRequest = (bookie, request, timeout, onResponse) => {
      if (request.type !== "read" || request.flag !== "FENCE_LEDGER" || request.entryId < 0)
        return sendRequest(bookie, request, timeout, onResponse);
      const { ledgerId, entryId } = request;
      const key = `${ledgerId} ${entryId}`;
      const reads = all.get(key) ?? {
        ledgerId,
        entryId,
        firstSentAt: clock.monotonic(),
        mayBeDecided: false,
      };
      all.set(key, reads);
      this.due.delete(reads);
      sendRequest(bookie, request, timeout, (response) => {
        const now = clock.monotonic();
        reads.mayBeDecided ||=
          response?.status !== "ETOOMANYREQUESTS" || now - reads.firstSentAt >= timeout / 2;
        if (!reads.mayBeDecided) this.due.set(reads, now + timeout / 2);
        onResponse(response);
      });
    };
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
