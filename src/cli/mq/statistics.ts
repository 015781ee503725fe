import { requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import { fromJson } from "../../core/broker/state/entries.ts";
import { backlogOf, type ConsumeStats, rowsOf, sumOf } from "../../prod/servers/broker/admin-responses.ts";
import { required } from "../command/dash-command.ts";
import {
  type Admin,
  type AdminCommands,
  namesrv,
  type Options,
  option,
  print,
  printTable,
  timeText,
} from "./admin-client.ts";

/** Messages per second in the last minute, and messages in the last day, over all groups of a topic. */
async function traffic(admin: Admin, topic: string, statsName: string, statsKey: string) {
  let [rate, day] = [0, 0];
  await admin.eachLeader(topic, async ({ address }) => {
    const { code, body } = await admin.client.send(address, requests.viewStatistics, { statsName, statsKey });
    // A broker that has counted no such traffic responds with an error.
    if (code !== responseCodes.success) return;
    const found = fromJson<{ statsMinute: { tps: number }; statsDay: { sum: number } }>(body);
    rate += found.statsMinute.tps;
    day += found.statsDay.sum;
  });
  return { rate: rate.toFixed(2), day };
}

async function statsAll(admin: Admin, options: Options): Promise<void> {
  const only = options.get("t");
  const { topicList } = await admin.queryNameServer<{ topicList: readonly string[] }>(requests.getAllTopics);
  const rows = [];
  for (const topic of only === undefined
    ? topicList.filter((name) => !/^%(RETRY|DLQ)%/.test(name))
    : [only]) {
    const lists = await admin.queryLeaders<{ groupList: readonly string[] }>(
      topic,
      requests.getGroupsOfTopic,
      { topic },
    );
    const groups = new Set(lists.flatMap(({ groupList }) => groupList));
    const put = await traffic(admin, topic, "TOPIC_PUT_NUMS", topic);
    const isShown = put.day > 0 || !options.has("a");
    if (groups.size === 0 && isShown) rows.push([topic, "", 0, put.rate, "", put.day, "NO_CONSUMER"]);
    for (const consumerGroup of groups) {
      const got = await traffic(admin, topic, "GROUP_GET_NUMS", `${topic}@${consumerGroup}`);
      const stats = await admin.queryLeaders<ConsumeStats>(topic, requests.getConsumeStats, {
        consumerGroup,
        topic,
      });
      const lag = sumOf(rowsOf(stats).map(backlogOf));
      if (isShown || got.day > 0)
        rows.push([topic, consumerGroup, lag, put.rate, got.rate, put.day, got.day]);
    }
  }
  printTable(
    "#Topic,#Consumer Group,#Accumulation,#InTPS,#OutTPS,#InMsg24Hour,#OutMsg24Hour".split(","),
    rows,
  );
}

async function brokerConsumeStats(admin: Admin, options: Options): Promise<void> {
  const { consumeStatsList, totalDiff } = await admin.query<{
    consumeStatsList: readonly { readonly [group: string]: readonly ConsumeStats[] }[];
    totalDiff: number;
  }>(required(options, "b"), requests.getAllConsumeStats, { isOrder: "false" });
  const level = Number(options.get("l") ?? 0);
  const rows = consumeStatsList
    .flatMap((groups) => Object.entries(groups))
    .flatMap(([group, stats]) =>
      rowsOf(stats).flatMap((row) => {
        const { topic, brokerName, queueId, brokerOffset, consumerOffset, lastTimestamp } = row;
        const lag = backlogOf(row);
        const last = lastTimestamp > 0 ? timeText(lastTimestamp, false) : "N/A";
        return lag < level
          ? []
          : [[topic, group, brokerName, queueId, brokerOffset, consumerOffset, lag, last]];
      }),
    );
  printTable(
    "#Topic,#Group,#Broker Name,#QID,#Broker Offset,#Consumer Offset,#Diff,#LastTime".split(","),
    rows,
  );
  print(`\nDiff Total: ${totalDiff}`);
}

export const statisticsCommands: AdminCommands = {
  statsAll: {
    about: "show the rates and the lag of topics and their consumer groups",
    options: [
      namesrv,
      option("t", "topic", "name", "only this topic"),
      { short: "a", long: "activeTopic", about: "only those with traffic in the last day" },
    ],
    run: statsAll,
  },
  brokerConsumeStats: {
    about: "show the progress of all consumer groups on one broker",
    options: [
      namesrv,
      option("b", "brokerAddr", "host:port", "the leader of a group; required"),
      option("l", "level", "number", "only queues with at least this lag"),
    ],
    run: brokerConsumeStats,
  },
};
