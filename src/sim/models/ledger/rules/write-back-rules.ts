import { type LedgerMetadata, lastFragment } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { decodeLedgerMetadata } from "../../../../core/ledger/metadata/metadata-codec.ts";
import { lastEntry } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { listOrNone } from "../../../engine/precondition.ts";
import { headerOf } from "../model/bookie-state.ts";
import { bookiesOf } from "../model/ledger-registry.ts";
import type { ClientRequestObserver, SentRequest } from "../monitor/client-requests.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";
import { observeSets } from "./metadata-rules.ts";

/**
 * What a recovery must have established before it closes a ledger. Each entry that it does not know to be confirmed
 * was written back to an ack quorum of the bookies that the closed metadata names for it. The responses to all
 * recoveries of one client count together, because their requests look the same.
 */
export class WriteBackRules implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  /** By ledger: the highest last add confirmed in a last entry that a bookie has returned. */
  private readonly confirmed = new Map<bigint, number>();
  /** As `ledgerId entryId bookie`. */
  private readonly written = new Set<string>();

  constructor(client: SimLedgerClient) {
    this.client = client;
    const { metadata, workload } = client;
    observeSets(metadata, (path, data, version) => {
      const ledgerId = workload.cluster.ledgerAt(path);
      const before = workload.registry.of(ledgerId);
      if (before?.state === "IN_RECOVERY" && workload.cluster.ensemble.view(path)?.znode.version === version)
        this.check(ledgerId, before, decodeLedgerMetadata(data));
    });
  }

  receiving({ bookie, request }: SentRequest, response: BookieResponse | undefined): void {
    if (request.type === "add" && request.flag === "RECOVERY_ADD" && response?.status === "EOK")
      this.written.add(`${request.ledgerId} ${request.entryId} ${bookie}`);
    if (request.type !== "read" || request.entryId !== lastEntry) return;
    if (response?.type !== "read" || response.status !== "EOK" || response.body === undefined) return;
    const { ledgerId } = request;
    this.confirmed.set(ledgerId, Math.max(this.confirmed.get(ledgerId) ?? -1, headerOf(response.body).lac));
  }

  private check(ledgerId: bigint, before: LedgerMetadata, after: LedgerMetadata): void {
    if (after.state !== "CLOSED") return;
    const first = Math.max((this.confirmed.get(ledgerId) ?? -1) + 1, lastFragment(before).firstEntryId);
    for (let entryId = first; entryId <= after.lastEntryId; entryId++) {
      const writeSet = bookiesOf(after, entryId);
      const storing = writeSet.filter((bookie) => this.written.has(`${ledgerId} ${entryId} ${bookie}`));
      if (storing.length < after.ackQuorumSize)
        this.client.fail(
          "stored-on-ack-quorum",
          { ledgerId },
          `a recovery closes the ledger: expected ${after.ackQuorumSize} of ${listOrNone(writeSet)} to have acknowledged the write-back of entry ${entryId}, but only these have: ${listOrNone(storing)}`,
        );
    }
  }
}
