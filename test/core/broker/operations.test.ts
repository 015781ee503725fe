import { expect } from "chai";
import * as fc from "fast-check";
import { nodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import { parseConfig } from "#core/broker/admin/config-requests";
import { Meter } from "#core/broker/admin/meter";
import { metersMax, Statistics } from "#core/broker/admin/statistics";
import { lagsOf } from "#core/broker/consume/consumer-progress";
import { defaultMessaging } from "#core/broker/messaging-settings";
import { defaultOperationSettings } from "#core/broker/operation-settings";
import { requests } from "#core/broker/protocol/codes";
import { looseJson } from "#core/broker/protocol/loose-json";
import { commitLogOffsetOf } from "#core/broker/protocol/message";
import { noBody } from "#core/broker/protocol/remoting";
import { fromJson, toJson } from "#core/broker/state/entries";
import { NameServer } from "#core/name-server/name-server";
import { shortageOf } from "#prod/servers/broker/disk-usage";
import { FakeClock } from "../metadata/support/fake-clock.ts";
import { InProcessBroker } from "./support/own-broker.ts";
import { RemotingPeer } from "./support/remoting-peer.ts";

const position = { consumerGroup: "g", topic: "t", queueId: "0" };
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

function brokerWith(operation: object): InProcessBroker {
  const broker = new InProcessBroker();
  broker.send("t", "a");
  broker.operation = { ...defaultOperationSettings, ...operation };
  broker.restart();
  return broker;
}

describe("a broker's statistics", () => {
  it("count exactly the traffic since the start of a window", async () => {
    const steps = fc.array(fc.tuple(fc.oneof(fc.nat(30), fc.nat(20_000)), fc.nat(5)), { maxLength: 60 });
    await fc.assert(
      fc.property(steps, (traffic) => {
        const [meter, seen] = [new Meter(), [] as { at: number; count: number }[]];
        let now = 0;
        for (const [gap, count] of traffic) {
          now += gap * second;
          for (const window of ["minute", "hour", "day"] as const) {
            const { messages, seconds } = meter.over(window, now);
            const inside = seen.filter(({ at }) => at >= now - seconds * second);
            expect(messages).to.equal(inside.reduce((sum, one) => sum + one.count, 0));
          }
          meter.add(now, count, 0);
          seen.push({ at: now, count });
        }
      }),
      { numRuns: 50 },
    );
  });

  it("cover a limited number of topics, and replace idle ones", () => {
    const clock = new FakeClock(0);
    const statistics = new Statistics(clock);
    const isCounted = (topic: string): boolean => {
      statistics.put(topic, 1, 1, 0);
      return statistics.view("TOPIC_PUT_NUMS", topic) !== undefined;
    };
    for (let n = 0; n < metersMax; n++) statistics.put(`t${n}`, 1, 1, 0);
    expect(isCounted("new")).to.equal(false);
    clock.pass(700 * second);
    expect(isCounted("new")).to.equal(true);
  });

  it("classify the latency of the last minute's sends only", () => {
    const clock = new FakeClock(0);
    const statistics = new Statistics(clock);
    statistics.put("t", 1, 1, clock.monotonic());
    clock.pass(80 * second);
    statistics.put("t", 1, 1, clock.monotonic() - 5_000);
    expect(statistics.latencies.slice(0, 3)).to.deep.equal([0, 1, 0]);
  });

  it("report what each group received, and its lag", () => {
    const broker = new InProcessBroker();
    for (const text of "abc") broker.send("t", text);
    broker.pull("t", 1, { consumerGroup: "g" });
    broker.ask(requests.updateConsumerOffset, { ...position, commitOffset: "1" });
    const view = (statsKey: string) =>
      broker.ask(requests.viewStatistics, { statsName: "GROUP_GET_NUMS", statsKey });
    const { statsMinute } = fromJson(view("t@g").body);
    expect([statsMinute.sum, view("t@other").code]).to.deep.equal([2, 1]);
    const all = looseJson(new TextDecoder().decode(broker.ask(requests.getAllConsumeStats, {}).body));
    expect([all.totalDiff, all.consumeStatsList[0].g[0].consumeTps]).to.deep.equal([2, statsMinute.tps]);
    expect(lagsOf(broker.state)).to.deep.equal({
      lags: [{ group: "g", topic: "t", lag: 2 }],
      isTruncated: false,
    });
  });
});

describe("a broker's settings", () => {
  it("can be read, but not changed", () => {
    const broker = brokerWith({ config: { root: "C:\\数据", port: "1" } });
    expect(Object.fromEntries(parseConfig(broker.ask(requests.getBrokerConfig, {}).body))).to.deep.equal(
      broker.operation?.config,
    );
    const update = (text: string) => broker.ask(requests.updateBrokerConfig, {}, bytes(text));
    expect(["port=1\n", "port=2", "other=1"].map((text) => update(text).code)).to.deep.equal([0, 16, 16]);
  });

  it("restrict sends, reads and the creation of topics", () => {
    const readOnly = brokerWith({ permission: 4 });
    expect([readOnly.send("t", "b").code, readOnly.pull("t").length]).to.deep.equal([16, 1]);
    const writeOnly = brokerWith({ permission: 2, createsTopics: false });
    expect([writeOnly.send("t", "b").code, writeOnly.send("new", "b").code]).to.deep.equal([0, 17]);
    expect(writeOnly.ask(requests.pullMessage, { ...position, queueOffset: "0" }).code).to.equal(16);
  });

  it("include only those topic attributes that hold", () => {
    const broker = new InProcessBroker();
    const update = (attributes: string) => broker.ask(requests.createTopic, { topic: "t", attributes }).code;
    expect(["+message.type=FIFO", "+cleanup.policy=COMPACTION", "+x=1", ""].map(update)).to.deep.equal([
      0, 1, 1, 0,
    ]);
    expect(broker.state.topics.get("t")?.attributes).to.deep.equal({ "message.type": "FIFO" });
  });
});

describe("a broker with a full disk", () => {
  it("refuses sends, serves consumers, and offers its leadership once", () => {
    const broker = new InProcessBroker();
    broker.send("t", "a");
    broker.disk.isFull = true;
    expect(broker.send("t", "b")).to.include({ code: 14 });
    const { fields } = broker.ask(requests.popMessage, { ...position, invisibleTime: "1000" });
    expect(broker.ask(requests.ackMessage, { ...position, extraInfo: fields["receipts"] }).code).to.equal(0);
    expect(broker.ask(requests.updateConsumerOffset, { ...position, commitOffset: "1" }).code).to.equal(0);
    broker.clock.pass(5 * second);
    expect(broker.warnings.filter((text) => text === "handed over")).to.have.length(1);
    broker.disk.isFull = false;
    expect(broker.send("t", "b").code).to.equal(0);
  });

  it("serves pulls and offset queries after an election, although its log takes no entry", () => {
    const broker = new InProcessBroker();
    broker.send("t", "a");
    broker.elect(nodeId("n1"));
    broker.faults.push(...Array(100).fill("disk-full"));
    broker.elect(nodeId("n0"));
    expect(broker.ask(requests.queryConsumerOffset, position).fields).to.deep.equal({ offset: "0" });
    expect(broker.pull("t")).to.have.length(1);
  });

  it("is one above 90 % with less than 1 GiB free, unless a ratio is set", () => {
    const isShort = (totalGiB: number, freeGiB: number, percentMax?: number): boolean =>
      shortageOf({ totalBytes: totalGiB * 2 ** 30, freeBytes: freeGiB * 2 ** 30 }, percentMax) !== undefined;
    expect([isShort(5, 0.6), isShort(5, 0.4), isShort(100, 2), isShort(100, 2, 90)]).to.deep.equal([
      false,
      true,
      false,
      true,
    ]);
  });
});

describe("a name server", () => {
  function start() {
    const clock = new FakeClock(0);
    const service = new NameServer({ clock });
    const peer = new RemotingPeer(
      (connection) => service.accept(connection),
      (run) => clock.soon(run),
    );
    const ask = (code: number, fields: object, body = noBody) => {
      const id = peer.post(code, fields, body);
      clock.settle();
      return peer.answers.get(id);
    };
    return { clock, ask };
  }

  it("drops a broker that is silent for two minutes", () => {
    const { clock, ask } = start();
    const topicConfigTable = { t: { readQueueNums: 1, writeQueueNums: 1, perm: 6 } };
    const broker = { brokerName: "a", brokerAddr: "h:1", clusterName: "c", brokerId: "0" };
    ask(requests.registerBroker, broker, toJson({ topicConfigSerializeWrapper: { topicConfigTable } }));
    const codeAfter = (seconds: number): number => {
      clock.pass(seconds * second);
      return ask(requests.getRouteOfTopic, { topic: "t" }).code;
    };
    expect([codeAfter(119), codeAfter(2)]).to.deep.equal([0, 17]);
  });
});

describe("a broker under Apache's tools", () => {
  it("finds a message by its id as a follower, and leaves later ids to the leader", () => {
    const broker = new InProcessBroker();
    const offset = commitLogOffsetOf(broker.send("t", "a").fields.msgId);
    broker.elect(nodeId("n1"));
    const view = (at: number) => broker.ask(requests.viewMessageById, { offset: `${at}` }).code;
    expect([view(offset), view(offset + 100)]).to.deep.equal([0, 14]);
  });

  it("accepts a body of maxMessageSize, and no larger one", () => {
    const broker = new InProcessBroker();
    broker.messaging = { ...defaultMessaging, bodyBytesMax: 3 };
    broker.restart();
    expect(["abc", "abcd"].map((body) => broker.send("t", body).code)).to.deep.equal([0, 13]);
  });

  it("lists a queue with Java's hash of each tag", () => {
    const broker = new InProcessBroker();
    for (const TAGS of ["first", "TagA", "last"]) broker.send("t", "a", { TAGS });
    const listed = fromJson(
      broker.ask(requests.queryConsumeQueue, { ...position, index: "1", count: "1" }).body,
    );
    expect(listed).to.include({ minQueueIndex: 0, maxQueueIndex: 3 });
    expect(listed.queueData.map(({ tagsCode }) => tagsCode)).to.deep.equal([2_598_919]);
  });

  it("creates no topic of a list that has an invalid one", () => {
    const broker = new InProcessBroker();
    const create = (...types: string[]) => {
      const config = { readQueueNums: 1, writeQueueNums: 1, perm: 6 };
      const topicConfigList = types.map((type) => ({
        ...config,
        topicName: type,
        attributes: { "+message.type": type },
      }));
      return broker.ask(requests.createTopics, {}, toJson({ topicConfigList })).code;
    };
    expect([create("NORMAL", "WRONG"), create("FIFO", "DELAY")]).to.deep.equal([1, 0]);
    expect([...broker.state.topics.keys()]).to.deep.equal(["TBW102", "FIFO", "DELAY"]);
  });
});
