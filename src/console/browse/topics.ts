import { propertyNames } from "../../core/broker/protocol/codes.ts";
import { decodeMessages, propertyOf } from "../../core/broker/protocol/message.ts";
import type { Cell, Page } from "../../page/console/api.ts";
import { CommandFault } from "../../prod/base/command-fault.ts";
import { sumOf, type TopicRow } from "../../prod/broker/admin-responses.ts";
import { plainBody } from "../../prod/broker/compression.ts";
import { Brokers, lagOf } from "./brokers.ts";
import {
  changed,
  count,
  dataCell,
  emptyText,
  filtered,
  filterField,
  linkTo,
  named,
  numberIn,
  pageOf,
  pageRows,
  rowOr,
  stepsOf,
  timeCell,
  type Visit,
} from "./pages.ts";

const retained = ({ minOffset, maxOffset }: TopicRow): number => maxOffset - minOffset;
const latest = (times: readonly number[]): string => timeCell(times.reduce((a, b) => Math.max(a, b), 0));
const topicCell = (visit: Visit, topic: string): Cell => named(topic, linkTo(visit, "topic", { topic }));
const groupCell = (visit: Visit, group: string): Cell => named(group, linkTo(visit, "consumer", { group }));

export async function topicsPage(visit: Visit): Promise<Page> {
  const brokers = new Brokers(visit);
  const { items, paging } = pageOf(visit, filtered(visit, await brokers.topics()));
  const describe = async (topic: string): Promise<readonly Cell[]> => {
    const [queues, groups] = await Promise.all([brokers.queues(topic), brokers.consumerGroupsOf(topic)]);
    return [
      queues.length,
      sumOf(queues.map(retained)),
      groups.length,
      latest(queues.map((queue) => queue.lastUpdateTimestamp)),
    ];
  };
  const rows = await Promise.all(items.map((topic) => rowOr(topicCell(visit, topic), describe(topic))));
  const head = ["Topic", "Queues", "Messages", "Consumer groups", "Last message"];
  const table = { title: "Topics", head, rows, empty: emptyText(visit, "There are no topics."), paging };
  return { trail: [named("Topics")], field: filterField(visit, "Filter by name"), tables: [table] };
}

export async function topicPage(visit: Visit): Promise<Page> {
  const { topic = "", show } = visit.query;
  const brokers = new Brokers(visit);
  const [queues, groups] = await Promise.all([brokers.queues(topic), brokers.consumerGroupsOf(topic)]);
  if (queues.length === 0) throw new CommandFault("no-such-topic", `There is no topic ${topic}.`);
  const isGroups = show === "groups";
  const page = {
    trail: [named("Topics", linkTo(visit, "topics")), named(topic)],
    facts: [
      ["Queues", queues.length],
      ["Messages", sumOf(queues.map(retained))],
      ["Consumer groups", groups.length],
    ] as const,
    tabs: [
      named("Queues", isGroups ? linkTo(visit, "topic", { topic }) : undefined),
      named("Consumer lag", isGroups ? undefined : linkTo(visit, "topic", { topic, show: "groups" })),
    ],
  };
  if (isGroups) {
    const { items, paging } = pageOf(visit, groups);
    const describe = async (group: string): Promise<readonly Cell[]> => {
      const progress = await brokers.progress(group, topic);
      return [lagOf(progress), latest(progress.map((queue) => queue.lastTimestamp))];
    };
    const rows = await Promise.all(items.map((group) => rowOr(groupCell(visit, group), describe(group))));
    const head = ["Consumer group", "Lag", "Consumed up to"];
    return {
      ...page,
      tables: [{ title: "Consumer groups", head, rows, empty: "No group reads this topic.", paging }],
    };
  }
  const { items, paging } = pageOf(visit, queues);
  const rows = items.map((queue) => [
    named(
      `${queue.brokerName} / ${queue.queueId}`,
      linkTo(visit, "queue", { topic, broker: queue.brokerName, queue: queue.queueId }),
    ),
    ...[retained(queue), queue.minOffset, queue.maxOffset],
    timeCell(queue.lastUpdateTimestamp),
  ]);
  const head = ["Queue", "Messages", "First offset", "Next offset", "Last message"];
  return { ...page, tables: [{ title: "Queues", head, rows, empty: "", paging }] };
}

