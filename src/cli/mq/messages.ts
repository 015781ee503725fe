import { randomUUID } from "node:crypto";
import { LogError } from "../../core/base/errors.ts";
import { defaultTopic, propertyNames, requests, responseCodes } from "../../core/broker/protocol/codes.ts";
import {
  commitLogOffsetOf,
  decodeMessages,
  messageId,
  propertiesOf,
  propertyOf,
  type StoredMessage,
} from "../../core/broker/protocol/message.ts";
import type { Fields } from "../../core/broker/protocol/remoting.ts";
import { originalTopicOf } from "../../core/broker/state/origins.ts";
import { plainBody } from "../../prod/clients/queues/compression.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { required } from "../command/dash-command.ts";
import {
  type Admin,
  type AdminCommands,
  columns,
  namesrv,
  type Options,
  option,
  print,
  timeOf,
  timeText,
  topicOption,
} from "./admin-client.ts";

export interface OutgoingMessage {
  readonly topic: string;
  readonly key: string | undefined;
  readonly tag: string | undefined;
  /** Undefined lets the broker choose. */
  readonly queue: string | undefined;
}

/** The properties of a message, and the unique id that they give it. */
export function newMessage({ key, tag }: OutgoingMessage): { id: string; properties: string } {
  const id = randomUUID().replaceAll("-", "").toUpperCase();
  const properties = [
    ["UNIQ_KEY", id],
    ["KEYS", key],
    ["TAGS", tag],
    ["WAIT", "true"],
  ].flatMap(([name, value]) => (value === undefined ? [] : [`${name}\u0001${value}`]));
  return { id, properties: properties.join("\u0002") };
}

/** The fields of a send. @param properties of its message; undefined for a batch, whose body holds them. */
export function sendFields({ topic, queue }: OutgoingMessage, properties: string | undefined): Fields {
  return {
    a: "mqadmin",
    b: topic,
    c: defaultTopic,
    d: "8",
    e: queue ?? "-1",
    f: "0",
    g: String(Date.now()),
    h: "0",
    i: properties ?? "WAIT\u0001true",
    j: "0",
    k: "false",
    m: String(properties === undefined),
  };
}

/** The fields of a `sendMessageV2` request, and the unique id that they give the message. */
export function sendRequest(outgoing: OutgoingMessage): { id: string; fields: Fields } {
  const { id, properties } = newMessage(outgoing);
  return { id, fields: sendFields(outgoing, properties) };
}

async function sendMessage(admin: Admin, options: Options): Promise<void> {
  const topic = required(options, "t");
  const body = new TextEncoder().encode(required(options, "p"));
  const { name, address } = await admin.leaderFor(topic);
  const request = sendRequest({
    topic,
    key: options.get("k"),
    tag: options.get("c"),
    queue: options.get("i"),
  });
  const { fields } = await admin.request(address, requests.sendMessageV2, request.fields, body);
  print("#Broker Name                      #QID  #Send Result            #MsgId");
  print(
    columns([
      [name, 32],
      [fields["queueId"] ?? "", 4],
      ["SEND_OK", 22],
      [request.id, 0],
    ]),
  );
}

/** Yields the messages of a queue from an offset, up to its end. */
async function* messagesOf(
  admin: Admin,
  address: string,
  queue: Fields,
  from: string,
): AsyncGenerator<StoredMessage> {
  for (let queueOffset = from; ;) {
    const sysFlag = queue["subscription"] === undefined ? "0" : "4";
    const answer = await admin.client.send(address, requests.pullMessage, { ...queue, queueOffset, sysFlag });
    if (answer.code === responseCodes.pullNotFound) return;
    if (answer.code === responseCodes.success) yield* decodeMessages(answer.body);
    // The oldest messages have expired, or none has matched yet.
    else if (answer.code !== responseCodes.pullOffsetMoved && answer.code !== responseCodes.pullAgain)
      throw new LogError("unavailable", answer.remark ?? "the messages cannot be read");
    queueOffset = answer.fields["nextBeginOffset"] ?? "";
  }
}

async function printLine(message: StoredMessage, withBody = true): Promise<void> {
  const body = withBody ? ` BODY: ${new TextDecoder().decode(plainBody(message))}` : "";
  const originalTopic = originalTopicOf(message);
  const origin = originalTopic === undefined ? "" : ` originalTopic=${originalTopic}`;
  print(
    `MSGID: ${uniqueIdOf(message)} queueId=${message.queue} queueOffset=${message.queueOffset}${origin}${body}`,
  );
}

