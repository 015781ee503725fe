import type { GroupCount } from "../../../core/broker/consume/group-counts.ts";
import { deadLetterTopicOf } from "../../../core/broker/protocol/codes.ts";
import { CommandFault } from "../../../prod/platform/process/command-fault.ts";
import { type Queue, retained, sumOf, type TopicRow } from "../../../prod/servers/broker/admin-responses.ts";
import type { Cell, Page, Table } from "../../page/api.ts";
import { Brokers, lagOf, type Progress } from "./brokers.ts";
import { count, muted, named, rateCell, sizeCell, timeCell } from "./cells.ts";
import { mergedQueuesMax, messagesTable, queueCell } from "./messages.ts";
import { changed, emptyText, filtered, filterField, linkTo, pageOf, rowOr, type Visit } from "./pages.ts";
import { searchField, startField } from "./records.ts";

/** The names that brokers and RocketMQ's tools create for themselves. */
const internalTopic =
  /^(%RETRY%|%DLQ%|RMQ_SYS_|rmq_sys_)|_REPLY_TOPIC$|^(TBW102|SCHEDULE_TOPIC_XXXX|TRANS_CHECK_MAX_TIME_TOPIC|SELF_TEST_TOPIC|OFFSET_MOVED_EVENT|BenchmarkTest)$/;
const internalGroup = /^CID_(RMQ_SYS_|ONS)|^(TOOLS_CONSUMER|FILTERSRV_CONSUMER|SELF_TEST_C_GROUP)$/;
const figureNames = ["Queues", "Messages", "Size", "Rate", "Consumer groups", "Last message"];
const countNames = ["Waiting", "In flight", "Retrying", "Dead"];

const latest = (times: readonly number[]): Cell => timeCell(times.reduce((a, b) => Math.max(a, b), 0));
const topicCell = (visit: Visit, topic: string): Cell => named(topic, linkTo(visit, "topic", { topic }));

/** The names of the visit's tab. Internal ones have their own. */
function namesShown(visit: Visit, all: readonly string[], internal: RegExp) {
  const isInternal = visit.query["show"] === "internal";
  const of = (wanted: boolean) => filtered(visit, all).filter((name) => internal.test(name) === wanted);
  const tab = (text: string, wanted: boolean) => {
    const link = changed(visit, { offset: undefined, show: wanted ? "internal" : undefined });
    return named(`${text} (${count(of(wanted).length)})`, wanted === isInternal ? undefined : link);
  };
  return { names: of(isInternal), tabs: [tab("Application", false), tab("Internal", true)] };
}

