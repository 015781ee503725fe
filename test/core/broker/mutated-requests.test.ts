import { expect } from "chai";
import * as fc from "fast-check";
import { ByteWriter } from "#core/base/bytes";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { looseJson } from "#core/broker/protocol/loose-json";
import { decodeMessages, propertiesBytesOf } from "#core/broker/protocol/message";
import { brokerRules, nameServerRules } from "#core/broker/protocol/request-rules";
import type { BrokerState } from "#core/broker/state/broker-state";
import { NameServer } from "#core/name-server/name-server";
import { mutated, mutatedSequences, mutationsOf } from "./support/mutations.ts";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bytesOfJson, RemotingPeer } from "./support/remoting-peer.ts";

interface Request {
  readonly fields?: unknown;
  readonly body?: unknown;
}
type Sample = readonly [code: number, request: Request];

const bodyOf = ({ body }: Request): Uint8Array => (body instanceof Uint8Array ? body : bytesOfJson(body));
const singleChanges = ([code, request]: Sample): Sample[] =>
  mutationsOf(request).map((change) => [code, mutated(request, change)]);
const nameOf = (code: number): string => Object.entries(requests).find(([, one]) => one === code)?.[0] ?? "";

const properties = "TAGS\u0001a\u0002KEYS\u0001k";
const send = {
  b: "t",
  c: "TBW102",
  d: "4",
  e: "0",
  f: "0",
  g: "1",
  h: "0",
  i: properties,
  j: "0",
  l: "16",
  m: "false",
};
const longSend = {
  ...{
    topic: "t",
    defaultTopic: "TBW102",
    defaultTopicQueueNums: "4",
    queueId: "0",
    sysFlag: "0",
    bornTimestamp: "1",
  },
  ...{ flag: "0", properties: "DELAY\u00011", reconsumeTimes: "0", maxReconsumeTimes: "16", batch: "false" },
};
const batch = new ByteWriter().raw(new Uint8Array(16)).text("body").ascii(properties).finish();
const queue = { consumerGroup: "g", topic: "t", queueId: "0" };
const pull = {
  ...{ ...queue, queueOffset: "0", maxMsgNums: "2", maxMsgBytes: "1000", sysFlag: "7", commitOffset: "1" },
  ...{ suspendTimeoutMillis: "10", subscription: "a", expressionType: "TAG" },
};
const receipt = { consumerGroup: "g", topic: "t", extraInfo: "0:0:1", invisibleTime: "10" };
const locks = { consumerGroup: "g", clientId: "c", mqSet: [{ topic: "t", brokerName: "b", queueId: 0 }] };
const subscriptionDataSet = [{ topic: "t", subString: "a", tagsSet: ["a"], codeSet: [97], subVersion: 1 }];
const heartbeat = {
  clientID: "c",
  producerDataSet: [{ groupName: "p" }],
  consumerDataSet: [{ groupName: "g", messageModel: "CLUSTERING", subscriptionDataSet }],
};
const settings = {
  ...{ groupName: "g", consumeEnable: true, retryMaxTimes: 3, retryQueueNums: 2 },
  groupRetryPolicy: { customizedRetryPolicy: { next: [1] } },
};
const ofGroup = { fields: { consumerGroup: "g", topic: "t" } };

