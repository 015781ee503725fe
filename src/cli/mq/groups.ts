import { LogError } from "../../core/base/errors.ts";
import { requests } from "../../core/broker/protocol/codes.ts";
import type { Fields } from "../../core/broker/protocol/remoting.ts";
import { toJson } from "../../core/broker/state/entries.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { required } from "../command/dash-command.ts";
import {
  type Admin,
  type AdminCommands,
  namesrv,
  type Options,
  option,
  print,
  printTable,
  targetOptions,
  timeOf,
  topicOption,
} from "./admin-client.ts";

interface Connections {
  readonly connectionSet: readonly {
    clientId: string;
    clientAddr: string;
    language: string;
    version: number;
  }[];
  readonly subscriptionTable?: { readonly [topic: string]: { readonly subString: string } };
  readonly consumeType?: string;
  readonly messageModel?: string;
  readonly consumeFromWhere?: string;
}

const groupOption = (long: string) => option("g", long, "name", "the group; required");
const brokerOption = option("b", "brokerAddr", "host:port", "only this broker");
const forceOption = option("f", "force", "true|false", "if false, offsets only move back; true by default");

function flagOf(options: Options, short: string, fallback: boolean): string {
  const text = options.get(short) ?? String(fallback);
  if (text === "true" || text === "false") return text;
  throw new UsageError(`-${short} is ${JSON.stringify(text)}; allowed: true or false`);
}

/** The options of `updateSubGroup`. Their values are JSON. */
const settings = [
  ["s", "consumeEnable", "true|false"],
  ["m", "consumeFromMinEnable", "true|false"],
  ["d", "consumeBroadcastEnable", "true|false"],
  ["o", "consumeMessageOrderly", "true|false"],
  ["a", "notifyConsumerIdsChangedEnable", "true|false"],
  ["q", "retryQueueNums", "number"],
  ["r", "retryMaxTimes", "number"],
  ["p", "groupRetryPolicy", "json"],
  ["i", "brokerId", "number"],
  ["w", "whichBrokerWhenConsumeSlowly", "number"],
] as const;

async function updateGroup(admin: Admin, options: Options): Promise<void> {
  const config: { [name: string]: unknown } = { groupName: required(options, "g") };
  for (const [short, name, allowed] of settings) {
    try {
      config[name] = JSON.parse(options.get(short) ?? "null") ?? undefined;
    } catch {
      throw new UsageError(`-${short} is ${JSON.stringify(options.get(short))}; allowed: ${allowed}`);
    }
  }
  for (const address of await admin.targets(options)) {
    await admin.request(address, requests.createConsumerGroup, {}, toJson(config));
    print(`create subscription group to ${address} success.`);
  }
}

async function reset(admin: Admin, options: Options, time: number): Promise<void> {
  const [group, topic, isForce] = [
    required(options, "g"),
    required(options, "t"),
    flagOf(options, "f", true),
  ];
  const [broker, queueId = "-1", offset = "-1"] = ["b", "q", "o"].map((short) => options.get(short));
  if (options.has("q") ? broker === undefined : options.has("o"))
    throw new UsageError("-o needs -q, and -q needs -b");
  // A broker takes a negative value to mean that none was given, and would rewind to the start.
  for (const short of ["q", "o"])
    if (!/^\d+$/.test(options.get(short) ?? "0"))
      throw new UsageError(
        `-${short} is ${JSON.stringify(options.get(short))}; allowed: 0 or a larger integer`,
      );
  const fields = { group, topic, timestamp: String(time), isForce, queueId, offset };
  type Reset = { readonly offsetTable: { readonly [queue: string]: number } };
  const tables =
    broker === undefined
      ? await admin.queryLeaders<Reset>(topic, requests.resetOffset, fields)
      : [await admin.query<Reset>(broker, requests.resetOffset, fields)];
  const rows = tables.flatMap(({ offsetTable }) =>
    Object.entries(offsetTable).map(([key, to]) => {
      const queue = JSON.parse(key) as { brokerName: string; queueId: number };
      return [queue.brokerName, queue.queueId, to];
    }),
  );
  printTable(["#brokerName", "#queueId", "#offset"], rows);
}

/** Asks the leaders in turn: a group's clients connect only to the brokers of its topics. */
async function firstAnswer<T>(admin: Admin, options: Options, code: number, fields: Fields): Promise<T> {
  let failure: unknown = new LogError("unavailable", "no broker group currently has a leader");
  const only = options.get("b");
  const leaders = async () =>
    Object.values(await admin.brokers()).flatMap(({ brokerAddrs }) => brokerAddrs["0"] ?? []);
  for (const address of only === undefined ? await leaders() : [only])
    try {
      return await admin.query<T>(address, code, fields);
    } catch (error) {
      failure = error;
    }
  throw failure;
}

const consumersOf = (admin: Admin, options: Options): Promise<Connections> =>
  firstAnswer(admin, options, requests.getConsumerConnections, { consumerGroup: required(options, "g") });

const printConnections = ({ connectionSet }: Connections): void =>
  printTable(
    ["#ClientId", "#ClientAddr", "#Language", "#Version"],
    connectionSet.map((one) => [one.clientId, one.clientAddr, one.language, one.version]),
  );

