import type { Task } from "../../../../core/base/task.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import { digestOf } from "../../../../core/ledger/protocol/digest.ts";
import { decodeEntry, decodeLac, type Entry } from "../../../../core/ledger/protocol/entry.ts";
import { lastEntry } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { observe } from "../../../engine/hook.ts";
import type { LedgerModel } from "../model/ledger-model.ts";
import type { ClientRequestObserver, SentRequest } from "../monitor/client-requests.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";

/** A query for the end of a ledger that is in flight. */
interface Query {
  readonly model: LedgerModel;
  readonly requests: Set<SentRequest>;
  /** The highest values in the intact responses to those requests. */
  lac: number;
  lastEntryId: number;
}

/**
 * A reader that asks for the end of an open ledger must report the highest values among the responses, whatever
 * their order. Any one of them may be the only response from the ack quorum of the last acknowledged entry. It syncs
 * the metadata first, because a stale copy may name an ensemble that the writer has left.
 */
export class EndQueryRules implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly queries = new Set<Query>();
  private syncs = 0;

  constructor(client: SimLedgerClient) {
    this.client = client;
    observe(client.metadata, "sync", () => {
      this.syncs += 1;
    });
  }

  /** Runs a query for the last add confirmed, and checks its result. */
  *lastAddConfirmed(model: LedgerModel, reader: LedgerReader, task: Task<number>): Task<number> {
    const [lac, query] = yield* this.observe(model, reader, task);
    if (query !== undefined) this.check(model, "last add confirmed", query.lac, lac);
    return lac;
  }

  /** Runs the query for the last stored entry, and checks its result. */
  *lastUnconfirmed(model: LedgerModel, reader: LedgerReader): Task<Entry | undefined> {
    const [last, query] = yield* this.observe(model, reader, reader.readLastUnconfirmed());
    if (query !== undefined)
      this.check(model, "last entry", query.lastEntryId, last?.entryId ?? reader.lastAddConfirmed);
    return last;
  }

  /** @returns the task's result, and the query if the responses bind the reader. */
  private *observe<T>(model: LedgerModel, reader: LedgerReader, task: Task<T>): Task<[T, Query | undefined]> {
    const query: Query = { model, requests: new Set(), lac: -1, lastEntryId: -1 };
    const [syncsBefore, wasClosed] = [this.syncs, reader.isClosed];
    this.queries.add(query);
    try {
      const result = yield* task;
      if (!wasClosed && !reader.isClosed && this.syncs === syncsBefore)
        this.client.fail(
          "reader-finds-the-end",
          model,
          "a reader reports the end of the open ledger: expected a sync of the metadata after the call began, but it has sent none",
        );
      // A query asks each bookie once. Further requests are those of a concurrent query, and look the same.
      const isAlone = query.requests.size === reader.metadata.ensembleSize;
      return [result, isAlone && !reader.isClosed ? query : undefined];
    } finally {
      this.queries.delete(query);
    }
  }

  sending(sent: SentRequest): void {
    if (sent.request.type !== "read-lac") return;
    for (const { model, requests } of this.queries)
      if (model.ledgerId === sent.request.ledgerId) requests.add(sent);
  }

  receiving(sent: SentRequest, response: BookieResponse | undefined): void {
    if (response?.type !== "read-lac" || response.status !== "EOK") return;
    for (const query of this.queries) {
      const reported = query.requests.has(sent) ? endIn(query.model, response) : undefined;
      if (reported === undefined) continue;
      query.lac = Math.max(query.lac, reported.lac);
      query.lastEntryId = Math.max(query.lastEntryId, reported.lastEntryId);
    }
  }

  private check(model: LedgerModel, what: string, expected: number, actual: number): void {
    if (actual < expected)
      this.client.fail(
        "reader-finds-the-end",
        model,
        `a reader asks for the ${what}: expected at least ${expected}, which a bookie has returned to it, but it reports ${actual}`,
      );
  }
}

/** @returns undefined if the response is corrupt, so that the reader ignores it. */
function endIn(
  { ledgerId, options }: LedgerModel,
  { lacBody, lastEntryBody }: BookieResponse & { type: "read-lac" },
): Pick<Query, "lac" | "lastEntryId"> | undefined {
  const digest = digestOf(options.digestType, options.password);
  try {
    const explicit = lacBody === undefined ? -1 : decodeLac(digest, lacBody, ledgerId);
    const last = lastEntryBody && decodeEntry(digest, lastEntryBody, { ledgerId, entryId: lastEntry });
    return { lac: Math.max(explicit, last?.lastAddConfirmed ?? -1), lastEntryId: last?.entryId ?? -1 };
  } catch {
    return undefined;
  }
}
