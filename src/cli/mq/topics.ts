import {
  fixedTopicFields,
  forceAttribute,
  requests,
  responseCodes,
} from "../../core/broker/protocol/codes.ts";
import { messagesBetween } from "../../core/broker/protocol/offset-gaps.ts";
import {
  backlogOf,
  type ConsumeStats,
  type OffsetTable,
  rowsOf,
  sumOf,
  type TopicRow,
} from "../../prod/servers/broker/admin-responses.ts";
import { required } from "../command/dash-command.ts";
import {
  type Admin,
  type AdminCommands,
  clusterOption,
  namesrv,
  type Options,
  option,
  print,
  targetOptions,
  timeText,
  topicOption,
} from "./admin-client.ts";
import { forceOption, prepareTopicChange } from "./route-changes.ts";

async function updateTopic(admin: Admin, options: Options): Promise<void> {
  const topic = required(options, "t");
  const fields = {
    ...fixedTopicFields,
    topic,
    readQueueNums: options.get("r") ?? "8",
    writeQueueNums: options.get("w") ?? "8",
    perm: options.get("p") ?? "6",
    attributes: [options.get("a"), options.get("f") === "true" && forceAttribute].filter(Boolean).join(","),
    order: options.get("o") ?? "false",
  };
  const targets = await admin.targets(options);
  const isForced = fields.attributes.split(",").includes(forceAttribute);
  await prepareTopicChange(admin, targets, { topic, perm: Number(fields.perm), isForced });
  for (const address of targets) {
    await admin.request(address, requests.createTopic, fields);
    print(`create topic to ${address} success.`);
  }
}

async function updatePermission(admin: Admin, options: Options): Promise<void> {
  const [topic, perm] = [required(options, "t"), required(options, "p")];
  const targets = await admin.targets(options);
  await prepareTopicChange(admin, targets, {
    topic,
    perm: Number(perm),
    isForced: options.get("f") === "true",
  });
  for (const address of targets) {
    type Config = { readonly [name in "readQueueNums" | "writeQueueNums" | "perm" | "order"]: unknown };
    const old = await admin.query<Config>(address, requests.getTopicConfig, { topic });
    const kept = (["readQueueNums", "writeQueueNums", "order"] as const).map((name) => [
      name,
      String(old[name]),
    ]);
    await admin.request(address, requests.createTopic, {
      ...fixedTopicFields,
      ...Object.fromEntries(kept),
      topic,
      perm,
    });
    print(`update topic perm from ${old.perm} to ${perm} in ${address} success.`);
  }
}

async function deleteTopic(admin: Admin, options: Options): Promise<void> {
  const topic = required(options, "t");
  const cluster = required(options, "c");
  for (const address of await admin.leadersOf(cluster))
    await admin.request(address, requests.deleteTopicInBroker, { topic });
  print(`delete topic [${topic}] from cluster [${cluster}] success.`);
  await admin.queryNameServer(requests.deleteTopicInNameService, { topic });
  print(`delete topic [${topic}] from NameServer success.`);
}

async function topicStatus(admin: Admin, options: Options): Promise<void> {
  const topic = required(options, "t");
  const tables = await admin.queryLeaders<OffsetTable<TopicRow>>(topic, requests.getTopicStats, { topic });
  const row = (name: string, id: string, min: string, max: string, last: string): void =>
    print(`${name.padEnd(32)}  ${id.padEnd(4)}  ${min.padEnd(20)}  ${max.padEnd(20)}    ${last}`.trimEnd());
  row("#Broker Name", "#QID", "#Min Offset", "#Max Offset", "#Last Updated");
  for (const one of rowsOf(tables)) {
    const last = one.lastUpdateTimestamp > 0 ? timeText(one.lastUpdateTimestamp) : "";
    row(one.brokerName, String(one.queueId), String(one.minOffset), String(one.maxOffset), last);
  }
}

/** Finds the consumer groups from the names of their retry topics. */
async function groupsOf(admin: Admin): Promise<readonly string[]> {
  const { topicList } = await admin.queryNameServer<{ topicList: readonly string[] }>(requests.getAllTopics);
  return topicList.filter((topic) => topic.startsWith("%RETRY%")).map((topic) => topic.slice(7));
}

async function progressOf(admin: Admin, group: string) {
  const fields = { consumerGroup: group };
  const stats = await admin.queryLeaders<ConsumeStats>(`%RETRY%${group}`, requests.getConsumeStats, fields);
  return { rows: rowsOf(stats), rate: sumOf(stats.map(({ consumeTps }) => consumeTps)) };
}

/** Formats columns with individual gaps. */
const spaced = (cells: readonly string[], widths: readonly number[], gaps: readonly string[]): string =>
  cells
    .map((text, at) => text.padEnd(widths[at] ?? 0) + (gaps[at] ?? ""))
    .join("")
    .trimEnd();

