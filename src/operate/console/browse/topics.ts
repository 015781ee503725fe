import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import { retained, sumOf } from "../../../prod/servers/broker/admin-responses.ts";
import type { Field, Link, Page, Table } from "../../page/api.ts";
import { Brokers } from "./brokers.ts";
import { latestCell, named, rateCell, sizeCell, timeCell } from "./cells.ts";
import { groupsTable } from "./consumers.ts";
import { scheduledCell } from "./group-figures.ts";
import { columnsOf } from "./message-columns.ts";
import { mergedQueuesMax, messagesTable, type Queues, queueCell, queueIn, topicCell } from "./messages.ts";
import {
  changed,
  emptyText,
  filterField,
  linkTo,
  namesShown,
  pageOf,
  rowOr,
  tabsOf,
  type Visit,
} from "./pages.ts";
import { isForward, searchField, startField } from "./records.ts";

/** The names that brokers and RocketMQ's tools create for themselves. */
const internalTopic =
  /^(%RETRY%|%DLQ%|RMQ_SYS_|rmq_sys_)|_REPLY_TOPIC$|^(TBW102|SCHEDULE_TOPIC_XXXX|TRANS_CHECK_MAX_TIME_TOPIC|SELF_TEST_TOPIC|OFFSET_MOVED_EVENT|BenchmarkTest)$/;
const figureNames = ["Queues", "Messages", "Scheduled", "Size", "Rate", "Consumer groups", "Last message"];
const messageTabs = { tail: "Live tail", messages: "Messages" };

/** `cells` has one cell for each of `figureNames`. */
async function describeTopic(brokers: Brokers, topic: string) {
  const [{ queues, perSecond }, groups, counts] = await Promise.all([
    brokers.topic(topic),
    brokers.consumerGroupsOf(topic),
    brokers.counts({ topic }),
  ]);
  const messages = sumOf(queues.map(retained));
  // The estimate may need a message, and a topic may be write-only.
  const size = brokers.meanBytes(queues).then((mean) => [sizeCell(messages * mean, true)]);
  const cells = [
    brokers.sumCell(queues.length),
    brokers.sumCell(messages),
    ...(await rowOr(scheduledCell(brokers, counts), size)),
    rateCell(perSecond),
    groups.length,
    latestCell(queues.map((queue) => queue.lastUpdateTimestamp)),
  ];
  return { queues, groups, cells };
}

export async function topicsPage(visit: Visit): Promise<Page> {
  const brokers = new Brokers(visit);
  const { names, tabs } = namesShown(visit, await brokers.topics(), internalTopic);
  const { items, paging } = pageOf(visit, names);
  const describe = async (topic: string) => (await describeTopic(brokers, topic)).cells;
  const rows = await Promise.all(items.map((topic) => rowOr(topicCell(visit, topic), describe(topic))));
  const table = {
    title: "Topics",
    head: ["Topic", ...figureNames],
    rows,
    empty: emptyText(visit, "There are no topics."),
    paging,
  };
  return { trail: [named("Topics")], tabs, fields: [filterField(visit, "Filter by name")], tables: [table] };
}

/** A link with a position or a search opens the listing. */
function shownBy(visit: Link): string {
  const { query } = visit;
  return query["show"] ?? (isForward(visit) || "until" in query || "search" in query ? "messages" : "tail");
}

/** The live tail or the listing of a topic or a queue. */
async function messagesPart(
  visit: Visit,
  brokers: Brokers,
  queues: Queues,
): Promise<Pick<Page, "fields" | "tail" | "tables">> {
  const { topic = "", broker, queue } = visit.query;
  const without = (empty: string) => ({ tables: [{ title: "Messages", head: [], rows: [], empty }] });
  if (queues.length > mergedQueuesMax)
    return without(`The topic has over ${mergedQueuesMax} queues. Choose one under Queues.`);
  const listing = { ...visit, ...changed(visit, { show: "messages" }) };
  const fields: readonly Field[] = [
    searchField(listing, "Search the messages"),
    ...(broker === undefined ? [] : [startField(listing, "from", "From offset")]),
    startField(listing, "time", "From time"),
  ];
  if (shownBy(visit) === "tail") {
    const link = linkTo(visit, "tail/topic", { topic, broker, queue });
    return { fields, tail: { head: columnsOf(topic).head, link }, tables: [] };
  }
  try {
    return { fields, tables: [await messagesTable(listing, brokers, queues)] };
  } catch (error) {
    if (error instanceof CommandFault && error.code === "not-authorised") return without(error.message);
    throw error;
  }
}

export async function topicPage(visit: Visit): Promise<Page> {
  const { topic = "" } = visit.query;
  const shown = shownBy(visit);
  const brokers = new Brokers(visit);
  const { queues, groups, cells } = await describeTopic(brokers, topic);
  if (queues.length === 0) throw brokers.absence("topic", `topic ${topic}`);
  const titles = { ...messageTabs, queues: "Queues", groups: "Consumer groups" };
  const page = {
    trail: [named("Topics", linkTo(visit, "topics")), named(topic)],
    facts: figureNames.map((name, at) => [name, cells[at] ?? ""] as const),
    tabs: tabsOf(linkTo(visit, "topic", { topic }), shown, titles),
  };
  if (shown === "groups") return { ...page, tables: [await groupsTable(visit, brokers, groups, topic)] };
  if (shown === "queues") return { ...page, tables: [queuesTable(visit, queues)] };
  return { ...page, ...(await messagesPart(visit, brokers, queues)) };
}

export async function queuePage(visit: Visit): Promise<Page> {
  const { topic = "", broker } = visit.query;
  const brokers = new Brokers(visit);
  const queue = await queueIn(visit, brokers);
  return {
    trail: [
      named("Topics", linkTo(visit, "topics")),
      topicCell(visit, topic),
      named(queueCell(visit, queue).text),
    ],
    facts: [
      ["Messages", retained(queue)],
      ["First offset", queue.minOffset],
      ["Next offset", queue.maxOffset],
    ],
    tabs: tabsOf(
      linkTo(visit, "queue", { topic, broker, queue: queue.queueId }),
      shownBy(visit),
      messageTabs,
    ),
    ...(await messagesPart(visit, brokers, [queue])),
  };
}

function queuesTable(visit: Visit, queues: Queues): Table {
  const { items, paging } = pageOf(visit, queues);
  const rows = items.map((queue) => [
    queueCell(visit, queue),
    ...[retained(queue), queue.minOffset, queue.maxOffset],
    timeCell(queue.lastUpdateTimestamp),
  ]);
  const head = ["Queue", "Messages", "First offset", "Next offset", "Last message"];
  return { title: "Queues", head, rows, empty: "", paging };
}
