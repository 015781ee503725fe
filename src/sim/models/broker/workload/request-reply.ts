import type { Task } from "../../../../core/base/task.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { propertiesText } from "../model/messages.ts";
import { longSendNames } from "../monitor/sends.ts";
import type { BrokerClient } from "./client.ts";
import { producerIds, replyTopic } from "./names.ts";

/** Sends replies to other clients, and confirms, refuses or ignores those that it receives. */
export function exchangeReplies(client: BrokerClient): void {
  const { dice } = client;
  client.handlers.set(requests.pushReply, (_, respond) => {
    if (!dice.oneIn(10)) respond({ code: dice.oneIn(8) ? 1 : 0 });
  });
  let count = 0;
  client.repeat(2_000, function* (): Task<void> {
    const key = `${client.host.name}-reply-${count++}`;
    const requester = dice.oneIn(15) ? {} : { REPLY_TO_CLIENT: dice.pick(producerIds) };
    const short = {
      b: replyTopic,
      c: "TBW102",
      h: dice.below(3),
      i: propertiesText({ UNIQ_KEY: key, CORRELATION_ID: key, ...requester }),
    };
    const long = Object.fromEntries(
      Object.entries(short).map(([name, value]) => [longSendNames[name], value]),
    );
    const form = dice.oneIn(3)
      ? { code: requests.sendReply, fields: long }
      : { code: requests.sendReplyV2, fields: short };
    yield* client.send({ ...form, body: utf8(key) });
  });
}
