import type { Page, TailEvent } from "../../page/console/api.ts";
import { ledgerPage, ledgersPage } from "./ledgers.ts";
import { logPage, logTail } from "./log.ts";
import type { Visit } from "./pages.ts";
import { streamPage, streamsPage, streamTail } from "./streams.ts";
import { consumerPage, consumersPage, queuePage, topicPage, topicsPage } from "./topics.ts";
import { znodesPage } from "./znodes.ts";

export const pages: ReadonlyMap<string, (visit: Visit) => Promise<Page>> = new Map([
  ["log", logPage],
  ["streams", streamsPage],
  ["stream", streamPage],
  ["ledgers", ledgersPage],
  ["ledger", ledgerPage],
  ["znodes", znodesPage],
  ["topics", topicsPage],
  ["topic", topicPage],
  ["queue", queuePage],
  ["consumers", consumersPage],
  ["consumer", consumerPage],
]);

export const tails: ReadonlyMap<string, (visit: Visit) => AsyncIterable<TailEvent>> = new Map([
  ["log", logTail],
  ["stream", streamTail],
]);
