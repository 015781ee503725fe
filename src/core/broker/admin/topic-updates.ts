import { queuesMax } from "../limits.ts";
import type { Fields } from "../protocol/remoting.ts";
import { name, topicName } from "../protocol/request-rules.ts";
import {
  boolean,
  InvalidRequest,
  integer,
  jsonBody,
  list,
  optional,
  record,
  validEntries,
} from "../protocol/shapes.ts";
import type { Topic } from "../state/entries.ts";

/** RocketMQ's topic attributes, without the values that ask for behaviour that we do not have. */
const allowed: ReadonlyMap<string, readonly string[]> = new Map([
  ["message.type", ["UNSPECIFIED", "NORMAL", "FIFO", "DELAY", "TRANSACTION", "MIXED"]],
  ["cleanup.policy", ["DELETE"]],
  ["queue.type", ["SimpleCQ"]],
  ["reserve.time", ["-1"]],
]);

/** @param changes such as `+message.type=FIFO,-queue.type`. */
function attributesAfter(current: Fields, changes: string): ReadonlyMap<string, string> {
  const attributes = new Map(Object.entries(current));
  for (const change of changes.split(",").filter((part) => part !== "")) {
    const [, sign, key = "", value = ""] = /^([+-])([^=]*)=?(.*)$/.exec(change) ?? [];
    const values = allowed.get(key);
    if (values === undefined)
      throw new InvalidRequest(
        `an attribute must be +NAME=VALUE or -NAME, where NAME is one of ${[...allowed.keys()].join(", ")}`,
      );
    if (sign === "-") attributes.delete(key);
    else if (values.includes(value)) attributes.set(key, value);
    else throw new InvalidRequest(`the attribute ${key} supports only ${values.join(", ")}`);
  }
  return attributes;
}

/** The topic that an `updateTopic` request describes. @throws InvalidRequest */
export function updatedTopic(current: Topic | undefined, fields: Fields): Topic {
  const { topic: name = "", readQueueNums = "8", writeQueueNums = "8", perm = "6", order } = fields;
  const attributes = attributesAfter(current?.attributes ?? {}, fields["attributes"] ?? "");
  return {
    name,
    readQueues: Number(readQueueNums),
    writeQueues: Number(writeQueueNums),
    permission: Number(perm),
    ...((order === undefined ? current?.order : order === "true") && { order: true }),
    ...(attributes.size > 0 && { attributes: Object.fromEntries(attributes) }),
  };
}

const listedTopicsMax = 1_024;
const queueCount = integer(1, queuesMax);
const topicList = record({
  topicConfigList: list(
    record({
      topicName,
      readQueueNums: queueCount,
      writeQueueNums: queueCount,
      perm: integer(0, 7),
      order: optional(boolean),
      attributes: optional(validEntries(name, name, 0)),
    }),
    listedTopicsMax,
  ),
});

/** The body of an `updateTopicList` request, as the fields of one `updateTopic` per topic. @throws InvalidRequest */
export function topicUpdatesIn(body: Uint8Array): readonly Fields[] {
  return jsonBody(body, topicList).topicConfigList.map((config) => ({
    topic: config.topicName,
    readQueueNums: String(config.readQueueNums),
    writeQueueNums: String(config.writeQueueNums),
    perm: String(config.perm),
    order: String(config.order === true),
    attributes: [...(config.attributes ?? [])].map((change) => change.join("=")).join(","),
  }));
}
