import type { Task } from "../../core/base/task.ts";
import { requests, responseCodes } from "../../core/broker/codes.ts";
import { toJson } from "../../core/broker/entries.ts";
import type { Fields } from "../../core/broker/remoting.ts";
import type { ServiceWorld } from "../service.ts";
import type { BrokerClient } from "./client.ts";

type Invalid = readonly [what: string, code: number, fields: Fields, body?: unknown];

const invalidRequests = (topic: string): readonly Invalid[] => [
  ["properties of 36,000 bytes", requests.sendMessageV2, { b: topic, i: `note\u0001${"订".repeat(12_000)}` }],
  ["a send to a queue that does not exist", requests.sendMessageV2, { b: topic, e: "99" }],
  ["a truncated batch", requests.sendBatch, { b: topic }, "x"],
  ["a lock of null", requests.lockQueues, {}, { mqSet: [null] }],
  ["a heartbeat with a null group", requests.heartBeat, {}, { clientID: "c", consumerDataSet: [null] }],
  [
    "a pop of half a message",
    requests.popMessage,
    { consumerGroup: "g", topic, invisibleTime: "1", maxMsgNums: "0.5" },
  ],
  [
    "an offset of 1e300",
    requests.updateConsumerOffset,
    { consumerGroup: "g", topic, queueId: "0", commitOffset: "1e300" },
  ],
];

/** Sends the invalid requests in turn. Any exception that one of them causes fails the run automatically. */
export function* sendInvalidRequest(
  world: ServiceWorld,
  client: BrokerClient,
  { topic, turn }: { readonly topic: string; readonly turn: number },
): Task<void> {
  const all = invalidRequests(topic);
  const [what, code, fields, body = ""] = all[turn % all.length] as Invalid;
  if ((yield* client.send(code, fields, toJson(body))).code !== responseCodes.success) return;
  world.fail({
    checker: "invalid-request-is-refused",
    kind: "safety",
    message: `${what} was accepted`,
    explanation: "A broker checks each request before it acts on it.",
  });
}
