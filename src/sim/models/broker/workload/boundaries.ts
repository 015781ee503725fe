import { concatBytes } from "../../../../core/base/bytes.ts";
import type { Task } from "../../../../core/base/task.ts";
import { mebibyte, millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { json, noBytes, u32 } from "../model/frames.ts";
import { entryBytesMax } from "../monitor/sends.ts";
import type { BrokerClient, Request } from "./client.ts";
import { mainTopic, quietTopic } from "./names.ts";
import { batchPart } from "./producers.ts";

/** A request that must be refused with this code. */
export const invalid = (
  refusal: number,
  code: number,
  fields: Request["fields"],
  body: Uint8Array = noBytes,
): Request => ({
  code,
  fields: { ...fields, invalid: refusal },
  body,
});

const topic = mainTopic;
const long = (length: number): string => "x".repeat(length);
const queue = { consumerGroup: "pull-a", topic, queueId: 0 };
const pop = { consumerGroup: "a", topic: quietTopic, invisibleTime: 1 };
const receipt = { ...pop, extraInfo: "0:999999:1" };
const twelveHoursMs = 43_200_000;
/** A retry topic has one queue, and accepts a send even before it exists. */
const sent = { b: "%RETRY%edge", e: 0 };

/** Requests at a limit, which the model checks as usual, and requests just past it or malformed. */
const edgeCases = (): readonly Request[] => [
  invalid(13, requests.sendMessageV2, { b: topic, i: `note\u0001${"订".repeat(10_921)}` }),
  invalid(13, requests.sendMessage, { topic, properties: `note\u0001${long(32_763)}` }),
  invalid(13, requests.sendMessageV2, { b: long(128), c: "TBW102" }),
  invalid(13, requests.sendMessageV2, { b: "a@b", c: "TBW102" }),
  invalid(13, requests.sendMessageV2, { b: "new", c: "TBW102", d: 1.5 }),
  invalid(13, requests.sendMessageV2, { b: topic, j: -1 }),
  { code: requests.sendMessageV2, fields: { b: long(127), c: "TBW102", d: 1 } },
  { code: requests.deleteTopicInBroker, fields: { topic: long(127) } },
  { code: requests.createTopic, fields: { topic: long(127), readQueueNums: 1, writeQueueNums: 1_024 } },
  invalid(1, requests.createTopic, { topic: "new", readQueueNums: 1_025 }),
  invalid(1, requests.createTopic, { topic: "new", writeQueueNums: 0 }),
  invalid(1, requests.createTopic, { topic: "new", perm: 8 }),
  invalid(1, requests.createTopic, { topic: "" }),
  invalid(1, requests.createConsumerGroup, {}, json({ groupName: "g", consumeEnable: "yes" })),
  invalid(1, requests.createConsumerGroup, {}, json({ groupName: "g", retryMaxTimes: -1 })),
  invalid(1, requests.resetOffset, { group: "pull-a", topic }),
  invalid(1, requests.lockQueues, {}, json({ mqSet: [null] })),
  invalid(1, requests.lockQueues, {}, json({ mqSet: [{ topic, queueId: -1 }] })),
  invalid(1, requests.unlockQueues, {}, utf8("{")),
  invalid(1, requests.heartBeat, {}, json({ clientID: "c", consumerDataSet: [null] })),
  invalid(
    1,
    requests.heartBeat,
    {},
    json({ clientID: "c", consumerDataSet: [{ groupName: "g", consumeType: {} }] }),
  ),
  invalid(1, requests.heartBeat, {}, json({ clientID: "c", consumerDataSet: {} })),
  invalid(13, requests.popMessage, { ...pop, maxMsgNums: 0.5 }),
  invalid(13, requests.popMessage, { ...pop, invisibleTime: -1 }),
  invalid(13, requests.popMessage, { ...pop, consumerGroup: long(121) }),
  invalid(13, requests.changeInvisibleTime, { ...receipt, invisibleTime: twelveHoursMs + 1 }),
  { code: requests.changeInvisibleTime, fields: { ...receipt, invisibleTime: twelveHoursMs } },
  { code: requests.ackMessage, fields: { ...receipt, consumerGroup: long(120) } },
  { code: requests.sendMessageBack, fields: receipt },
  invalid(24, requests.ackMessage, { ...receipt, extraInfo: "0:1" }),
  invalid(1, requests.sendMessageBack, { ...receipt, extraInfo: "0:x:1" }),
  invalid(1, requests.sendMessageBack, { offset: 1 }),
  invalid(1, requests.updateConsumerOffset, { ...queue, commitOffset: "1e300" }),
  invalid(1, requests.updateConsumerOffset, { ...queue, commitOffset: -1 }),
  invalid(1, requests.updateConsumerOffset, { ...queue, consumerGroup: "a@b", commitOffset: 1 }),
  invalid(1, requests.updateConsumerOffset, { ...queue, queueId: 65_536, commitOffset: 1 }),
  {
    code: requests.updateConsumerOffset,
    fields: { ...queue, queueId: 65_535, commitOffset: Number.MAX_SAFE_INTEGER },
  },
  invalid(1, requests.pullMessage, queue),
  invalid(1, requests.pullMessage, { ...queue, queueOffset: 0, queueId: -1 }),
  invalid(1, requests.getTopicStats, { topic: long(256) }),
  { code: requests.getTopicStats, fields: { topic: long(255) } },
  invalid(1, requests.viewMessageById, { offset: -1 }),
  invalid(3, requests.resetClientOffset, {}),
  invalid(3, requests.getRouteOfTopic, { topic }),
  invalid(13, requests.sendBatch, { b: topic, c: "TBW102" }),
  invalid(
    13,
    requests.sendBatch,
    { b: topic, c: "TBW102" },
    concatBytes([batchPart(0, utf8("a"), noBytes), u32(1)]),
  ),
  invalid(
    13,
    requests.sendBatch,
    { b: topic, c: "TBW102" },
    batchPart(0, noBytes, new Uint8Array(11_000).fill(0xff)),
  ),
];

/** Sends each edge case in turn. An exception that one of them causes fails the run. */
export function sendEdgeCases(client: BrokerClient): void {
  const { dice } = client;
  const cases = edgeCases();
  let next = dice.below(cases.length);
  client.repeat(150, () => client.send(cases[next++ % cases.length] as Request));
  client.repeat(5_000, function* (): Task<void> {
    const frame = dice.pick([new Uint8Array(2), u32(99), u32(0x200_0000), concatBytes([u32(2), utf8("{}")])]);
    client.write(dice.pick([...client.brokers, ...client.nameServers]), frame);
    yield* client.pause(1);
  });
}

/** Sends a message at the size limit, or just past it. The simulated log refuses one that the broker accepts. */
export function* sendLargest(client: BrokerClient): Task<void> {
  const overhead = 3 + '{"queues":1}'.length + 91 + sent.b.length;
  const largest = entryBytesMax - overhead;
  const bytes = client.dice.pick([largest, largest + 1, largest + 1, 4 * mebibyte + 1]);
  const request = { code: requests.sendMessageV2, fields: sent, body: new Uint8Array(bytes) };
  const marked = bytes > 4 * mebibyte ? invalid(13, request.code, sent, request.body) : request;
  for (let attempts = 0; attempts < 8 && !client.clients.isFinished; attempts++) {
    if ((yield* client.sendToLeader(marked)).code === 13) return;
    yield* client.pause(500 * millisecond);
  }
}
