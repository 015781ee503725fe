import { setTimeout as pause } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { LogError } from "../../../../core/base/errors.ts";
import { mebibyte } from "../../../../core/base/units.ts";
import {
  isWritable,
  routeOfMessageGroup,
  type TopicRoute,
} from "../../../../core/broker/client/topic-route.ts";
import { bodyBytesMax, propertiesBytesMax } from "../../../../core/broker/limits.ts";
import { RoundRobin } from "../../../../core/broker/produce/round-robin.ts";
import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { commitLogOffsetOf } from "../../../../core/broker/protocol/message.ts";
import type { RemotingCommand } from "../../../../core/broker/protocol/remoting.ts";
import { bytesOf } from "../../../../core/broker/protocol/shapes.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import type { BrokerRoutes } from "./broker-routes.ts";
import {
  codes,
  faultOf,
  leaderTimeouts,
  ok,
  overall,
  refusal,
  runConcurrently,
  type Status,
  statusOf,
} from "./grpc-status.ts";
import { type GrpcTransactions, transactionIdOf } from "./grpc-transactions.ts";
import { type ClientMessage, encodings, messageTypes, msOf, storedProperties } from "./message-format.ts";

const busyDelayMsMin = 100;
const busyRetryMsMax = 800;

/** The limit on the total size of a request's bodies, after decompression. */
const requestBytesMax = 16 * mebibyte;

interface Prepared {
  readonly message: ClientMessage;
  readonly body: Uint8Array;
  readonly properties: string;
}

interface Sent {
  readonly status: Status;
  readonly messageId?: string;
  readonly transactionId?: string;
  readonly offset?: number;
}

/** Forwards messages from gRPC producers to the leaders of broker groups. */
export class GrpcSends {
  readonly bodyBytesMax: number;
  private readonly routes: BrokerRoutes;
  private readonly transactions: GrpcTransactions;
  private readonly roundRobin = new RoundRobin();

  constructor(routes: BrokerRoutes, transactions: GrpcTransactions, bodyBytesMax: number) {
    this.bodyBytesMax = bodyBytesMax;
    this.transactions = transactions;
    this.routes = routes;
  }

  /** Each message gets its own status. If any message is invalid, none is sent. */
  async send(
    { messages, caller }: { readonly messages: readonly ClientMessage[] } & FromCaller,
    client: string,
  ): Promise<object> {
    const prepared: Prepared[] = [];
    let bytes = 0;
    for (const message of messages) {
      const send = prepare(message, this.bodyBytesMax, requestBytesMax - bytes);
      if ("code" in send) return { status: send, entries: messages.map(() => ({ status: send })) };
      bytes += send.body.length;
      prepared.push(send);
      if (message.systemProperties.messageType === messageTypes.transaction)
        this.transactions.began(client, message.topic.name);
    }
    // Send the messages of a message group one at a time, so that a retry cannot reorder them.
    const sequences = new Map<string | number, Prepared[]>();
    for (const [at, send] of prepared.entries()) {
      const key = send.message.systemProperties.messageGroup || at;
      const sequence = sequences.getOrInsertComputed(key, () => []);
      sequence.push(send);
    }
    const results = new Map<Prepared, Sent>();
    await runConcurrently([...sequences.values()], async (sequence) => {
      for (const send of sequence) {
        const sent = await this.sendOne(send, caller);
        results.set(send, sent);
        if (sent.status.code !== codes.ok) return sent.status;
      }
      return ok;
    });
    const skipped = {
      status: refusal(codes.unavailable, "not sent, because an earlier message of the request failed"),
    };
    const entries = prepared.map((send) => results.get(send) ?? skipped);
    return { status: overall(entries), entries };
  }

