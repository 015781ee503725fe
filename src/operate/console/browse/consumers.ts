import { messagesBetween } from "../../../core/broker/protocol/offset-gaps.ts";
import { commandFaultOf } from "../../../prod/platform/process/command-fault.ts";
import type { Cell, Notice, Page, Table } from "../../page/api.ts";
import { Brokers } from "./brokers.ts";
import { named, timeCell } from "./cells.ts";
import { deadJobsPart, groupCommand } from "./dead-jobs.ts";
import { countNames, GroupFigures } from "./group-figures.ts";
import { queueCell, topicCell } from "./messages.ts";
import { emptyText, filterField, linkTo, namesShown, pageOf, rowOr, tabsOf, type Visit } from "./pages.ts";

/** The names that brokers and RocketMQ's tools create for themselves. */
const internalGroup = /^CID_(RMQ_SYS_|ONS)|^(TOOLS_CONSUMER|FILTERSRV_CONSUMER|SELF_TEST_C_GROUP)$/;
const noTopic = "The group has not consumed any topic.";

/** @param topic by default, all topics of each group. */
export async function groupsTable(
  visit: Visit,
  brokers: Brokers,
  groups: readonly string[],
  topic?: string,
): Promise<Table> {
  const { items, paging } = pageOf(visit, groups);
  const describe = async (group: string): Promise<readonly Cell[]> => {
    const figures = await GroupFigures.read(visit, brokers, group, topic);
    return [
      figures.stateCell,
      ...(topic === undefined ? [figures.topics.length] : []),
      ...(await figures.countCells()),
      figures.rateCell,
      figures.consumedUpTo(),
    ];
  };
  const rows = await Promise.all(
    items.map((group) => rowOr(named(group, linkTo(visit, "consumer", { group })), describe(group))),
  );
  const topics = topic === undefined ? ["Topics"] : [];
  const head = ["Consumer group", "State", ...topics, ...countNames, "Rate", "Consumed up to"];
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
  const { group = "", show: shown = "topics", topic } = visit.query;
  const brokers = new Brokers(visit);
  const figures = await GroupFigures.read(visit, brokers, group);
  if (!figures.hasConsumed && !figures.isPaused && (await isUnlisted(brokers, group)))
    throw brokers.absence("group", `consumer group ${group}`);
  const counts = await figures.countCells(topic);
  const titles = { topics: "Topics", queues: "Queues", dead: "Dead jobs" };
  const self = linkTo(visit, "consumer", { group });
  const page = {
    trail: [
      named("Consumers", linkTo(visit, "consumers")),
      ...(topic === undefined ? [named(group)] : [named(group, self), named(topic)]),
    ],
    notices: noticesOf(visit, group, figures),
    facts: [
      ...countNames.map((name, at) => [name, counts[at] ?? ""] as const),
      ["Rate", topic === undefined ? figures.rateCell : ""] as const,
    ],
    tabs: tabsOf(self, shown, titles),
  };
  if (shown === "dead") {
    const title = "Replay all dead jobs of the group";
    const replay = { title, kind: "command", text: groupCommand(visit, "replay", group) } as const;
    // Beside a selection of the jobs, the command would seem to replay only those.
    const passages =
      topic === undefined && !("search" in visit.query) && figures.hasDeadLetters ? [replay] : [];
    return { ...page, passages, ...(await deadJobsPart(visit, brokers, group)) };
  }
  return {
    ...page,
    tables: [shown === "queues" ? queuesTable(visit, figures) : await topicsTable(visit, figures)],
  };
}

/** Only an admin account may list the groups. For any other, a group exists once it has consumed. */
async function isUnlisted(brokers: Brokers, group: string): Promise<boolean> {
  try {
    return !(await brokers.consumerGroups()).includes(group);
  } catch (error) {
    if (commandFaultOf(error).code === "not-authorised") return true;
    throw error;
  }
}

function noticesOf(
  visit: Visit,
  group: string,
  { isPaused, stoppedTopics }: GroupFigures,
): readonly Notice[] {
  const pause = {
    severity: "warning",
    text: "The group is paused, and receives no messages.",
    advice: `To resume it, run \`${groupCommand(visit, "resume", group)}\`.`,
  };
  const stop = {
    severity: "warning",
    text: `The group has reached its limit of unacknowledged messages of ${stoppedTopics.join(", ")}.`,
    advice: "Fix the consumers that fail, or raise maxUnacknowledgedMessages.",
  };
  return [...(isPaused ? [pause] : []), ...(stoppedTopics.length > 0 ? [stop] : [])];
}

async function topicsTable(visit: Visit, figures: GroupFigures): Promise<Table> {
  const { items, paging } = pageOf(visit, figures.topics);
  const rows = items.map(async (topic) => [
    topicCell(visit, topic),
    ...(await figures.countCells(topic)),
    figures.consumedUpTo(topic),
  ]);
  const head = ["Topic", ...countNames, "Consumed up to"];
  return { title: "Topics", head, rows: await Promise.all(rows), empty: noTopic, paging };
}

function queuesTable(visit: Visit, figures: GroupFigures): Table {
  const { items, paging } = pageOf(visit, figures.queues);
  const rows = items.map((row) => [
    topicCell(visit, row.topic),
    queueCell(visit, row, row.consumerOffset),
    Math.max(0, messagesBetween(row, Math.max(row.pullOffset, row.consumerOffset), row.brokerOffset)),
    row.consumerOffset,
    row.brokerOffset,
    timeCell(row.lastTimestamp),
  ]);
  const head = ["Topic", "Queue", "Unread", "First unfinished offset", "Next offset", "Consumed up to"];
  return { title: "Queues", head, rows, empty: noTopic, paging };
}
