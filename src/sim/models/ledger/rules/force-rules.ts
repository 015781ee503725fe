import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { decodeAvailability } from "../../../../core/ledger/protocol/availability.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { listOrNone } from "../../../engine/precondition.ts";
import type { ClientRequestObserver, SentRequest } from "../monitor/client-requests.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

interface DeferredWriter {
  readonly lastAddConfirmed: number;
  readonly metadata: { readonly ackQuorumSize: number };
}

interface Watched {
  readonly writer: DeferredWriter;
  /** By bookie and entry: the connection on which the add was acknowledged. */
  readonly unsynced: Map<BookieId, Map<number, number | undefined>>;
  /** By entry: the bookies that have proved to the writer that it is durable. */
  readonly synced: Map<number, Set<BookieId>>;
  /** By entry: the bookies that listed it once a recovery had begun, which may have written it back. */
  readonly listedInRecovery: Map<number, Set<BookieId>>;
  checked: number;
}

/**
 * What a writer with deferred sync must have established before a force or a close confirms an entry. Each bookie of
 * an ack quorum has either answered a force on the connection that acknowledged the entry, or listed the entry.
 * A force on another connection proves nothing, because the bookie may have restarted in between. Once a
 * recovery has begun, a list counts only if the ledger is then closed with the entry.
 */
export class ForceRules implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly watched = new Map<bigint, Watched>();

  constructor(client: SimLedgerClient) {
    this.client = client;
  }

  watch(ledgerId: bigint, writer: DeferredWriter): void {
    this.watched.set(ledgerId, {
      writer,
      unsynced: new Map(),
      synced: new Map(),
      listedInRecovery: new Map(),
      checked: -1,
    });
  }

  receiving({ bookie, request }: SentRequest, response: BookieResponse | undefined): void {
    if (!("ledgerId" in request)) return;
    const watched = this.watched.get(request.ledgerId);
    if (watched === undefined || response === undefined) return;
    const connection = this.client.ledgers.bookies.connectionTo(bookie);
    const unsynced = watched.unsynced.getOrInsertComputed(
      bookie,
      () => new Map<number, number | undefined>(),
    );
    const markSynced = (isSynced: (entryId: number) => boolean, proofs = watched.synced): void => {
      for (const entryId of [...unsynced.keys()].filter(isSynced)) {
        unsynced.delete(entryId);
        proofs.set(entryId, (proofs.get(entryId) ?? new Set<BookieId>()).add(bookie));
      }
    };
    if (request.type === "add" && request.flag === undefined && response.status === "EOK")
      unsynced.set(request.entryId, connection);
    else if (request.type === "force" && response.status === "EOK")
      markSynced((entryId) => unsynced.get(entryId) === connection);
    else if (response.type === "list-entries" && response.availability !== undefined) {
      const isOpen = this.client.workload.registry.of(request.ledgerId)?.state === "OPEN";
      markSynced(
        decodeAvailability(response.availability),
        isOpen ? watched.synced : watched.listedInRecovery,
      );
    }
  }

  received({ request }: SentRequest): void {
    if ("ledgerId" in request) this.check(request.ledgerId);
  }

  /** Also call it when a force completes, because its last step may be a read of the metadata. */
  check(ledgerId: bigint): void {
    const watched = this.watched.get(ledgerId);
    if (watched === undefined) return;
    const stored = this.client.workload.registry.of(ledgerId);
    const { lastAddConfirmed, metadata } = watched.writer;
    while (watched.checked < lastAddConfirmed) {
      const entryId = ++watched.checked;
      // A ledger that has been deleted since no longer shows where it ended.
      const isKept = stored === undefined || (stored.state === "CLOSED" && stored.lastEntryId >= entryId);
      const listing = isKept ? watched.listedInRecovery.get(entryId) : undefined;
      const proving = [...new Set([...(watched.synced.get(entryId) ?? []), ...(listing ?? [])])];
      if (proving.length < metadata.ackQuorumSize)
        this.client.fail(
          "stored-on-ack-quorum",
          { ledgerId },
          `a force confirms entry ${entryId}: expected ${metadata.ackQuorumSize} bookies that have listed it before any recovery, or synced it on the connection that acknowledged it, but only these have: ${listOrNone(proving)}`,
        );
    }
  }
}
