import type { Task } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { type Properties, propertiesText, readMessages } from "../model/messages.ts";
import type { BrokerClient } from "./client.ts";
import { quietTopic } from "./names.ts";

/** A topic that the account "trusted" may not read, and a group that it may join. */
const [topic, group] = ["order", "pull-a"];
const resizedTopic = "resized";

/** Sequences that random requests seldom form. The monitors check the responses. */
export class Lifecycles {
  private readonly client: BrokerClient;
  private count = 0;
  /** The ids of its delayed messages. */
  private readonly delayed: number[] = [];

  constructor(client: BrokerClient) {
    this.client = client;
  }

  start(): void {
    const { client } = this;
    client.repeat(2_500, () => this.outliveTopic());
    client.repeat(1_500, () => this.outliveRetention());
    client.repeat(1_500, () => this.outliveQueues());
    if (client.clients.setup.hasAcl) client.repeat(1_500, () => this.readDeadLetter());
  }

  /** @returns the message's commit log offset and key; undefined unless it is acknowledged. */
  private *send(to: string, properties: Properties = {}): Task<{ offset: number; key: string } | undefined> {
    const key = `lifecycle-${this.count++}`;
    const { dice } = this.client;
    const e = to === resizedTopic ? dice.pick([-1, -1, 1, 2]) : 0;
    const order = e < 0 && dice.oneIn(2) ? { __SHARDINGKEY: `group-${dice.below(8)}` } : {};
    const { code, fields } = yield* this.client.send({
      code: requests.sendMessageV2,
      fields: { b: to, c: "TBW102", d: 1, e, i: propertiesText({ UNIQ_KEY: key, ...order, ...properties }) },
      body: utf8(key),
    });
    return code === 0 ? { offset: Number.parseInt(fields["msgId"]?.slice(16) ?? "", 16), key } : undefined;
  }

  /** Begins a transaction and sends a delayed message, and returns to both after `meanwhile`. */
  private *waitThrough(to: string, delayMs: number, meanwhile: Task<void>): Task<void> {
    const { client } = this;
    const delayed = yield* this.send(to, { TIMER_DELAY_MS: String(delayMs) });
    const half = yield* this.send(to, {
      TRAN_MSG: "true",
      PGROUP: "patient",
      CHECK_IMMUNITY_TIME_IN_SECONDS: "30",
    });
    yield* meanwhile;
    if (delayed !== undefined) this.delayed.push(delayed.offset);
    for (const offset of this.delayed.slice(-6))
      client.fork(client.send({ code: requests.viewMessageById, fields: { offset } }));
    if (half === undefined) return;
    const fields = {
      producerGroup: "patient",
      msgId: half.key,
      commitLogOffset: half.offset,
      commitOrRollback: 8,
    };
    yield* client.send({ code: requests.endTransaction, fields });
  }

  private outliveRetention(): Task<void> {
    const { client } = this;
    const delayMs = Math.min(client.clients.setup.delayMsMax, client.spanMs(8_000));
    return this.waitThrough(quietTopic, delayMs, this.popAndPause());
  }

  private *popAndPause(): Task<void> {
    const { client } = this;
    const fields = {
      consumerGroup: "pop-a",
      topic: quietTopic,
      maxMsgNums: 4,
      invisibleTime: client.spanMs(6_000),
    };
    yield* client.send({ code: requests.popMessage, fields });
    yield* client.pause(client.dice.below(4_000) * millisecond);
  }

  private *outliveQueues(): Task<void> {
    const { client } = this;
    yield* client.send({ code: requests.deleteTopicInBroker, fields: { topic: resizedTopic } });
    yield* this.resize(4, 4);
    yield* this.waitThrough(resizedTopic, client.spanMs(client.dice.pick([100, 600])), this.raceResizes());
  }

  private *resize(readQueueNums: number, writeQueueNums: number): Task<void> {
    const fields = { topic: resizedTopic, readQueueNums, writeQueueNums };
    yield* this.client.send({ code: requests.createTopic, fields });
  }

  /** Changes the queues at the same time as sends, and consumes a part of the messages in between. */
  private *raceResizes(): Task<void> {
    const { client } = this;
    const { dice } = client;
    const consumer = { consumerGroup: "pop-a", topic: resizedTopic };
    for (let round = 0; round < 3; round++) {
      if (dice.oneIn(2)) client.fork(this.sendToResized());
      client.fork(this.resize(1 + dice.below(4), 1 + dice.below(4)));
      yield* this.sendToResized();
      const { fields } = yield* client.send({
        code: requests.popMessage,
        fields: { ...consumer, maxMsgNums: 4, invisibleTime: client.spanMs(1_000) },
      });
      for (const extraInfo of fields["receipts"]?.split(" ") ?? [])
        if (!dice.oneIn(4))
          yield* client.send({ code: requests.ackMessage, fields: { ...consumer, extraInfo } });
    }
  }

  private *sendToResized(): Task<void> {
    yield* this.send(resizedTopic);
  }

  private outliveTopic(): Task<void> {
    return this.waitThrough(topic, this.client.spanMs(1_500), this.replaceTopic());
  }

  /** A consumer keeps its position and a failed message while the topic is deleted and created again. */
  private *replaceTopic(): Task<void> {
    const { client } = this;
    const queue = { consumerGroup: client.dice.pick([group, "TOOLS_CONSUMER"]), topic, queueId: 0 };
    const pull = {
      code: requests.pullMessage,
      fields: { ...queue, queueOffset: 1, sysFlag: 4, subscription: "*" },
    };
    const failed = yield* this.send(topic);
    yield* client.send(pull);
    yield* client.send({ code: requests.deleteTopicInBroker, fields: { topic } });
    yield* this.send(topic);
    if (client.dice.oneIn(3))
      yield* client.send({ code: requests.updateConsumerOffset, fields: { ...queue, commitOffset: 1 } });
    yield* client.send(pull);
    yield* client.send({ ...pull, fields: { ...pull.fields, queueId: 3, queueOffset: 50 } });
    if (failed !== undefined)
      yield* client.send({ code: requests.sendMessageBack, fields: { group, offset: failed.offset } });
  }

  /** An account looks for a dead letter from a topic that it may not read, in every way. */
  private *readDeadLetter(): Task<void> {
    const { client } = this;
    const sent = yield* this.send(topic, { RETRY_TOPIC: quietTopic });
    if (sent === undefined) return;
    yield* client.send({
      code: requests.sendMessageBack,
      fields: { group, offset: sent.offset, delayLevel: -1 },
    });
    const search = { topic: `%DLQ%${group}`, key: sent.key };
    const [letter] = readMessages((yield* client.send({ code: requests.queryMessage, fields: search })).body);
    if (letter === undefined) return;
    const { queueOffset, commitLogOffset: offset } = letter;
    const consumer = { consumerGroup: "pop-a", topic: search.topic, maxMsgNums: 32 };
    for (const { code, fields } of [
      { code: requests.queryMessage, fields: search },
      { code: requests.viewMessageById, fields: { offset } },
      { code: requests.sendMessageBack, fields: { group, offset } },
      {
        code: requests.pullMessage,
        fields: { ...consumer, queueId: 0, queueOffset, sysFlag: 4, subscription: "*" },
      },
      { code: requests.popMessage, fields: { ...consumer, invisibleTime: client.spanMs(1_000) } },
    ])
      yield* client.send({ code, fields: { ...fields, AccessKey: "trusted" } });
  }
}