/** Valid requests, in an order in which they all succeed. */
const brokerSamples: readonly Sample[] = [
  [requests.sendMessageV2, { fields: send, body: "text" }],
  [requests.sendMessage, { fields: longSend, body: "text" }],
  [requests.sendBatch, { fields: send, body: batch }],
  [requests.sendKeyedBatch, { fields: send, body: batch }],
  [requests.heartBeat, { body: heartbeat }],
  [requests.pullMessage, { fields: pull }],
  [requests.litePullMessage, { fields: { ...pull, sysFlag: "0" } }],
  [
    requests.popMessage,
    { fields: { ...receipt, maxMsgNums: "2", pollTime: "10", exp: "a", expType: "TAG" } },
  ],
  [requests.withdrawPop, { fields: { ...receipt, popId: "1" } }],
  [requests.changeInvisibleTime, { fields: { ...receipt, retry: "true" } }],
  [requests.replayDeadLetter, { fields: receipt }],
  [
    requests.resolveDeadLetter,
    { fields: { ...receipt, topic: "%DLQ%g", queueId: "0", offset: "9", resolution: "discarded" } },
  ],
  [requests.getDeadLetterStates, { fields: { ...receipt, topic: "%DLQ%g", queueId: "0", offsets: "0 1" } }],
  [requests.listRetries, { fields: { ...receipt, cursor: "0:0:0" } }],
  [requests.startGroup, { fields: { ...receipt, consumerGroup: "late", timestamp: "5" } }],
  [requests.changeInvisibleTime, { fields: { ...receipt, error: '{"name":"E","message":"m","causes":[]}' } }],
  [requests.getGroupCounts, { fields: receipt }],
  [requests.changeInvisibleTime, { fields: { ...receipt, parkedFor: "c", attemptId: "a" } }],
  [requests.listParkedLeases, { fields: { ...receipt, parkedFor: "c" } }],
  [requests.ackMessages, { fields: { ...receipt, receipts: "0:8:1 70000:0:2" } }],
  [requests.ackMessage, { fields: receipt }],
  [requests.sendMessageBack, { fields: { ...receipt, extraInfo: "0:1:1" } }],
  [
    requests.sendMessageBack,
    { fields: { group: "g", offset: "2", delayLevel: "1", maxReconsumeTimes: "16" } },
  ],
  [requests.updateConsumerOffset, { fields: { ...queue, commitOffset: "1" } }],
  [requests.queryConsumerOffset, { fields: queue }],
  [requests.lockQueues, { body: locks }],
  [requests.unlockQueues, { body: locks }],
  [requests.getConsumerListByGroup, ofGroup],
  [requests.getConsumerConnections, ofGroup],
  [requests.getProducerConnections, { fields: { producerGroup: "p" } }],
  [requests.getAllProducers, { fields: {} }],
  [requests.getSubscription, { fields: { group: "g", topic: "t" } }],
  [requests.getConsumerRunningInfo, { fields: { consumerGroup: "g", clientId: "c", jstackEnable: "true" } }],
  [requests.consumeDirectly, { fields: { consumerGroup: "g", clientId: "c", msgId: "2".padStart(32, "0") } }],
  [requests.getConsumeStats, ofGroup],
  [requests.getTopicsOfGroup, ofGroup],
  [requests.getGroupsOfTopic, ofGroup],
  [requests.getTopicStats, ofGroup],
  [requests.getTopicConfig, ofGroup],
  [requests.getAllTopicConfig, { fields: {} }],
  [requests.getSystemTopicsOfBroker, { fields: {} }],
  [requests.viewStatistics, { fields: { statsName: "BROKER_PUT_NUMS", statsKey: "c" } }],
  [requests.getAllConsumeStats, { fields: {} }],
  [requests.getBrokerConfig, { fields: {} }],
  [requests.updateBrokerConfig, { fields: {} }],
  [requests.getBrokerRuntimeInfo, { fields: {} }],
  [requests.getMaxOffset, { fields: queue }],
  [requests.getMinOffset, { fields: queue }],
  [requests.getEarliestStoreTime, { fields: queue }],
  [requests.searchOffsetByTime, { fields: { ...queue, timestamp: "1" } }],
  [requests.viewMessageById, { fields: { offset: "2" } }],
  [
    requests.queryMessage,
    {
      fields: { topic: "t", key: "k", maxNum: "2", beginTimestamp: "0", endTimestamp: "9223372036854775807" },
    },
  ],
  [requests.createConsumerGroup, { body: settings }],
  [requests.createConsumerGroups, { body: { groupConfigList: [{ groupName: "h" }] } }],
  [requests.getConsumerGroup, { fields: { group: "g" } }],
  [requests.getAllConsumerGroups, { fields: {} }],
  [requests.resetOffset, { fields: { group: "g", topic: "t", timestamp: "1", queueId: "0", offset: "-1" } }],
  [requests.cloneOffsets, { fields: { srcGroup: "g", destGroup: "h", topic: "t" } }],
  [requests.deleteConsumerGroup, { fields: { groupName: "g", cleanOffset: "true" } }],
  [requests.createTopic, { fields: { topic: "t", readQueueNums: "2", writeQueueNums: "2", perm: "6" } }],
  [
    requests.createTopics,
    {
      body: {
        topicConfigList: [
          {
            topicName: "u",
            readQueueNums: 1,
            writeQueueNums: 1,
            perm: 6,
            attributes: { "+message.type": "FIFO" },
          },
        ],
      },
    },
  ],
  [requests.queryConsumeQueue, { fields: { ...queue, index: "0", count: "2" } }],
  [requests.cleanExpiredQueues, { fields: {} }],
  [requests.cleanUnusedTopics, { fields: {} }],
  [requests.deleteExpiredLog, { fields: {} }],
  [requests.unregisterClient, ofGroup],
  [requests.deleteTopicInBroker, { fields: { topic: "other" } }],
  [requests.sendReply, { fields: { topic: "t", properties: "REPLY_TO_CLIENT\u0001absent" } }],
  [requests.sendReplyV2, { fields: { b: "t", i: "REPLY_TO_CLIENT\u0001absent" } }],
  [requests.sendMessageV2, { fields: { b: "t", f: "4", i: "PGROUP\u0001p\u0002UNIQ_KEY\u0001u" } }],
  [
    requests.endTransaction,
    { fields: { producerGroup: "p", commitLogOffset: "1", commitOrRollback: "8", msgId: "u" } },
  ],
  [requests.checkFilter, { body: { subscriptionData: { subString: "a", expressionType: "TAG" } } }],
  [requests.pollTransactionChecks, { fields: { topic: "t", pollTime: "10" } }],
];

