import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { type ObservedCall, observe } from "../../../engine/hook.ts";
import type { LedgerModel } from "../model/ledger-model.ts";
import { bookiesOf } from "../model/ledger-registry.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";
import type { ClientRequestObserver, SentRequest } from "./client-requests.ts";

interface Watched {
  readonly writer: LedgerWriter;
  readonly model: LedgerModel;
  /** As `entryId bookie`. */
  readonly stored: Set<string>;
  /** The writer may have discarded their responses. */
  readonly failed: Set<BookieId>;
}

/** Checks that a writer resumes its acknowledgements after an ensemble change, without waiting for a further response. */
export class AcknowledgementMonitor implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly watched = new Map<bigint, Watched>();

  constructor(client: SimLedgerClient) {
    this.client = client;
    const follow = <A extends unknown[]>(
      call: ObservedCall<void>,
      path: string,
      done: (...args: A) => void,
    ): void => {
      const watched = this.watched.get(client.workload.cluster.ledgerAt(path));
      if (watched === undefined) return;
      let before = watched.writer.metadata;
      call.before(done, () => {
        before = watched.writer.metadata;
      });
      call.after(done, () => watched.writer.metadata !== before && this.check(watched));
    };
    observe(client.metadata, "set", (call, path, _data, _version, done) => follow(call, path, done));
    observe(client.metadata, "multi", (call, [first], done) => follow(call, first?.path ?? "", done));
    // A writer also drops a bookie that is far behind, although none of its responses was an error.
    observe(client.ledgers.bookies, "withdrawAdds", (_call, bookie, ledgerId) =>
      this.watched.get(ledgerId)?.failed.add(bookie),
    );
  }

  receiving({ bookie, request }: SentRequest, response: BookieResponse | undefined): void {
    if (request.type !== "add" || request.flag !== undefined) return;
    const watched = this.watched.get(request.ledgerId);
    if (response?.status === "EOK") watched?.stored.add(`${request.entryId} ${bookie}`);
    else watched?.failed.add(bookie);
  }

  watch(writer: LedgerWriter, model: LedgerModel): void {
    this.watched.set(model.ledgerId, { writer, model, stored: new Set(), failed: new Set() });
  }

  private check({ writer, model, stored, failed }: Watched): void {
    const entryId = model.acknowledged + 1;
    const storing = bookiesOf(writer.metadata, entryId).filter(
      (bookie) => stored.has(`${entryId} ${bookie}`) && !failed.has(bookie),
    );
    if (writer.isWritable && storing.length >= writer.metadata.ackQuorumSize)
      this.client.fail(
        "ledger-progress",
        model,
        `its ensemble change has ended: expected the acknowledgement of entry ${entryId}, which is stored on ${storing.join(", ")}, but it still waits`,
      );
  }
}
