import type { Task } from "../../../../core/base/task.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { json } from "../model/frames.ts";
import { readMessages } from "../model/messages.ts";
import type { BrokerClient, Request } from "./client.ts";
import { anyGroup, anyTopic, copyTopic, mainTopic, passingTopics } from "./names.ts";

/** Changes topics and sends the queries of `mqadmin`. */
export class Administrator {
  private readonly client: BrokerClient;
  /** The store time of some message, as an exact bound for queries by time. */
  private storedAt = 0;

  constructor(client: BrokerClient) {
    this.client = client;
  }

  start(): void {
    const { client } = this;
    client.repeat(600, () =>
      client.dice.oneIn(4)
        ? client.call(client.dice.pick(client.brokers), this.change())
        : client.send(this.change()),
    );
    client.repeat(80, () => client.send(this.query()));
    client.repeat(300, () => this.lookUp());
  }

  private change(): Request {
    const { dice } = this.client;
    const topic = dice.oneIn(4) ? dice.pick([copyTopic(dice), "TBW102"]) : dice.pick(passingTopics);
    if (dice.oneIn(2) || topic === "TBW102") return { code: requests.deleteTopicInBroker, fields: { topic } };
    if (dice.oneIn(5)) {
      const config = {
        readQueueNums: 1 + dice.below(4),
        writeQueueNums: 1 + dice.below(4),
        perm: 6,
        order: dice.oneIn(4),
      };
      const topicConfigList = [topic, dice.pick(passingTopics)].map((topicName) => ({
        topicName,
        ...config,
      }));
      return { code: requests.createTopics, body: json({ topicConfigList }) };
    }
    const count = () => dice.pick([1, 2, 3, 4, undefined]);
    const fields = dice.oneIn(4)
      ? {
          topic: mainTopic,
          readQueueNums: dice.pick([3, 4, 4, 5]),
          writeQueueNums: dice.pick([3, 4, 4]),
          attributes: dice.pick(["+force=true", "+force=true", undefined]),
        }
      : {
          topic,
          readQueueNums: count(),
          writeQueueNums: count(),
          perm: dice.pick([6, 6, 7, 4, 2, 0, undefined]),
          ifAbsent: dice.oneIn(6) ? "true" : undefined,
          order: dice.pick(["true", "false", undefined, undefined]),
          attributes: dice.pick(["+message.type=FIFO", "-message.type", "+force=true", "", undefined]),
        };
    return { code: requests.createTopic, fields };
  }

  private time(): number | string {
    const { client } = this;
    return client.dice.pick([
      this.storedAt,
      this.storedAt,
      this.storedAt + 1,
      this.storedAt - 1,
      client.nowMs - client.spanMs(2_000),
      0,
      "9223372036854775807",
    ]);
  }

  private query(): Request {
    const { dice } = this.client;
    const [topic, consumerGroup, queueId] = [anyTopic(dice), anyGroup(dice), dice.pick([0, 0, 1, 2, 3, 9])];
    return dice.pick<Request>([
      { code: requests.getMaxOffset, fields: { topic, queueId } },
      { code: requests.getMinOffset, fields: { topic, queueId } },
      { code: requests.getEarliestStoreTime, fields: { topic, queueId } },
      { code: requests.searchOffsetByTime, fields: { topic, queueId, timestamp: this.time() } },
      { code: requests.queryConsumeQueue, fields: { topic, queueId, index: dice.below(20), count: 3 } },
      { code: requests.getTopicStats, fields: { topic } },
      { code: requests.viewStatistics, fields: { statsName: "TOPIC_PUT_NUMS", statsKey: topic } },
      { code: requests.getTopicConfig, fields: { topic } },
      { code: requests.getGroupsOfTopic, fields: { topic } },
      { code: requests.getTopicsOfGroup, fields: { group: consumerGroup } },
      { code: requests.getConsumeStats, fields: { consumerGroup, topic: dice.pick([topic, undefined]) } },
      { code: requests.getConsumerConnections, fields: { consumerGroup } },
      {
        code: requests.queryConsumerOffset,
        fields: { consumerGroup: dice.pick([consumerGroup, "new"]), topic, queueId },
      },
      {
        code: dice.pick([
          requests.getAllTopicConfig,
          requests.getSystemTopicsOfBroker,
          requests.getBrokerRuntimeInfo,
          requests.getBrokerRuntimeInfo,
        ]),
      },
    ]);
  }

  /** Finds a message by its id, and then by its time and keys. */
  private *lookUp(): Task<void> {
    const { client } = this;
    const { dice, clients } = client;
    const { commitLogOffset = 0, key: uniqueKey = "k" } =
      dice.pick(dice.oneIn(3) ? clients.seen : clients.seen.slice(-20)) ?? {};
    // The entry before a message may be of another kind.
    const offset = Math.max(0, commitLogOffset - dice.pick([0, 0, 0, 1]));
    if (dice.oneIn(10))
      return void (yield* client.send({
        code: requests.sendMessageBack,
        fields: { group: "pull-b", offset },
      }));
    const view = { code: requests.viewMessageById, fields: { offset } };
    if (dice.oneIn(2)) client.fork(client.call(dice.pick(client.brokers), view));
    const { body } = yield* client.send(view);
    const [message] = readMessages(body);
    if (message === undefined) return;
    const { topic, queue: queueId, storedAt } = message;
    this.storedAt = storedAt;
    yield* client.send({
      code: requests.searchOffsetByTime,
      fields: {
        topic,
        queueId,
        timestamp: this.time(),
        boundaryType: dice.pick(["LOWER", "UPPER", undefined]),
      },
    });
    const isWhole = dice.oneIn(10);
    const fields = {
      topic: dice.oneIn(8) ? anyTopic(dice) : topic,
      key: dice.pick([uniqueKey, uniqueKey, "k1", "k1", "k2", "键", "k"]),
      maxNum: dice.pick([1, 3, 32, 100, undefined]),
      beginTimestamp: isWhole ? undefined : storedAt - dice.pick([0, 0, -1, client.spanMs(500)]),
      endTimestamp: isWhole
        ? dice.pick([undefined, "9223372036854775807"])
        : storedAt + dice.pick([0, 0, -1, client.spanMs(500)]),
    };
    yield* client.send({ code: requests.queryMessage, fields });
  }
}