/** `cells` has one cell for each of `figureNames`. */
async function describeTopic(brokers: Brokers, topic: string) {
  const [{ queues, perSecond }, groups] = await Promise.all([
    brokers.topic(topic),
    brokers.consumerGroupsOf(topic),
  ]);
  const messages = sumOf(queues.map(retained));
  // The estimate may need a message, and a topic may be write-only.
  const size = brokers.meanBytes(queues).then((mean) => [sizeCell(messages * mean, true)]);
  const last = latest(queues.map((queue) => queue.lastUpdateTimestamp));
  return {
    queues,
    groups,
    cells: [queues.length, ...(await rowOr(messages, size)), rateCell(perSecond), groups.length, last],
  };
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

export async function topicPage(visit: Visit): Promise<Page> {
  const { topic = "", show: shown = "messages" } = visit.query;
  const brokers = new Brokers(visit);
  const { queues, groups, cells } = await describeTopic(brokers, topic);
  if (queues.length === 0) throw new CommandFault("no-such-topic", `There is no topic ${topic}.`);
  const tab = (text: string, show: string) =>
    named(text, show === shown ? undefined : linkTo(visit, "topic", { topic, show }));
  const page = {
    trail: [named("Topics", linkTo(visit, "topics")), named(topic)],
    facts: figureNames.map((name, at) => [name, cells[at] ?? ""] as const),
    tabs: [tab("Messages", "messages"), tab("Queues", "queues"), tab("Consumer groups", "groups")],
  };
  if (shown === "groups") return { ...page, tables: [await groupsTable(visit, brokers, groups, topic)] };
  if (shown === "queues") return { ...page, tables: [queuesTable(visit, queues)] };
  const without = (empty: string): Page => ({
    ...page,
    tables: [{ title: "Messages", head: [], rows: [], empty }],
  });
  if (queues.length > mergedQueuesMax)
    return without(`The topic has over ${mergedQueuesMax} queues. Choose one under Queues.`);
  const fields = [searchField(visit, "Search the messages"), startField(visit, "time", "From time")];
  try {
    return { ...page, fields, tables: [await messagesTable(visit, brokers, queues)] };
  } catch (error) {
    if (error instanceof CommandFault && error.code === "not-authorised") return without(error.message);
    throw error;
  }
}

function queuesTable(visit: Visit, queues: readonly (Queue & TopicRow)[]): Table {
  const { items, paging } = pageOf(visit, queues);
  const rows = items.map((queue) => [
    queueCell(visit, queue),
    ...[retained(queue), queue.minOffset, queue.maxOffset],
    timeCell(queue.lastUpdateTimestamp),
  ]);
  const head = ["Queue", "Messages", "First offset", "Next offset", "Last message"];
  return { title: "Queues", head, rows, empty: "", paging };
}

/** One cell for each of `countNames`, over the topics of the group's queues. */
async function countCells(
  visit: Visit,
  brokers: Brokers,
  group: string,
  queues: readonly Progress[],
): Promise<readonly Cell[]> {
  const rows = await brokers.counts(group, [...new Set(queues.map(({ topic }) => topic))]);
  const [, dead = ""] = await rowOr("", deadLettersOf(visit, brokers, group, rows ?? []));
  if (rows === undefined) return [muted("unknown"), muted("unknown"), muted("unknown"), dead];
  const total = (name: "waiting" | "inFlight" | "retrying"): number => sumOf(rows.map((row) => row[name]));
  const isStopped = rows.some((row) => row.isStopped);
  return [
    isStopped ? { text: `${count(total("waiting"))}, stopped`, style: "bad" } : total("waiting"),
    total("inFlight"),
    total("retrying"),
    dead,
  ];
}

/** Each row of a group repeats its dead letters. Without a row, they are derived from the offsets of their topic. */
async function deadLettersOf(
  visit: Visit,
  brokers: Brokers,
  group: string,
  rows: readonly GroupCount[],
): Promise<readonly Cell[]> {
  const topic = deadLetterTopicOf(group);
  const fromOffsets = async (): Promise<number> => {
    const stored = sumOf((await brokers.topic(topic)).queues.map(retained));
    const queues = stored === 0 ? [] : (await brokers.progress(group, topic)).queues;
    return queues.length === 0 ? stored : Math.min(stored, lagOf(queues));
  };
  const dead =
    rows.length === 0 ? await fromOffsets() : rows.reduce((most, row) => Math.max(most, row.dead), 0);
  return [dead && named(count(dead), linkTo(visit, "topic", { topic }))];
}

/** @param topic by default, all topics of each group. */
async function groupsTable(
  visit: Visit,
  brokers: Brokers,
  groups: readonly string[],
  topic?: string,
): Promise<Table> {
  const { items, paging } = pageOf(visit, groups);
  const describe = async (group: string): Promise<readonly Cell[]> => {
    const { queues, perSecond } = await brokers.progress(group, topic);
    const topics = topic === undefined ? [new Set(queues.map((queue) => queue.topic)).size] : [];
    return [
      ...topics,
      ...(await countCells(visit, brokers, group, queues)),
      lagOf(queues),
      rateCell(perSecond),
      latest(queues.map((queue) => queue.lastTimestamp)),
    ];
  };
  const rows = await Promise.all(
    items.map((group) => rowOr(named(group, linkTo(visit, "consumer", { group })), describe(group))),
  );
  const head = [
    "Consumer group",
    ...(topic === undefined ? ["Topics"] : []),
    ...countNames,
    "Lag",
    "Rate",
    "Consumed up to",
  ];
  return {
    title: "Consumer groups",
    head,
    rows,
    empty: emptyText(visit, "There are no consumer groups."),
    paging,
  };
}

export async function consumersPage(visit: Visit): Promise<Page> {
  const brokers = new Brokers(visit);
  const { names, tabs } = namesShown(visit, await brokers.consumerGroups(), internalGroup);
  return {
    trail: [named("Consumers")],
    tabs,
    fields: [filterField(visit, "Filter by name")],
    tables: [await groupsTable(visit, brokers, names)],
  };
}

export async function consumerPage(visit: Visit): Promise<Page> {
  const { group = "" } = visit.query;
  const brokers = new Brokers(visit);
  const { queues, perSecond } = await brokers.progress(group);
  const { items, paging } = pageOf(visit, queues);
  const rows = items.map((row) => [
    topicCell(visit, row.topic),
    queueCell(visit, row, row.consumerOffset),
    ...[lagOf([row]), row.consumerOffset, row.brokerOffset],
    timeCell(row.lastTimestamp),
  ]);
  const head = ["Topic", "Queue", "Lag", "Consumer offset", "Next offset", "Consumed up to"];
  const counts = await countCells(visit, brokers, group, queues);
  return {
    trail: [named("Consumers", linkTo(visit, "consumers")), named(group)],
    facts: [
      ...countNames.map((name, at) => [name, counts[at] ?? ""] as const),
      ["Lag", lagOf(queues)],
      ["Rate", rateCell(perSecond)],
    ],
    tables: [{ title: "Queues", head, rows, empty: "The group reads no topic.", paging }],
  };
}
