import { expect } from "chai";
import { ByteWriter } from "#core/base/bytes";
import { defaultMessaging } from "#core/broker/messaging-settings";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages, propertiesOf } from "#core/broker/protocol/message";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bytesOfJson, RemotingPeer } from "./support/remoting-peer.ts";

/** A broker with messages whose text and property `n` count from 0, and of which the last has a tag. */
function brokerWith(count: number): InProcessBroker {
  const broker = new InProcessBroker();
  broker.messaging = { ...defaultMessaging, cluster: "c", isPropertyFilterEnabled: true };
  broker.restart();
  const batch = new ByteWriter();
  for (let n = 0; n < count; n++)
    batch
      .raw(new Uint8Array(16))
      .text(String(n))
      .ascii(`n\u0001${n}\u0002${n === count - 1 ? "TAGS\u0001last" : ""}`);
  broker.ask(requests.sendBatch, { b: "t", c: "TBW102", e: "0" }, batch.finish());
  return broker;
}

describe("a filter", () => {
  it("finds a rare match with one pull, or with one pop and one take", () => {
    const broker = brokerWith(1_500);
    const sql = "n = 7 OR n > 1498";
    const pulled = (subscription: string, expressionType: string) =>
      broker.pull("t", 0, { sysFlag: "4", subscription, expressionType }).map(textOf);
    expect(pulled(sql, "SQL92")).to.deep.equal(["7", "1499"]);
    expect(pulled("last||", "TAG")).to.deep.equal(["1499"]);
    const before = broker.state.position;
    const pop = { consumerGroup: "g", topic: "t", maxMsgNums: "32", invisibleTime: "1000" };
    const { body } = broker.ask(requests.popMessage, { ...pop, exp: sql, expType: "SQL92" });
    expect(decodeMessages(body).map(textOf)).to.deep.equal(["7", "1499"]);
    // One entry creates the consumer group, and one is the take.
    expect(broker.state.position - before).to.equal(2);
  });

  it("in SQL is never ignored, although no heartbeat has announced its current version", () => {
    const broker = brokerWith(2);
    const pull = { consumerGroup: "g", topic: "t", queueId: "0", queueOffset: "0", expressionType: "SQL92" };
    const codeFor = (subVersion: string) => broker.ask(requests.pullMessage, { ...pull, subVersion }).code;
    expect(codeFor("5")).to.equal(responseCodes.noSubscription);
    const subscriptionDataSet = [{ topic: "t", subString: "n = 1", expressionType: "SQL92", subVersion: 5 }];
    const heartbeat = { clientID: "c", consumerDataSet: [{ groupName: "g", subscriptionDataSet }] };
    broker.ask(requests.heartBeat, {}, bytesOfJson(heartbeat));
    expect(codeFor("6")).to.equal(responseCodes.staleSubscription);
    expect(broker.pull("t", 0, { ...pull, subVersion: "5" }).map(textOf)).to.deep.equal(["1"]);
  });

  it("in SQL needs enablePropertyFilter and a valid expression", () => {
    const check = bytesOfJson({ subscriptionData: { subString: "n >", expressionType: "SQL92" } });
    expect(new InProcessBroker().ask(requests.checkFilter, {}, check).remark).to.include(
      "enablePropertyFilter",
    );
    expect(brokerWith(1).ask(requests.checkFilter, {}, check).code).to.equal(responseCodes.invalidFilter);
  });
});

