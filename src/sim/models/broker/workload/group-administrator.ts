import type { Task } from "../../../../core/base/task.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Dice } from "../../../engine/dice.ts";
import { json } from "../model/frames.ts";
import type { BrokerClient, Request } from "./client.ts";
import { anyGroup, anyTopic, mainTopic, popGroups, pullGroups, quietTopic } from "./names.ts";

function settingsFor(dice: Dice, groupName: string): object {
  const rarelyFalse = () => (dice.oneIn(12) ? false : dice.pick([true, undefined]));
  return {
    groupName,
    consumeEnable: rarelyFalse(),
    consumeBroadcastEnable: rarelyFalse(),
    notifyConsumerIdsChangedEnable: rarelyFalse(),
    retryMaxTimes: dice.pick([undefined, 16, 0, 2, 17]),
    retryQueueNums: dice.pick([undefined, 1, 2, 3, 0]),
    groupRetryPolicy: dice.pick([undefined, { type: "EXPONENTIAL" }]),
  };
}

function change(client: BrokerClient): Request {
  const { dice } = client;
  const group = dice.oneIn(8) ? "new" : anyGroup(dice);
  const reset = {
    code: requests.resetOffset,
    fields: {
      group,
      topic: anyTopic(dice),
      timestamp: dice.pick([-1, 0, client.nowMs - client.spanMs(1_000), client.nowMs - client.spanMs(3_000)]),
      isForce: dice.pick(["true", "true", "false"]),
      queueId: dice.pick([undefined, -1, -1, 0, 3]),
      offset: dice.pick([undefined, -1, dice.below(40)]),
    },
  };
  const topic = dice.pick([undefined, anyTopic(dice)]);
  return dice.pick<Request>([
    reset,
    reset,
    reset,
    {
      code: requests.cloneOffsets,
      fields: { srcGroup: anyGroup(dice), destGroup: group, topic, offline: String(dice.oneIn(2)) },
    },
    { code: requests.createConsumerGroup, body: json(settingsFor(dice, group)) },
    { code: requests.createConsumerGroup, body: json(settingsFor(dice, group)) },
    { code: requests.deleteConsumerGroup, fields: { groupName: group, cleanOffset: String(dice.oneIn(2)) } },
  ]);
}

/** Without `autoCreateSubscriptionGroup`, consumers wait for this. */
function* createAll(client: BrokerClient): Task<void> {
  const groupConfigList = [...pullGroups, ...popGroups].map((name) => settingsFor(client.dice, name));
  const request = { code: requests.createConsumerGroups, body: json({ groupConfigList }) };
  while (!client.clients.isFinished && [-1, 14].includes((yield* client.send(request)).code));
}

/** A consumer names a group while the entry that creates it with its settings is not yet committed. */
function* createUnderConsumer(client: BrokerClient): Task<void> {
  const groupName = "new";
  yield* client.send({ code: requests.deleteConsumerGroup, fields: { groupName } });
  const consumer = {
    groupName,
    consumeType: "CONSUME_PASSIVELY",
    messageModel: "CLUSTERING",
    subscriptionDataSet: [],
  };
  const heartbeat = { clientID: "newcomer", producerDataSet: [], consumerDataSet: [consumer] };
  client.fork(
    client.send({ code: requests.createConsumerGroup, body: json(settingsFor(client.dice, groupName)) }),
  );
  yield* client.send({ code: requests.heartBeat, body: json(heartbeat) });
  yield* client.send({
    code: requests.unregisterClient,
    fields: { clientID: "newcomer", consumerGroup: groupName },
  });
}

/** Sends the requests of `mqadmin` about clients and consumer groups. */
export function administerGroups(client: BrokerClient): void {
  const { dice, clients } = client;
  let count = 0;
  const query = (): Request => {
    const group = dice.pick(pullGroups);
    const consumer = { consumerGroup: group, clientId: `consumer-${dice.pick([0, 0, 1, 9])}` };
    const offset = (dice.pick(clients.seen.slice(-20))?.commitLogOffset ?? 1) - dice.pick([0, 0, 0, 1]);
    // The broker ignores the address in a message id. Here it identifies the request.
    const msgId = [++count, Math.max(0, offset)].map((part) => part.toString(16).padStart(16, "0")).join("");
    return dice.pick<Request>([
      { code: requests.getProducerConnections, fields: { producerGroup: group } },
      { code: requests.getAllProducers },
      { code: requests.getAllConsumerGroups },
      { code: requests.getConsumerGroup, fields: { group: dice.pick([anyGroup(dice), "TOOLS_CONSUMER"]) } },
      {
        code: requests.getSubscription,
        fields: { group, topic: dice.pick([mainTopic, quietTopic, "none"]) },
      },
      {
        code: requests.getConsumerRunningInfo,
        fields: { ...consumer, jstackEnable: dice.pick(["true", undefined]) },
      },
      { code: requests.consumeDirectly, fields: { ...consumer, msgId } },
    ]);
  };
  client.repeat(300, () => client.send(query()));
  client.repeat(600, () => client.send(change(client)));
  if (!clients.setup.createsGroups) client.fork(createAll(client));
  client.repeat(4_000, () => createUnderConsumer(client));
  client.repeat(8_000, () => createAll(client));
}