export async function queuePage(visit: Visit): Promise<Page> {
  const { topic = "", broker } = visit.query;
  const brokers = new Brokers(visit);
  const id = numberIn(visit, "queue");
  const queue = (await brokers.queues(topic)).find(
    (queue) => queue.brokerName === broker && queue.queueId === id,
  );
  if (queue === undefined) throw new CommandFault("no-such-queue", `The topic ${topic} has no such queue.`);
  const { minOffset: first, maxOffset: end } = queue;
  const wanted = numberIn(visit, "from") ?? end;
  const from = Math.max(first, wanted < end ? wanted : end - pageRows);
  const rows: Cell[][] = [];
  let to = from;
  while (to < Math.min(end, from + pageRows)) {
    const messages = decodeMessages(
      (await brokers.pull(queue, to, from + pageRows - to)) ?? new Uint8Array(0),
    );
    const last = messages.at(-1)?.queueOffset ?? -1;
    if (last < to) break;
    to = last + 1;
    for (const message of messages) {
      const labels = [propertyNames.keys, propertyNames.tag].map(
        (name) => propertyOf(message.properties, name) ?? "",
      );
      rows.push([
        `${message.queueOffset}`,
        timeCell(message.storedAt),
        ...labels.map((label) => named(label.slice(0, 100))),
        dataCell(await plainBody(message)),
      ]);
    }
  }
  const paging = {
    text:
      rows.length === 0
        ? ""
        : `${count(from)} to ${count(to - 1)}; the queue holds ${count(first)} to ${count(end - 1)}`,
    steps: stepsOf(visit, "from", { first, from, to, end }),
  };
  return {
    trail: [
      named("Topics", linkTo(visit, "topics")),
      named(topic, linkTo(visit, "topic", { topic })),
      named(`${broker} / ${id}`),
    ],
    field: { label: "Go to offset", name: "from", link: changed(visit, {}) },
    tables: [
      {
        title: "Messages",
        head: ["Offset", "Stored", "Keys", "Tag", "Body"],
        rows,
        empty: "The queue is empty.",
        paging,
      },
    ],
  };
}

export async function consumersPage(visit: Visit): Promise<Page> {
  const brokers = new Brokers(visit);
  const { items, paging } = pageOf(visit, filtered(visit, await brokers.consumerGroups()));
  const describe = async (group: string): Promise<readonly Cell[]> => {
    const progress = await brokers.progress(group);
    const topics = new Set(progress.map(({ topic }) => topic)).size;
    return [topics, lagOf(progress), latest(progress.map((queue) => queue.lastTimestamp))];
  };
  const rows = await Promise.all(items.map((group) => rowOr(groupCell(visit, group), describe(group))));
  const head = ["Consumer group", "Topics", "Lag", "Consumed up to"];
  const table = {
    title: "Consumer groups",
    head,
    rows,
    empty: emptyText(visit, "There are no consumer groups."),
    paging,
  };
  return { trail: [named("Consumers")], field: filterField(visit, "Filter by name"), tables: [table] };
}

export async function consumerPage(visit: Visit): Promise<Page> {
  const { group = "" } = visit.query;
  const progress = await new Brokers(visit).progress(group);
  const { items, paging } = pageOf(visit, progress);
  const rows = items.map((row) => {
    const { topic, brokerName: broker, queueId: queue, consumerOffset: from } = row;
    return [
      topicCell(visit, topic),
      named(`${broker} / ${queue}`, linkTo(visit, "queue", { topic, broker, queue, from })),
      ...[lagOf([row]), from, row.brokerOffset],
      timeCell(row.lastTimestamp),
    ];
  });
  const head = ["Topic", "Queue", "Lag", "Consumer offset", "Next offset", "Consumed up to"];
  return {
    trail: [named("Consumers", linkTo(visit, "consumers")), named(group)],
    facts: [["Lag", lagOf(progress)]],
    tables: [{ title: "Queues", head, rows, empty: "The group reads no topic.", paging }],
  };
}