async function consumeMessage(admin: Admin, options: Options): Promise<void> {
  const topic = required(options, "t");
  let left = Number(options.get("c") ?? 128);
  await admin.eachLeader(topic, async ({ address, queues }) => {
    for (let queue = 0; queue < queues && left > 0; queue++)
      for await (const message of messagesOf(admin, address, { topic, queueId: `${queue}` }, "0")) {
        await printLine(message);
        left -= 1;
        if (left <= 0) break;
      }
  });
}

async function printMessages(admin: Admin, options: Options): Promise<void> {
  const [topic, subscription] = [required(options, "t"), options.get("s") ?? "*"];
  const [timestamp, end] = [String(timeOf(options.get("b") ?? "0")), timeOf(options.get("e") ?? "now")];
  await admin.eachLeader(topic, async ({ address, queues }) => {
    for (let id = 0; id < queues; id++) {
      const queue = { topic, queueId: `${id}`, subscription };
      const { fields } = await admin.request(address, requests.searchOffsetByTime, { ...queue, timestamp });
      for await (const message of messagesOf(admin, address, queue, fields["offset"] ?? "0")) {
        if (message.storedAt > end) break;
        await printLine(message, options.get("d") !== "false");
      }
    }
  });
}

async function queryByOffset(admin: Admin, options: Options): Promise<void> {
  const [topic, name, offset] = [required(options, "t"), required(options, "b"), required(options, "o")];
  const queue = { topic, queueId: required(options, "i"), maxMsgNums: "1" };
  const address = (await admin.brokers())[name]?.brokerAddrs["0"];
  if (address === undefined)
    throw new LogError("unavailable", `there is no broker group ${name} with a leader`);
  const { done, value } = await messagesOf(admin, address, queue, offset).next();
  if (done === true || value.queueOffset !== Number(offset))
    throw new LogError("unavailable", `the queue has no message at offset ${offset}`);
  await show(value);
}

export const uniqueIdOf = (message: StoredMessage): string =>
  propertyOf(message.properties, propertyNames.uniqueId) ??
  messageId(message.storeHost, message.commitLogOffset);

async function show(message: StoredMessage): Promise<void> {
  const properties = propertiesOf(message.properties);
  const host = ({ ip, port }: StoredMessage["bornHost"]): string => `${ip}:${port}`;
  const { tag, keys } = propertyNames;
  const lines: readonly (readonly [string, string | number])[] = [
    ["OffsetID:", messageId(message.storeHost, message.commitLogOffset)],
    ["Topic:", message.topic],
    ["Tags:", `[${properties.get(tag) ?? "null"}]`],
    ["Keys:", `[${properties.get(keys) ?? "null"}]`],
    ["Queue ID:", message.queue],
    ["Queue Offset:", message.queueOffset],
    ["CommitLog Offset:", message.commitLogOffset],
    ["Reconsume Times:", message.reconsumed],
    ["Born Timestamp:", timeText(message.bornAt)],
    ["Store Timestamp:", timeText(message.storedAt)],
    ["Born Host:", host(message.bornHost)],
    ["Store Host:", host(message.storeHost)],
    ["System Flag:", message.sysFlag],
    ["Properties:", `{${[...properties].map((pair) => pair.join("=")).join(", ")}}`],
    ["Message Body:", new TextDecoder().decode(plainBody(message))],
  ];
  for (const [name, value] of lines) print(`${name.padEnd(20)} ${value}`);
}

async function queryById(admin: Admin, options: Options): Promise<void> {
  const id = required(options, "i");
  const commitLogOffset = commitLogOffsetOf(id);
  if (commitLogOffset === undefined)
    throw new UsageError("-i must be the id that the broker assigned: 32 hexadecimal digits");
  const topic = required(options, "t");
  const seen: StoredMessage[] = [];
  // Every group has its own offsets, and the address in the id may be out of date.
  await admin.eachLeader(topic, async ({ address }) => {
    const fields = { topic, offset: String(commitLogOffset) };
    const { code, body } = await admin.client.send(address, requests.viewMessageById, fields);
    const [message] = code === responseCodes.success ? decodeMessages(body) : [];
    if (message?.topic === topic && messageId(message.storeHost, commitLogOffset) === id.toUpperCase())
      seen.push(message);
  });
  if (seen.length === 0) throw new LogError("unavailable", `topic ${topic} has no message ${id}`);
  for (const message of seen) await show(message);
}

