import type { Task } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Fields } from "../model/frames.ts";
import { readMessages } from "../model/messages.ts";
import type { BrokerClient } from "./client.ts";
import { anyFilter, bulkTopic, mainTopic, passingTopics, quietTopic } from "./names.ts";

/** A consumer that pops messages, and acknowledges, returns, extends or forgets each one. */
export class PopConsumer {
  private readonly client: BrokerClient;

  constructor(client: BrokerClient) {
    this.client = client;
  }

  start(): void {
    const { client } = this;
    const { dice } = client;
    client.repeat(200, () => this.consume("pop-a", mainTopic, dice.pick([1, 4, 8, 100, undefined])));
    client.repeat(400, () => this.consume("a", dice.pick([mainTopic, quietTopic, ...passingTopics]), 3));
    client.repeat(700, () => this.consume("pop-a", bulkTopic, dice.pick([2, 32])));
    client.repeat(900, () => this.pullInstead(dice.pick([mainTopic, mainTopic, bulkTopic, "%RETRY%pop-a"])));
    client.repeat(1_500, () => this.consume("pop-a", "%DLQ%pop-a", 2));
    client.repeat(1_500, () => this.count());
    client.repeat(8_000, () => this.failRepeatedly());
  }

  private *consume(consumerGroup: string, topic: string, maxMsgNums: number | undefined): Task<void> {
    const { client } = this;
    const { dice } = client;
    if (dice.oneIn(60)) return client.disconnect();
    const filter = consumerGroup === "a" || dice.oneIn(10) ? anyFilter(dice) : undefined;
    const fields = {
      consumerGroup,
      topic,
      maxMsgNums,
      invisibleTime: dice.oneIn(15) ? dice.below(3) : client.spanMs(1_500),
      pollTime: dice.oneIn(5) ? undefined : client.spanMs(700),
      awaitResume: dice.pick([undefined, "true"]),
      exp: filter?.subString,
      expType: filter?.expressionType,
      maxReconsumeTimes: dice.oneIn(8) ? dice.pick([-1, 0, 1, 30]) : undefined,
    };
    const withdrawable = dice.oneIn(8) && {
      popId: String(dice.below(2 ** 30)),
      longPollTime: client.spanMs(1_400),
    };
    if (withdrawable) client.fork(this.withdraw({ consumerGroup, topic, popId: withdrawable.popId }));
    const named = !withdrawable &&
      dice.oneIn(3) && { popId: `named-${dice.below(2 ** 30)}`, reportsLoss: "true" };
    const request = { code: requests.popMessage, fields: { ...fields, ...withdrawable, ...named } };
    if (named && dice.oneIn(3)) {
      client.fork(client.send(request));
      return yield* this.reportLoss({ consumerGroup, topic, popId: named.popId, isLost: "true" });
    }
    const response = yield* client.send(request);
    const receipts = response.fields["receipts"]?.split(" ") ?? [];
    if (receipts.length > 1 && dice.oneIn(5)) {
      const some = [...receipts.splice(1), ...receipts.slice(0, dice.below(2))];
      client.fork(
        client.send({
          code: requests.ackMessages,
          fields: { consumerGroup, topic, receipts: some.join(" ") },
        }),
      );
    }
    // Acknowledgements leave a few milliseconds apart: a simulated leader admits only a few appends at a time.
    for (const [at, extraInfo] of receipts.entries())
      client.fork(this.process({ consumerGroup, topic, extraInfo }, 8 * at));
  }

  /** The pop may be waiting, in flight or answered, and a report may be repeated. */
  private *reportLoss(fields: Fields): Task<void> {
    const { client } = this;
    const { dice } = client;
    yield* client.pause(dice.below(dice.pick([3, 30, 600])) * millisecond);
    const report = { code: requests.withdrawPop, fields };
    if (dice.oneIn(2)) client.fork(client.send(report));
    yield* client.sendToLeader(report);
  }

  private *withdraw(fields: Fields): Task<void> {
    yield* this.client.pause(this.client.dice.below(500) * millisecond);
    yield* this.client.send({ code: requests.withdrawPop, fields });
  }

  private *process(receipt: Fields, afterMs: number): Task<void> {
    const { client } = this;
    const { dice } = client;
    yield* client.pause((afterMs + (dice.oneIn(5) ? dice.below(1_000) : 0)) * millisecond);
    for (let steps = dice.pick([0, 1, 1, 1, 1, 1, 1, 2]); steps > 0; steps--) {
      const invisibleTime = dice.pick([0, client.spanMs(1_500)]);
      if (dice.oneIn(5)) {
        const change = {
          code: requests.changeInvisibleTime,
          fields: { ...receipt, invisibleTime, retry: dice.pick([undefined, "true"]) },
        };
        // A repetition in the same millisecond sets the deadline that the message already has.
        if (invisibleTime % 2 === 1) client.fork(client.send(change));
        yield* client.send(change);
      } else if (dice.oneIn(receipt["topic"] === "%DLQ%pop-a" ? 2 : 200))
        yield* client.send({ code: requests.replayDeadLetter, fields: receipt });
      else
        yield* client.send({
          code: dice.oneIn(12) ? requests.sendMessageBack : requests.ackMessage,
          fields: receipt,
        });
    }
  }

  /** Continues the group's work on one queue as a remoting consumer, which sends some messages back. */
  private *pullInstead(topic: string): Task<void> {
    const { client } = this;
    const { dice } = client;
    const queue = { consumerGroup: "pop-a", topic, queueId: topic === mainTopic ? dice.below(4) : 0 };
    const start = (yield* client.send({ code: requests.queryConsumerOffset, fields: queue })).fields[
      "offset"
    ];
    if (start === undefined) return;
    const pull = {
      ...queue,
      queueOffset: start,
      maxMsgNums: dice.pick([1, 2, 32]),
      sysFlag: 4,
      subscription: "*",
    };
    const { fields, body } = yield* client.send({ code: requests.pullMessage, fields: pull });
    for (const { commitLogOffset: offset } of readMessages(body).slice(0, dice.below(4)))
      yield* client.send({
        code: requests.sendMessageBack,
        fields: { group: "pop-a", offset, delayLevel: 1 },
      });
    const commitOffset = fields["nextBeginOffset"];
    if (commitOffset !== undefined && !dice.oneIn(3))
      yield* client.send({ code: requests.updateConsumerOffset, fields: { ...queue, commitOffset } });
  }

  private *count(): Task<void> {
    const topic = this.client.dice.pick([mainTopic, mainTopic, bulkTopic, ...passingTopics]);
    yield* this.client.send({ code: requests.getGroupCounts, fields: { topic } });
  }

  /** Never acknowledges, until a message is out of attempts. */
  private *failRepeatedly(): Task<void> {
    const fields = {
      consumerGroup: "failing",
      topic: mainTopic,
      maxMsgNums: 1 + this.client.dice.below(2),
      invisibleTime: 0,
    };
    for (let left = 20; left > 0 && !this.client.clients.isFinished; left--)
      yield* this.client.send({ code: requests.popMessage, fields });
  }
}