async function consumerProgress(admin: Admin, options: Options): Promise<void> {
  const only = options.get("g");
  if (only !== undefined) return await groupProgress(admin, only);
  const widths = [64, 6, 24, 5, 14, 7, 0];
  const gaps = ["  ", "  ", " ", "  ", "  ", "  ", ""];
  const row = (cells: readonly string[]): void => print(spaced(cells, widths, gaps));
  row(["#Group", "#Count", "#Version", "#Type", "#Model", "#TPS", "#Diff Total"]);
  for (const group of await groupsOf(admin)) {
    const { rows, rate } = await progressOf(admin, group);
    const left = sumOf(rows.map(backlogOf));
    const { brokerDatas } = await admin.route(`%RETRY%${group}`);
    const address = brokerDatas[0]?.brokerAddrs["0"] ?? "";
    const about = await admin.client.send(address, requests.getConsumerConnections, { consumerGroup: group });
    const { connectionSet, consumeType, messageModel } =
      about.code === responseCodes.success
        ? (JSON.parse(new TextDecoder().decode(about.body)) as {
            connectionSet: readonly unknown[];
            consumeType?: string;
            messageModel?: string;
          })
        : { connectionSet: [], consumeType: "", messageModel: "" };
    const isOnline = connectionSet.length > 0;
    const type = consumeType === "CONSUME_PASSIVELY" ? "PUSH" : isOnline ? "PULL" : "";
    const version = isOnline ? "V5_3_3" : "OFFLINE";
    row([
      group,
      String(connectionSet.length),
      version,
      type,
      messageModel ?? "",
      rate.toFixed(0),
      String(left),
    ]);
  }
}

async function groupProgress(admin: Admin, group: string): Promise<void> {
  const { rows, rate } = await progressOf(admin, group);
  const row = (cells: readonly string[], last: number): void => {
    const widths = [64, 32, 4, 20, 20, 20, last];
    const gaps = ["  ", "  ", "  ", "  ", "  ", " ", ""];
    print(spaced(cells, widths, gaps));
  };
  const names = ["#Topic", "#Broker Name", "#QID", "#Broker Offset", "#Consumer Offset", "#Diff"];
  row([...names, "#Inflight", "#LastTime"], 20);
  let [left, held] = [0, 0];
  for (const one of rows) {
    const diff = backlogOf(one);
    const inFlight = Math.max(0, messagesBetween(one, one.consumerOffset, one.pullOffset));
    left += diff;
    held += inFlight;
    const numbers = [one.queueId, one.brokerOffset, one.consumerOffset, diff, inFlight].map(String);
    const last = one.lastTimestamp > 0 ? timeText(one.lastTimestamp, false) : "N/A";
    row([one.topic, one.brokerName, ...numbers, last], 21);
  }
  print("");
  print(`Consume TPS: ${rate.toFixed(2)}`);
  print(`Consume Diff Total: ${left}`);
  print(`Consume Inflight Total: ${held}`);
}

export const topicCommands: AdminCommands = {
  topicList: {
    about: "list all topics",
    options: [namesrv],
    async run(admin) {
      const { topicList } = await admin.queryNameServer<{ topicList: readonly string[] }>(
        requests.getAllTopics,
      );
      for (const topic of topicList) print(topic);
    },
  },
  topicRoute: {
    about: "show which brokers have a topic",
    options: [namesrv, topicOption],
    run: async (admin, options) =>
      print(JSON.stringify(await admin.route(required(options, "t")), undefined, 2)),
  },
  topicStatus: {
    about: "show the offsets of a topic's queues",
    options: [namesrv, topicOption],
    run: topicStatus,
  },
  updateTopic: {
    about: "create or update a topic",
    options: [
      namesrv,
      topicOption,
      ...targetOptions,
      option(
        "a",
        "attributes",
        "+name=value,-name",
        "attributes to set or remove, such as +message.type=FIFO",
      ),
      forceOption,
      option("o", "order", "true|false", "marks the topic as ordered"),
      option("r", "readQueueNums", "number", "the number of read queues; 8 by default"),
      option("w", "writeQueueNums", "number", "the number of write queues; 8 by default"),
      option("p", "perm", "number", "2 to write, 4 to read, 6 for both"),
    ],
    run: updateTopic,
  },
  updateTopicPerm: {
    about: "change the permission of a topic",
    options: [
      namesrv,
      topicOption,
      ...targetOptions,
      option("p", "perm", "number", "2 to write, 4 to read, 6 for both; required"),
      forceOption,
    ],
    run: updatePermission,
  },
  topicClusterList: {
    about: "list the clusters that have a topic",
    options: [namesrv, topicOption],
    async run(admin, options) {
      const { brokerDatas } = await admin.route(required(options, "t"));
      for (const cluster of new Set(brokerDatas.map((one) => one.cluster))) print(cluster);
    },
  },
  deleteTopic: {
    about: "delete a topic with its messages",
    options: [namesrv, topicOption, clusterOption],
    run: deleteTopic,
  },
  consumerProgress: {
    about: "show the progress of consumer groups",
    options: [namesrv, option("g", "groupName", "name", "show this group, queue by queue")],
    run: consumerProgress,
  },
};
