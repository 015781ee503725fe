import type { Page, TailEvent } from "../../page/api.ts";
import { ledgerPage, ledgersPage } from "./ledgers.ts";
import { entryPage, logPage, logTail } from "./log.ts";
import { messagePage, queuePage } from "./messages.ts";
import type { Visit } from "./pages.ts";
import { recordPage, streamPage, streamsPage, streamTail } from "./streams.ts";
import { consumerPage, consumersPage, topicPage, topicsPage } from "./topics.ts";
import { znodesPage } from "./znodes.ts";

export const pages: ReadonlyMap<string, (visit: Visit) => Promise<Page>> = new Map([
  ["log", logPage],
  ["entry", entryPage],
  ["streams", streamsPage],
  ["stream", streamPage],
  ["record", recordPage],
  ["ledgers", ledgersPage],
  ["ledger", ledgerPage],
  ["znodes", znodesPage],
  ["topics", topicsPage],
  ["topic", topicPage],
  ["queue", queuePage],
  ["message", messagePage],
  ["consumers", consumersPage],
  ["consumer", consumerPage],
]);

export const tails: ReadonlyMap<string, (visit: Visit) => AsyncIterable<TailEvent>> = new Map([
  ["log", logTail],
  ["stream", streamTail],
]);
