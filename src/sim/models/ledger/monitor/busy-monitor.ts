import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { observe } from "../../../engine/hook.ts";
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

/**
 * Checks that a recovery repeats a read that has had no result because a bookie was busy, and that a writer gives a
 * busy bookie time before it replaces it.
 */
export class BusyMonitor implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly all = new Map<string, EntryReads>();
  /** By the client's clock: when a refused read should have been repeated. */
  private readonly due = new Map<EntryReads, Micros>();
  /** When each entry was first sent to each bookie, by `addKey`. */
  private readonly addedAt = new Map<string, Micros>();
  /** The add whose refusal the client is handling. */
  private refused: SentRequest | undefined;

  constructor(client: SimLedgerClient) {
    this.client = client;
    observe(client.ledgers.bookies, "suspect", (_call, bookie) => {
      if (this.refused?.bookie === bookie) this.checkDrop(this.refused);
    });
  }

  private checkDrop(sent: SentRequest): void {
    const { bookie, request, timeout } = sent;
    const key = addKey(sent);
    const addedAt = key === undefined ? undefined : this.addedAt.get(key);
    if (request.type !== "add" || addedAt === undefined) return;
    const waited = this.client.ports.clock.monotonic() - addedAt;
    if (waited >= timeout / 2) return;
    this.client.fail(
      "ledger-progress",
      request,
      `${bookie} is busy: expected retries of entry ${request.entryId} for ${timeout / millisecond} ms, but it is dropped after ${Math.round(waited / millisecond)} ms`,
    );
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
    const key = addKey(sent);
    if (key !== undefined && !this.addedAt.has(key))
      this.addedAt.set(key, this.client.ports.clock.monotonic());
    const reads = this.readsOf(sent);
    if (reads !== undefined) this.due.delete(reads);
  }

  receiving(sent: SentRequest, response: BookieResponse | undefined): void {
    if (response?.status === "ETOOMANYREQUESTS") this.refused = sent;
    const reads = this.readsOf(sent);
    if (reads === undefined) return;
    const now = this.client.ports.clock.monotonic();
    reads.mayBeDecided ||=
      response?.status !== "ETOOMANYREQUESTS" || now - reads.firstSentAt >= sent.timeout / 2;
    if (!reads.mayBeDecided) this.due.set(reads, now + sent.timeout / 2);
  }

  received(): void {
    this.refused = undefined;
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

function addKey({ bookie, request }: SentRequest): string | undefined {
  return request.type === "add" ? `${request.ledgerId} ${request.entryId} ${bookie}` : undefined;
}