  private async sendOne(
    { message, body, properties }: Prepared,
    caller: FromCaller["caller"],
  ): Promise<Sent> {
    const { name: topic } = message.topic;
    const { messageId, bornTimestamp, messageGroup, messageType } = message.systemProperties;
    const fields = {
      a: "grpc-proxy",
      b: topic,
      e: "-1",
      f: "0",
      g: String(msOf(bornTimestamp)),
      h: "0",
      i: properties,
    };
    try {
      const routes = await this.routes.routes(topic);
      if (routes.length === 0) return { status: refusal(codes.noTopic, `no broker has the topic ${topic}`) };
      if (!routes.some(isWritable) && !(await this.routes.routes(topic, true)).some(isWritable))
        return {
          status: refusal(codes.forbidden, `topic ${topic} does not accept messages in any broker group`),
        };
      let chosen: TopicRoute | undefined;
      const choose = (some: readonly TopicRoute[]): TopicRoute | undefined => {
        chosen = this.choose(topic, some, messageGroup);
        return chosen;
      };
      const request = { code: requests.sendMessageV2, fields, body, caller };
      const answer = await retryWhileBusy((msMax) =>
        this.routes.sendToLeader(topic, choose, request, { msMax, responseMsMax: msMax }),
      );
      if (answer.code !== responseCodes.success) return { status: statusOf(answer) };
      return {
        status: ok,
        messageId,
        transactionId:
          messageType === messageTypes.transaction
            ? transactionIdOf(chosen?.name ?? "", commitLogOffsetOf(answer.fields["msgId"] ?? "") ?? 0)
            : messageId,
        offset: Number(answer.fields["queueOffset"]),
      };
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      return { status: faultOf(error) };
    }
  }

  /** Messages without a message group go round-robin to the writable groups that have a leader. */
  private choose(
    topic: string,
    routes: readonly TopicRoute[],
    messageGroup: string | undefined,
  ): TopicRoute | undefined {
    if (messageGroup) return routeOfMessageGroup(routes, messageGroup);
    const led = routes.filter((route) => isWritable(route) && route.leader !== undefined);
    this.roundRobin.advance(topic);
    return led[this.roundRobin.peek(topic, led.length)];
  }
}

/** @returns the message in the broker's format, or the reason for rejecting it. */
function prepare(message: ClientMessage, bytesMax: number, bytesLeft: number): Prepared | Status {
  const { messageType } = message.systemProperties;
  if (messageType > messageTypes.transaction)
    return refusal(
      codes.unsupported,
      "only normal, ordered, delayed and transactional messages are supported",
    );
  const body = plainBody(message);
  if (body === "corrupt") return refusal(codes.badRequest, "the body is marked as gzip, but is not");
  if (body === "too-large" || body.length > Math.min(bytesMax, bytesLeft))
    return refusal(
      codes.tooLarge,
      `a message is limited to ${bytesMax} bytes, and a request to ${requestBytesMax}`,
    );
  const properties = storedProperties(message);
  if (properties === undefined)
    return refusal(codes.badRequest, "properties must not contain the characters U+0001 and U+0002");
  if (bytesOf(properties) > propertiesBytesMax)
    return refusal(
      codes.propertiesTooLarge,
      `the properties, tag, keys and message group are limited to ${propertiesBytesMax} bytes in total`,
    );
  return { message, body, properties };
}

function plainBody({ body, systemProperties }: ClientMessage): Uint8Array | "too-large" | "corrupt" {
  if (systemProperties.bodyEncoding !== encodings.gzip) return body;
  try {
    return gunzipSync(body, { maxOutputLength: bodyBytesMax });
  } catch (error) {
    return error instanceof RangeError ? "too-large" : "corrupt";
  }
}

/**
 * Rides out a short burst. A later attempt could not finish within the producer's timeout, so a lasting overload is
 * reported to the producer.
 */
async function retryWhileBusy(send: (msMax: number) => Promise<RemotingCommand>): Promise<RemotingCommand> {
  const startedAt = performance.now();
  for (let delayMs = busyDelayMsMin; ; delayMs *= 2) {
    const answer = await send(leaderTimeouts.msMax - Math.floor(performance.now() - startedAt));
    const isTooLate = performance.now() + delayMs - startedAt > busyRetryMsMax;
    if (answer.code !== responseCodes.systemBusy || isTooLate) return answer;
    await pause(delayMs);
  }
}
