import type { LedgerWriter } from "../../../core/ledger/client/ledger-writer.ts";
import type { BookieId } from "../../../core/ledger/metadata/ledger-metadata.ts";
import type { LedgerModel } from "../model/ledger-model.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

interface Watched {
  readonly writer: LedgerWriter;
  readonly model: LedgerModel;
  /** By bookie: the last entry that it stored while it had readers, and the last explicit LAC that it was sent. */
  readonly awaited: Map<BookieId, number>;
  readonly sent: Map<BookieId, number>;
}

/** Checks that a client's writers confirm their last entry to bookies with tailing readers, without waiting for a timer. */
export class WakeMonitor {
  private readonly client: SimLedgerClient;
  private readonly watched = new Map<bigint, Watched>();

  constructor(client: SimLedgerClient) {
    this.client = client;
    const { bookies } = client.ledgers;
    const sendRequest = bookies.sendRequest.bind(bookies);
    bookies.sendRequest = (bookie, request, timeout, onResponse) => {
      if (request.type === "write-lac") this.watched.get(request.ledgerId)?.sent.set(bookie, request.lac);
      const observe: typeof onResponse = (response) => {
        onResponse(response);
        if (response?.type !== "add" || response.tailed !== true) return;
        const awaited = this.watched.get(response.ledgerId)?.awaited;
        awaited?.set(bookie, Math.max(awaited.get(bookie) ?? -1, response.entryId));
        this.checkSoon(response.ledgerId);
      };
      sendRequest(
        bookie,
        request,
        timeout,
        request.type === "add" && request.flag === undefined ? observe : onResponse,
      );
    };
  }

  watch(writer: LedgerWriter, model: LedgerModel): void {
    this.watched.set(model.ledgerId, { writer, model, awaited: new Map(), sent: new Map() });
  }

  /** Call after the writer has confirmed entries. */
  checkSoon(ledgerId: bigint): void {
    const watched = this.watched.get(ledgerId);
    if (watched === undefined) return;
    const { writer, model, awaited, sent } = watched;
    const { confirmed, appendedCount } = model;
    const due = [...awaited].filter(([, entryId]) => entryId === confirmed);
    // A later entry may have carried the LAC.
    if (due.length === 0 || appendedCount > confirmed + 1) return;
    this.client.ports.clock.soon(() => {
      if (!writer.isWritable || model.appendedCount > appendedCount) return;
      for (const [bookie] of due)
        if ((sent.get(bookie) ?? -1) < confirmed)
          this.client.fail(
            "reader-is-woken",
            model,
            `entry ${confirmed} is confirmed, but bookie ${bookie}, which has readers, was not told`,
          );
    });
  }
}