describe("a subscription in a heartbeat", () => {
  /** As Go's client sends it, whatever the type of its filter. */
  const pull = {
    consumerGroup: "g",
    topic: "t",
    queueId: "0",
    queueOffset: "0",
    expressionType: "TAG",
    subVersion: "0",
  };
  function subscribe(broker, subscription, messageModel = "CLUSTERING", peer = broker.peer) {
    const consumerDataSet = [
      { groupName: "g", messageModel, subscriptionDataSet: [{ topic: "t", ...subscription }] },
    ];
    peer.post(requests.heartBeat, {}, bytesOfJson({ clientID: "c", consumerDataSet }));
    broker.clock.pass(1_000);
  }

  it("applies to a pull that is already waiting, unless that has its own expression", () => {
    const broker = brokerWith(1);
    subscribe(broker, { subString: "A || B", subVersion: 1 });
    const waiting = [{ sysFlag: "2" }, { sysFlag: "6", subscription: "A || B" }].map((more) =>
      broker.peer.post(requests.pullMessage, { ...pull, queueOffset: "1", ...more }),
    );
    subscribe(broker, { subString: "A", subVersion: 2 });
    broker.send("t", "b", { TAGS: "B" });
    broker.clock.pass(1_000);
    const received = waiting.map((id) => decodeMessages(broker.peer.answers.get(id).body).map(textOf));
    expect(received).to.deep.equal([[], ["b"]]);
  });

  for (const wider of [
    { subString: "A || B" },
    { subString: "*" },
    { subString: "TAGS = 'B'", expressionType: "SQL92" },
  ])
    it(`that changes from A to ${wider.subString} restarts a waiting pull, whose client would discard other tags`, () => {
      const broker = brokerWith(1);
      subscribe(broker, { subString: "A", subVersion: 1 });
      const waiting = broker.peer.post(requests.pullMessage, { ...pull, queueOffset: "1", sysFlag: "2" });
      subscribe(broker, { ...wider, subVersion: 2 });
      broker.send("t", "b", { TAGS: "B" });
      broker.clock.pass(1_000);
      const { code, fields } = broker.peer.answers.get(waiting);
      expect([code, fields.nextBeginOffset]).to.deep.equal([responseCodes.pullAgain, "1"]);
      expect(broker.pull("t", 0, { ...pull, queueOffset: "1" }).map(textOf)).to.deep.equal(["b"]);
    });

  it("decides the type of the filter", () => {
    const broker = brokerWith(5);
    subscribe(broker, { subString: "n BETWEEN 2 AND 3", expressionType: "SQL92", subVersion: 1 });
    expect(broker.pull("t", 0, pull).map(textOf)).to.deep.equal(["2", "3"]);
  });

  it("is the newest of its group, or a broadcasting consumer's own", () => {
    for (const [model, expected] of [
      ["CLUSTERING", ["1"]],
      ["BroadCasting", ["0", "1"]],
    ]) {
      const broker = brokerWith(2);
      subscribe(broker, { subString: "*", subVersion: 1 }, model);
      subscribe(
        broker,
        { subString: "last", subVersion: 2 },
        model,
        new RemotingPeer((wire) => broker.accept(wire)),
      );
      expect(broker.pull("t", 0, pull).map(textOf)).to.deep.equal(expected);
    }
  });

  it("that is missing, outdated or cannot be applied fails the pull", () => {
    const broker = new InProcessBroker();
    broker.send("t", "a");
    const code = () => broker.ask(requests.pullMessage, { ...pull, subVersion: "2" }).code;
    expect(code()).to.equal(responseCodes.noSubscription);
    for (const [subscription, expected] of [
      [{ subVersion: 1 }, responseCodes.staleSubscription],
      [{ subString: "n = 1", expressionType: "SQL92" }, responseCodes.systemError],
      [{ expressionType: "REGEX" }, responseCodes.invalidFilter],
      [{ classFilterMode: true }, responseCodes.invalidFilter],
    ]) {
      subscribe(broker, { subString: "*", subVersion: 2, ...subscription });
      expect(code()).to.equal(expected);
    }
  });
});

describe("a pulled message", () => {
  it("has the properties for traces and replies", () => {
    const all = brokerWith(2).pull("t");
    const added = { MSG_REGION: "DefaultRegion", TRACE_ON: "true", CLUSTER: "c" };
    expect(all.map(({ properties }) => Object.fromEntries(propertiesOf(properties)))).to.deep.equal([
      { n: "0", ...added },
      { n: "1", TAGS: "last", ...added },
    ]);
  });
});
