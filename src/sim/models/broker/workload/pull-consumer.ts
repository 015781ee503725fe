import type { Task } from "../../../../core/base/task.ts";
import { second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { json, parse } from "../model/frames.ts";
import { brokerProperties, propertiesText, readMessages, sizeOf } from "../model/messages.ts";
import type { Heartbeat } from "../monitor/clients.ts";
import type { BrokerClient, RequestHandler } from "./client.ts";
import {
  anyFilter,
  anyGroup,
  anyTopic,
  bulkTopic,
  mainTopic,
  passingTopics,
  pullGroups,
  quietTopic,
} from "./names.ts";

/** A consumer that registers with the brokers, locks queues, pulls them and commits its offsets. */
export class PullConsumer {
  private readonly client: BrokerClient;
  private readonly id: string;
  private readonly group: string;
  private readonly offsets = new Map<string, number>();
  /** Its position among the group's members, from which its share of the main topic follows. */
  private rank = 0;
  private isRebalancing = false;

  constructor(client: BrokerClient, id: string, group: string) {
    this.client = client;
    this.id = id;
    this.group = group;
  }

  start(): void {
    const { client } = this;
    const { dice } = client;
    client.handlers.set(requests.notifyConsumerIdsChanged, () => client.fork(this.rebalance()));
    for (const code of [requests.getConsumerRunningInfo, requests.consumeDirectly])
      client.handlers.set(code, (_, respond) => client.fork(this.report(respond)));
    client.repeat(900, () => this.heartbeat());
    client.repeat(500, () => this.lock());
    client.repeat(1_500, () => this.resubscribe());
    client.repeat(150, () => this.pull(mainTopic, (this.rank + 2 * dice.below(2)) % 4));
    client.repeat(300, () =>
      this.pull(dice.pick([bulkTopic, bulkTopic, quietTopic, `%RETRY%${this.group}`]), 0),
    );
    client.repeat(300, () =>
      this.pull(dice.pick([...passingTopics, anyTopic(dice)]), dice.pick([0, 0, 1, 8])),
    );
  }

  /** Responds to an administrator's request at once, late or never. */
  private *report(respond: Parameters<RequestHandler>[1]): Task<void> {
    const { dice } = this.client;
    if (dice.oneIn(12)) return;
    if (dice.oneIn(4)) yield* this.client.pause(dice.below(second));
    respond({ code: dice.pick([0, 0, 1]), body: json({ id: this.id, report: dice.below(1_000) }) });
  }

  private *heartbeat(): Task<void> {
    const { client } = this;
    const { dice } = client;
    if (dice.oneIn(20)) return client.disconnect();
    // It keeps its connections, but stays silent until about the time at which it expires.
    if (client.clients.setup.speed === 30 && dice.oneIn(8)) yield* client.pause(4 * second);
    if (dice.oneIn(8))
      return void (yield* client.send({
        code: requests.unregisterClient,
        fields: { clientID: this.id, [dice.pick(["consumerGroup", "producerGroup"])]: this.group },
      }));
    const groups = new Set([
      ...(dice.oneIn(8) ? [] : [this.group]),
      ...(dice.oneIn(3) ? [dice.pick([...pullGroups, "not a name"])] : []),
    ]);
    const heartbeat: Heartbeat = {
      clientID: this.id,
      producerDataSet: dice.oneIn(2) ? [{ groupName: this.group }] : [],
      consumerDataSet: [...groups].map((groupName) => ({
        groupName,
        consumeType: "CONSUME_PASSIVELY",
        messageModel: dice.pick(["CLUSTERING", "BROADCASTING"]),
        consumeFromWhere: dice.pick(["CONSUME_FROM_LAST_OFFSET", 4]),
        subscriptionDataSet: [quietTopic, mainTopic].map((topic) => ({
          topic,
          ...anyFilter(dice),
          subVersion: dice.pick([undefined, 1, 2, 3]),
        })),
      })),
    };
    const request = { code: requests.heartBeat, body: json(heartbeat) };
    client.fork(client.call(dice.pick(client.brokers), request));
    yield* client.send(request);
    if (dice.oneIn(4)) yield* client.pause(dice.below(second));
    if (dice.oneIn(3)) yield* client.send(request);
  }

  /** Changes its subscription while a pull waits at the end of a queue. */
  private *resubscribe(): Task<void> {
    const { client } = this;
    const queue = { consumerGroup: this.group, topic: mainTopic, queueId: client.dice.below(4) };
    const { code, fields } = yield* client.send({ code: requests.getMaxOffset, fields: queue });
    if (code !== 0) return;
    const waiting = {
      ...queue,
      queueOffset: fields["offset"],
      sysFlag: 2,
      subVersion: 0,
      suspendTimeoutMillis: 1 + client.spanMs(1_000),
    };
    client.fork(client.send({ code: requests.pullMessage, fields: waiting }));
    yield* this.heartbeat();
  }

  private *rebalance(): Task<void> {
    if (this.isRebalancing) return;
    this.isRebalancing = true;
    const { code, body } = yield* this.client.send({
      code: requests.getConsumerListByGroup,
      fields: { consumerGroup: this.group },
    });
    this.isRebalancing = false;
    if (code !== 0) return;
    this.rank = Math.max(0, parse<{ consumerIdList: string[] }>(body).consumerIdList.sort().indexOf(this.id));
    this.offsets.delete(`${mainTopic}/${this.rank % 4}`);
  }

  /** Some locks are taken under an identity that never returns, so that they expire while others ask for them. */
  private *lock(): Task<void> {
    const { client } = this;
    const { dice } = client;
    const mqSet = Array.from({ length: 1 + dice.below(3) }, () => ({
      topic: dice.pick([mainTopic, quietTopic]),
      brokerName: "brokers",
      queueId: dice.below(2),
    }));
    // The main topic's queues are never unlocked, so that their locks are renewed for longer than they last.
    const isUnlock = mqSet.every(({ topic }) => topic === quietTopic) && dice.oneIn(2);
    const code = isUnlock ? requests.unlockQueues : requests.lockQueues;
    const clientId = dice.oneIn(5) ? `${this.id}-${dice.below(1_000)}` : this.id;
    const body = json({ consumerGroup: dice.pick([this.group, "pull-a"]), clientId, mqSet });
    yield* client.send({ code, body, isOneWay: isUnlock && dice.oneIn(2) });
  }

  private *pull(topic: string, queueId: number): Task<void> {
    const { client, offsets } = this;
    const { dice } = client;
    const [key, queue] = [`${topic}/${queueId}`, { consumerGroup: this.group, topic, queueId }];
    if (!offsets.has(key) || dice.oneIn(15)) {
      const { code, fields } = yield* client.send({
        code: requests.queryConsumerOffset,
        fields: { ...queue, setZeroIfNotFound: dice.pick([undefined, undefined, "true", "false"]) },
      });
      if (code !== 0 && code !== 22) return;
      offsets.set(key, Number(fields["offset"] ?? 0));
    }
    const from = (offsets.get(key) ?? 0) + (dice.oneIn(10) ? dice.pick([-1, -2, -3, -40, 1, 1_000]) : 0);
    const filter = anyFilter(dice);
    if (dice.oneIn(50))
      yield* client.send({ code: requests.checkFilter, body: json({ subscriptionData: filter }) });
    const isAnnounced = topic === mainTopic || topic === quietTopic;
    const isPatient = topic !== mainTopic && client.clients.setup.speed >= 10 && dice.oneIn(15);
    const fields = {
      ...queue,
      queueOffset: from,
      sysFlag:
        dice.pick([0, 2, 2, 3]) | (dice.oneIn(isAnnounced ? 2 : 10) ? 0 : 4) | (dice.oneIn(60) ? 8 : 0),
      commitOffset: dice.oneIn(5) ? -1 : from,
      maxMsgNums: dice.pick([1, 3, 32, 32, 0, -1, 5_000]),
      maxMsgBytes: dice.pick([undefined, undefined, 1, 500, 20_000]),
      suspendTimeoutMillis: isPatient
        ? dice.pick([undefined, "9223372036854775807"])
        : 1 + client.spanMs(600),
      subscription: filter.subString,
      expressionType: filter.expressionType,
      subVersion: dice.pick([0, 2]),
    };
    const code = dice.pick([requests.pullMessage, requests.pullMessage, requests.litePullMessage]);
    if (isPatient) return client.fork(client.send({ code, fields, timeout: 8 * second }));
    const response = yield* client.send({ code, fields });
    const next = response.fields["nextBeginOffset"];
    // A redirect repeats the offset, even an invalid one.
    if (next === undefined || (response.code === 20 && Number(next) === from)) return;
    const messages = readMessages(response.body);
    if (messages.length > 1 && dice.oneIn(4)) {
      // It fails to process them, and pulls them again with a limit that fits two of them exactly.
      const added = 1 + utf8(propertiesText(brokerProperties(client.clients.setup.messaging))).length;
      const bytes = messages.slice(0, 2).reduce((sum, message) => sum + sizeOf(message) - added, 0);
      return void (yield* client.send({ code, fields: { ...fields, maxMsgBytes: bytes - dice.below(2) } }));
    }
    offsets.set(key, Number(next));
    for (const { commitLogOffset, propertyBytes } of messages.slice(0, 4))
      if (dice.oneIn(propertyBytes > 1_000 ? 2 : 10))
        client.fork(this.sendBack(commitLogOffset, propertyBytes > 1_000));
    if (response.code === 19 && !dice.oneIn(4)) return;
    const committed = { ...queue, consumerGroup: dice.oneIn(16) ? anyGroup(dice) : this.group };
    client.fork(
      client.send({
        code: requests.updateConsumerOffset,
        fields: { ...committed, commitOffset: next },
        isOneWay: dice.oneIn(2),
      }),
    );
    if (dice.oneIn(6)) yield* client.send({ code: requests.queryConsumerOffset, fields: committed });
  }

  private *sendBack(offset: number, isUrgent: boolean): Task<void> {
    const { dice } = this.client;
    const delayLevel = isUrgent ? 1 : dice.pick([0, 0, undefined, 1, 1, 2, -1, 19]);
    const fields = {
      group: this.group,
      offset,
      delayLevel,
      maxReconsumeTimes: dice.pick([undefined, undefined, 0, 1, 2]),
    };
    yield* this.client.send({ code: requests.sendMessageBack, fields });
  }
}
