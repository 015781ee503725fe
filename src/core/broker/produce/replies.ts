import { type Micros, millisecond, second } from "../../base/units.ts";
import type { WireConnection } from "../../io/wire.ts";
import type { BrokerContext } from "../context.ts";
import { requests, responseCodes } from "../protocol/codes.ts";
import { joinProperties, propertiesOf } from "../protocol/message.ts";
import type { Fields, RemotingCommand } from "../protocol/remoting.ts";
import { type RemotingResponse, type Reply, refuse } from "../protocol/remoting-server.ts";
import { shortSendNames } from "../protocol/request-rules.ts";
import { InvalidRequest } from "../protocol/shapes.ts";
import { hostOf, type Sends } from "./sends.ts";

/** How long a requester may take to confirm a reply. */
const pushTimeout: Micros = 10 * second;
const requesterProperty = "REPLY_TO_CLIENT";

/**
 * Request-reply: stores a reply like any message, and pushes it to the client that sent the request. The
 * replier gets its response once that client has confirmed. @throws InvalidRequest
 */
export function sendReply(
  context: BrokerContext,
  sends: Sends,
  connection: WireConnection,
  request: RemotingCommand,
  reply: Reply,
): void {
  const { clients, clock, address } = context;
  const isLong = request.code === requests.sendReply;
  const field = (name: keyof typeof shortSendNames): string =>
    request.fields[isLong ? name : shortSendNames[name]] ?? "";
  const properties = propertiesOf(field("properties"));
  const id = properties.get(requesterProperty);
  if (id === undefined || field("batch") === "true")
    throw new InvalidRequest(`a reply must be a single message with the property ${requesterProperty}`);
  const undelivered = (why: string): void =>
    reply(refuse(responseCodes.systemError, `cannot push the reply to the client ${id}: ${why}`));
  const notConnected = "it is not connected to this broker";
  if (clients.withId(id) === undefined) return undelivered(notConnected);
  const push = (stored: RemotingResponse): void => {
    if (stored.code !== undefined) return reply(stored);
    const requester = clients.withId(id);
    if (requester === undefined) return undelivered(notConnected);
    const now = String(Math.floor(clock.wall() / millisecond));
    const born = hostOf(connection);
    // The Java client refuses a header that lacks any of these.
    const fields: Fields = {
      producerGroup: request.fields[isLong ? "producerGroup" : "a"] ?? "",
      topic: field("topic"),
      defaultTopic: field("defaultTopic"),
      defaultTopicQueueNums: field("defaultTopicQueueNums") || "0",
      queueId: stored.fields?.["queueId"] ?? "0",
      sysFlag: field("sysFlag") || "0",
      bornTimestamp: field("bornTimestamp") || now,
      flag: field("flag") || "0",
      properties: joinProperties(new Map(properties).set("PUSH_REPLY_TIME", now)),
      reconsumeTimes: field("reconsumeTimes") || "0",
      bornHost: `${born.ip}:${born.port}`,
      storeHost: `${address.ip}:${address.port}`,
      storeTimestamp: now,
    };
    clients.call(
      requester,
      { code: requests.pushReply, fields, body: request.body },
      pushTimeout,
      (answer) => {
        if (typeof answer === "string") undelivered(`it did not confirm (${answer})`);
        else if (answer.code === responseCodes.success) reply(stored);
        else undelivered(`it responded with code ${answer.code}`);
      },
    );
  };
  const code = isLong ? requests.sendMessage : requests.sendMessageV2;
  sends.send(connection, { ...request, code }, Object.assign(push, reply));
}