export const groupCommands: AdminCommands = {
  updateSubGroup: {
    about: "create a consumer group, or replace all its settings",
    options: [
      namesrv,
      ...targetOptions,
      groupOption("groupName"),
      ...settings.map(([short, name, value]) =>
        option(short, short === "a" ? "notifyConsumerIdsChanged" : name, value, `sets ${name}`),
      ),
    ],
    run: updateGroup,
  },
  deleteSubGroup: {
    about: "delete the settings of a consumer group",
    options: [
      namesrv,
      ...targetOptions,
      groupOption("groupName"),
      option("r", "removeOffset", "true|false", "delete its offsets too"),
    ],
    async run(admin, options) {
      const fields = { groupName: required(options, "g"), cleanOffset: flagOf(options, "r", false) };
      for (const address of await admin.targets(options)) {
        await admin.request(address, requests.deleteConsumerGroup, fields);
        print(`delete subscription group [${fields.groupName}] from broker [${address}] success.`);
      }
    },
  },
  getConsumerConfig: {
    about: "show the settings of a consumer group",
    options: [namesrv, groupOption("groupName")],
    async run(admin, options) {
      const group = required(options, "g");
      for (const { cluster, brokerName, brokerAddrs } of Object.values(await admin.brokers())) {
        print(`============${cluster}:${brokerName}============`);
        const leader = brokerAddrs["0"];
        if (leader === undefined) throw new LogError("unavailable", `${brokerName} currently has no leader`);
        for (const [name, value] of Object.entries(
          await admin.query<object>(leader, requests.getConsumerGroup, { group }),
        ))
          print(`${name.padEnd(40)}=  ${typeof value === "string" ? value : JSON.stringify(value)}`);
      }
    },
  },
  resetOffsetByTime: {
    about: "move the offsets of a consumer group to a time",
    options: [
      namesrv,
      groupOption("group"),
      topicOption,
      option("s", "timestamp", "time", "now, milliseconds, or yyyy-MM-dd#HH:mm:ss:SSS; required without -o"),
      forceOption,
      brokerOption,
      option("q", "queue", "number", "only this queue of that broker"),
      option("o", "offset", "number", "move that queue to this offset instead"),
    ],
    run: (admin, options) => reset(admin, options, options.has("o") ? 0 : timeOf(required(options, "s"))),
  },
  skipAccumulatedMessage: {
    about: "move the offsets of a consumer group to the end",
    options: [namesrv, groupOption("group"), topicOption, forceOption],
    run: (admin, options) => reset(admin, options, -1),
  },
  cloneGroupOffset: {
    about: "copy the offsets of one consumer group to another",
    options: [
      namesrv,
      option("s", "srcGroup", "name", "the source; required"),
      option("d", "destGroup", "name", "the destination; required"),
      topicOption,
      option("o", "offline", "true|false", "copy even if the source no longer subscribes to the topic"),
    ],
    async run(admin, options) {
      const [srcGroup, destGroup, topic] = [
        required(options, "s"),
        required(options, "d"),
        required(options, "t"),
      ];
      const offline = flagOf(options, "o", false);
      await admin.queryLeaders(topic, requests.cloneOffsets, { srcGroup, destGroup, topic, offline });
      print(`clone group offset success. srcGroup[${srcGroup}], destGroup=[${destGroup}], topic[${topic}]`);
    },
  },
  consumerConnection: {
    about: "list the remoting clients of a consumer group, and its subscriptions",
    options: [namesrv, groupOption("consumerGroup"), brokerOption],
    async run(admin, options) {
      const found = await consumersOf(admin, options);
      const subscriptions = Object.entries(found.subscriptionTable ?? {});
      printConnections(found);
      print("");
      printTable(
        ["#Topic", "#SubExpression"],
        subscriptions.map(([topic, { subString }]) => [topic, subString]),
      );
      print(`\nConsumeType: ${found.consumeType}\nMessageModel: ${found.messageModel}`);
      print(`ConsumeFromWhere: ${found.consumeFromWhere}`);
    },
  },
  producerConnection: {
    about: "list the remoting clients of a producer group",
    options: [
      namesrv,
      groupOption("producerGroup"),
      option("t", "topic", "name", "ignored: all leaders are asked"),
    ],
    run: async (admin, options) =>
      printConnections(
        await firstAnswer(admin, options, requests.getProducerConnections, {
          producerGroup: required(options, "g"),
        }),
      ),
  },
  consumerStatus: {
    about: "show what the remoting clients of a consumer group report about themselves",
    options: [
      namesrv,
      groupOption("consumerGroup"),
      brokerOption,
      option("i", "clientId", "id", "only this client"),
      { short: "s", long: "jstack", about: "include their stack traces" },
    ],
    async run(admin, options) {
      const only = options.get("i");
      const asked = { consumerGroup: required(options, "g"), jstackEnable: String(options.has("s")) };
      const clients =
        only === undefined ? (await consumersOf(admin, options)).connectionSet : [{ clientId: only }];
      for (const { clientId } of clients) {
        const info = await firstAnswer<object>(admin, options, requests.getConsumerRunningInfo, {
          ...asked,
          clientId,
        });
        print(JSON.stringify({ clientId, ...info }, undefined, 2));
      }
    },
  },
};
