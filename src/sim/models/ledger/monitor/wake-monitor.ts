import type { Task } from "../../../../core/base/task.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { LedgerModel } from "../model/ledger-model.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";
import type { ClientRequestObserver, SentRequest } from "./client-requests.ts";

interface Watched {
  readonly writer: LedgerWriter;
  readonly model: LedgerModel;
  /** By bookie: the last entry that it stored while it had readers, and the last explicit LAC that it was sent. */
  readonly awaited: Map<BookieId, number>;
  readonly sent: Map<BookieId, number>;
}

/** Checks that a client's writers confirm their last entry: at once to bookies with tailing readers, and otherwise when idle. */
export class WakeMonitor implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly watched = new Map<bigint, Watched>();

  constructor(client: SimLedgerClient) {
    this.client = client;
  }

  sending({ bookie, request }: SentRequest): void {
    if (request.type === "write-lac") this.watched.get(request.ledgerId)?.sent.set(bookie, request.lac);
  }

  received({ bookie, request }: SentRequest, response: BookieResponse | undefined): void {
    if (request.type !== "add" || request.flag !== undefined) return;
    if (response?.type !== "add" || response.tailed !== true) return;
    const awaited = this.watched.get(response.ledgerId)?.awaited;
    awaited?.set(bookie, Math.max(awaited.get(bookie) ?? -1, response.entryId));
    this.checkTailed(response.ledgerId);
  }

  watch(writer: LedgerWriter, model: LedgerModel): void {
    this.watched.set(model.ledgerId, { writer, model, awaited: new Map(), sent: new Map() });
  }

  /** Call after the writer has confirmed entries. */
  checkSoon(ledgerId: bigint): void {
    this.checkTailed(ledgerId);
    const watched = this.watched.get(ledgerId);
    if (watched !== undefined && watched.model.appendedCount > 0) this.client.spawn(this.checkIdle(watched));
  }

  private *checkIdle({ writer, model, sent }: Watched): Task<void> {
    const { client } = this;
    const { confirmed, appendedCount } = model;
    if (appendedCount > confirmed + 1) return;
    // The writer's timer may start over once. Separate pauses stay behind it when the process is paused.
    for (let pauses = 0; pauses < 3; pauses++) yield* client.pause(client.workload.limits.explicitLacDelay);
    if (!writer.isWritable || model.appendedCount > appendedCount) return;
    const lac = Math.max(-1, ...sent.values());
    if (lac < confirmed)
      client.fail(
        "reader-is-woken",
        model,
        `its writer is idle: expected an explicit LAC of ${confirmed}, but the last one was ${lac}`,
      );
  }

  private checkTailed(ledgerId: bigint): void {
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