/** Finds messages by key, or by the id that their producer assigned. */
async function found(admin: Admin, options: Options, key: string): Promise<readonly StoredMessage[]> {
  const topic = required(options, "t");
  const fields = {
    topic,
    key,
    maxNum: options.get("m") ?? "64",
    beginTimestamp: options.get("b") ?? "0",
    endTimestamp: options.get("e") ?? String(Number.MAX_SAFE_INTEGER - 1),
  };
  const messages: StoredMessage[] = [];
  let why: string | undefined;
  await admin.eachLeader(topic, async ({ address }) => {
    const { code, remark, body } = await admin.client.send(address, requests.queryMessage, fields);
    if (code === responseCodes.success) messages.push(...decodeMessages(body));
    else if (code === responseCodes.notFound || code === responseCodes.noTopic) why = remark;
    else throw new LogError("unavailable", `${address} cannot be searched: ${remark ?? `code ${code}`}`);
  });
  if (messages.length === 0) throw new LogError("unavailable", why ?? "there is no such message");
  return messages;
}

async function queryByKey(admin: Admin, options: Options): Promise<void> {
  const row = (id: string, queue: string, offset: string): void =>
    print(`${id.padEnd(50)} ${queue.padStart(4)} ${offset.padStart(40)}`);
  const messages = await found(admin, options, required(options, "k"));
  row("#Message ID", "#QID", "#Offset");
  for (const message of messages)
    row(uniqueIdOf(message), String(message.queue), String(message.queueOffset));
}

export const messageCommands: AdminCommands = {
  sendMessage: {
    about: "send one message",
    options: [
      namesrv,
      topicOption,
      option("p", "body", "text", "the message; required"),
      option("k", "key", "text", "its key"),
      option("c", "tags", "text", "its tag"),
      option("i", "qid", "number", "its queue"),
    ],
    run: sendMessage,
  },
  consumeMessage: {
    about: "show a topic's messages, oldest first",
    options: [
      namesrv,
      topicOption,
      option("c", "MessageNumber", "number", "the maximum number; 128 by default"),
    ],
    run: consumeMessage,
  },
  printMsg: {
    about: "show a topic's messages by time and tag",
    options: [
      namesrv,
      topicOption,
      option("s", "subExpression", "tags", "such as A || B; all by default"),
      option("b", "beginTimestamp", "time", "stored at or after: milliseconds, or yyyy-MM-dd#HH:mm:ss:SSS"),
      option("e", "endTimestamp", "time", "stored at or before; now by default"),
      option("d", "printBody", "true|false", "true by default"),
    ],
    run: printMessages,
  },
  queryMsgByOffset: {
    about: "show a message by its position in a queue",
    options: [
      namesrv,
      topicOption,
      option("b", "brokerName", "name", "the broker group; required"),
      option("i", "queueId", "number", "the queue; required"),
      option("o", "offset", "number", "the offset; required"),
    ],
    run: queryByOffset,
  },
  queryMsgById: {
    about: "show a message by the id that its broker assigned",
    options: [namesrv, topicOption, option("i", "msgId", "id", "the id; required")],
    run: queryById,
  },
  queryMsgByUniqueKey: {
    about: "show a message by the id that its producer assigned",
    options: [namesrv, topicOption, option("i", "msgId", "id", "the id; required")],
    run: async (admin, options) => {
      for (const message of await found(admin, options, required(options, "i"))) await show(message);
    },
  },
  queryMsgByKey: {
    about: "list messages by key",
    options: [
      namesrv,
      topicOption,
      option("k", "msgKey", "key", "the key; required"),
      option("b", "beginTimestamp", "ms", "stored at or after this time"),
      option("e", "endTimestamp", "ms", "stored at or before this time"),
      option(
        "m",
        "maxNum",
        "number",
        "the maximum number for each broker group, newest first; at most 64, the default, and at most 8 MiB",
      ),
    ],
    run: queryByKey,
  },
};