/** Valid requests about a client or transaction that does not exist. */
const refusals = new Map<number, number>([
  [requests.sendReply, responseCodes.systemError],
  [requests.sendReplyV2, responseCodes.systemError],
  [requests.endTransaction, responseCodes.notFound],
  [requests.replayDeadLetter, responseCodes.illegalMessage],
  [requests.resolveDeadLetter, responseCodes.staleReceipt],
  [requests.pollTransactionChecks, responseCodes.pullNotFound],
]);

describe("a broker that gets mutated requests", () => {
  const snapshotOf = (state: BrokerState): string =>
    Buffer.concat([...{ [Symbol.iterator]: () => state.snapshot() }]).toString("latin1");

  /** `ask` throws if there is no response, or if the broker had to contain an exception. */
  function survives(samples: readonly Sample[], before: readonly Sample[] = brokerSamples.slice(0, 7)): void {
    const broker = new InProcessBroker();
    for (const [code, request] of [...before, ...samples, ...brokerSamples]) {
      const answer = broker.ask(code, request.fields, bodyOf(request));
      if (code === requests.pullMessage && decodeMessages(answer.body).length === 1)
        expect(propertiesBytesOf(answer.body)).to.be.below(32_768);
    }
    broker.clock.pass(2 * second);
    const snapshot = snapshotOf(broker.state);
    expect(snapshot.slice(0, snapshot.indexOf("\0")), "NaN is saved as null").to.not.match(
      /[:,[]null|\de\+|\d\.\d/,
    );
    for (const name of broker.state.topics.keys()) expect(name).to.match(/^[%\w-]{1,127}$/);
    expect(snapshotOf(broker.replayed())).to.equal(snapshot);
    broker.restart();
    expect(snapshotOf(broker.state)).to.equal(snapshot);
    expect(broker.send("afterwards", "hello").code).to.equal(responseCodes.success);
    expect(broker.pull("afterwards").map(textOf)).to.deep.equal(["hello"]);
  }

  it("starts from a valid request for every code", () => {
    expect([...new Set(brokerSamples.map(([code]) => code))]).to.have.members([...brokerRules.keys()]);
    const broker = new InProcessBroker();
    for (const [code, request] of brokerSamples)
      expect(broker.ask(code, request.fields, bodyOf(request)).code, nameOf(code)).to.equal(
        refusals.get(code) ?? 0,
      );
  });

  it("answers every change of a single field, and works afterwards", () => {
    for (const sample of brokerSamples) survives(singleChanges(sample));
  });

  it("answers random sequences with several changes, and works afterwards", async () => {
    await fc.assert(
      fc.property(mutatedSequences(brokerSamples), (samples) => survives(samples)),
      { numRuns: 100 },
    );
  });

  it("answers batches that are truncated or have any byte changed", async () => {
    const changed = fc
      .tuple(fc.nat(batch.length - 1), fc.nat(255), fc.nat(batch.length))
      .map(([at, byte, cut]): Sample => {
        const body = batch.slice();
        body[at] = byte;
        return [requests.sendBatch, { fields: send, body: cut % 2 === 0 ? body : body.subarray(0, cut) }];
      });
    await fc.assert(
      fc.property(fc.array(changed, { minLength: 20 }), (samples) => survives(samples)),
      { numRuns: 10 },
    );
  });

  it("treats a null list of queues, as Go writes it, as empty", () => {
    const { code, body } = new InProcessBroker().ask(
      requests.lockQueues,
      {},
      bytesOfJson({ ...locks, mqSet: null }),
    );
    expect([code, new TextDecoder().decode(body)]).to.deep.equal([0, '{"lockOKMQSet":[]}']);
  });
});

const registration = (brokerName: string, port: number, topic: string): Request => ({
  fields: { brokerName, brokerAddr: `127.0.0.1:${port}`, clusterName: "c", brokerId: "0" },
  body: {
    topicConfigSerializeWrapper: {
      topicConfigTable: { [topic]: { readQueueNums: 4, writeQueueNums: 4, perm: 6, topicSysFlag: 0 } },
      dataVersion: { stateVersion: 0 },
    },
  },
});
const lookups: readonly Sample[] = [
  [requests.getClusterInfo, { fields: {} }],
  [requests.getRouteOfTopic, { fields: { topic: "t" } }],
  [requests.getAllTopics, { fields: {} }],
  [requests.getTopicsByCluster, { fields: { cluster: "c" } }],
];
const nameSamples: readonly Sample[] = [
  [requests.registerBroker, registration("b", 1, "t")],
  ...lookups,
  [requests.deleteTopicInNameService, { fields: { topic: "t" } }],
  [requests.forgetBrokerGroup, { fields: { brokerName: "gone" } }],
  ...[requests.putValue, requests.getValue, requests.getValues, requests.deleteValue].map(
    (code): Sample => [code, { fields: { namespace: "n", key: "k", value: "v" } }],
  ),
  ...[requests.wipeWritePermission, requests.addWritePermission].map(
    (code): Sample => [code, { fields: { brokerName: "healthy" } }],
  ),
  ...[
    requests.getSystemTopicsOfNameServer,
    requests.getUnitTopics,
    requests.getUnitSubscribedTopics,
    requests.getUnitSubscribedOtherTopics,
    requests.getNameServerConfig,
    requests.updateNameServerConfig,
  ].map((code): Sample => [code, { fields: {} }]),
  [requests.unregisterBroker, { fields: { brokerAddr: "127.0.0.1:1" } }],
];

describe("a name server that gets mutated requests", () => {
  function survives(samples: readonly Sample[]): void {
    const service = new NameServer({ clock: { monotonic: () => 0 } });
    const peer = new RemotingPeer((connection) => service.accept(connection));
    const ask = ([code, request]: Sample) =>
      peer.answers.get(peer.post(code, request.fields, bodyOf(request)));
    expect(ask([requests.registerBroker, registration("healthy", 2, "orders")])?.code).to.equal(
      responseCodes.success,
    );
    for (const sample of samples)
      for (const one of [sample, ...lookups]) expect(ask(one), nameOf(one[0])).to.not.equal(undefined);
    expect(peer.contained).to.deep.equal([]);
    const json = (sample: Sample) => looseJson(new TextDecoder().decode(ask(sample)?.body));
    expect(json([requests.getClusterInfo, {}])).to.have.nested.property(
      "brokerAddrTable.healthy.cluster",
      "c",
    );
    expect(json([requests.getRouteOfTopic, { fields: { topic: "orders" } }])).to.have.nested.property(
      "queueDatas[0].readQueueNums",
      4,
    );
  }

  it("answers every change of a single field of every request, and works afterwards", () => {
    expect(nameSamples.map(([code]) => code)).to.have.members([...nameServerRules.keys()]);
    for (const sample of nameSamples.flatMap(singleChanges)) survives([sample]);
  });

  it("routes the valid topics of a broker that also has an invalid one", () => {
    const service = new NameServer({ clock: { monotonic: () => 0 } });
    const peer = new RemotingPeer((connection) => service.accept(connection));
    const valid = { readQueueNums: 4, writeQueueNums: 4, perm: 6 };
    const topicConfigTable = { odd: { ...valid, readQueueNums: 1.5 }, valid };
    const body = bytesOfJson({ topicConfigSerializeWrapper: { topicConfigTable } });
    peer.post(requests.registerBroker, registration("b", 1, "t").fields, body);
    const route = (topic: string) => peer.answers.get(peer.post(requests.getRouteOfTopic, { topic }))?.code;
    expect([route("valid"), route("odd")]).to.deep.equal([0, 17]);
  });

  it("answers random sequences with several changes, and works afterwards", async () => {
    await fc.assert(fc.property(mutatedSequences(nameSamples), survives), { numRuns: 100 });
  });
});
