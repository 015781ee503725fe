import type { Notice, Page, TailEvent } from "../../page/api.ts";
import { consumerPage, consumersPage } from "./consumers.ts";
import { ledgerPage, ledgersPage } from "./ledgers.ts";
import { entryPage, logOutages, logPage, logTail } from "./log.ts";
import { messagePage } from "./message-page.ts";
import { brokerOutages } from "./outages.ts";
import type { Visit } from "./pages.ts";
import { recordPage, streamOutages, streamPage, streamsPage, streamTail } from "./streams.ts";
import { topicTail } from "./topic-tail.ts";
import { queuePage, topicPage, topicsPage } from "./topics.ts";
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
  ["topic", topicTail],
]);

const outages: readonly (readonly [views: readonly string[], of: (visit: Visit) => readonly Notice[]])[] = [
  [["log"], logOutages],
  [["streams", "stream"], streamOutages],
  [["topics", "topic", "queue", "consumers", "consumer"], ({ snapshot }) => brokerOutages(snapshot)],
];

/** What keeps new records from a view, or makes it incomplete. @throws CommandFault no-such-service */
export const outagesOf = (visit: Visit): readonly Notice[] =>
  outages.find(([views]) => views.includes(visit.view))?.[1](visit) ?? [];
