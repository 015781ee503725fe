import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { decodeMessages, propertyOf } from "#core/broker/protocol/message";
import { takeEntry } from "#core/broker/state/entries";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { RemotingPeer } from "./support/remoting-peer.ts";

const texts = (messages: Parameters<typeof textOf>[0][] | readonly Parameters<typeof textOf>[0][]) =>
  messages.map(textOf);

describe("a leading broker", () => {
  it("creates a topic on its first message, and filters messages by tag", () => {
    const broker = new InProcessBroker();
    for (const tag of ["a", "b", "c"]) broker.send("t", tag, { TAGS: tag });
    expect(broker.state.topics.get("t")?.writeQueues).to.equal(4);
    expect(texts(broker.pull("t"))).to.deep.equal(["a", "b", "c"]);
    const wanted = { sysFlag: "4", subscription: "c || a", expressionType: "TAG" };
    expect(texts(broker.pull("t", 0, wanted))).to.deep.equal(["a", "c"]);
    const none = broker.ask(requests.pullMessage, {
      ...wanted,
      subscription: "d",
      topic: "t",
      queueId: "0",
      queueOffset: "0",
    });
    expect([none.code, none.fields["nextBeginOffset"]], "it goes on behind them").to.deep.equal([20, "3"]);
  });

  it("serves from its election until the next one, and rarely wakes up in between", () => {
    const broker = new InProcessBroker();
    broker.send("t", "first");
    const code = (): number => {
      const { fired } = broker.clock;
      const answer = broker.ask(requests.getMaxOffset, { topic: "t", queueId: "0" });
      expect(broker.clock.fired, "no time has passed").to.equal(fired);
      return answer.code;
    };
    expect(code()).to.equal(0);
    broker.elect("n2" as NodeId);
    expect(code()).to.not.equal(0);
    broker.elect("n0" as NodeId);
    expect(code()).to.equal(0);
    const { fired } = broker.clock;
    broker.clock.pass(10 * second);
    // Half of them are the checks of its role.
    expect(broker.clock.fired - fired).to.be.below(200);
  });

  it("does not start serving if it is stopped while its barrier entry is in flight", () => {
    const broker = new InProcessBroker();
    broker.elect("n2" as NodeId);
    expect(broker.stopWhileElected()).to.equal(false);
  });

  it("reports messages received and delivered per second, over ten seconds, one minute and ten minutes", () => {
    const broker = new InProcessBroker();
    expect(broker.rates).to.deep.equal({ taken: "0.00 0.00 0.00", deliveryRate: "0.00 0.00 0.00" });
    for (let n = 0; n < 30; n++) broker.send("t", `${n}`, {}, { e: "0" });
    expect(broker.pull("t")).to.have.length(30);
    broker.clock.pass(second);
    expect(broker.rates).to.deep.equal({ taken: "3.00 0.50 0.05", deliveryRate: "3.00 0.50 0.05" });
    broker.clock.pass(30 * second);
    expect(broker.rates.taken).to.equal("0.00 0.50 0.05");
    broker.clock.pass(3_600 * second);
    expect(broker.rates.taken).to.equal("0.00 0.00 0.00");
  });

  it("delivers a delayed message when it is due, whichever node leads then", () => {
    const broker = new InProcessBroker();
    broker.send("t", "by level", { DELAY: "2" });
    broker.send("t", "by time", { TIMER_DELAY_MS: "2000" });
    broker.send("t", "at once");
    expect(texts(broker.pull("t"))).to.deep.equal(["at once"]);
    broker.clock.pass(2.2 * second);
    expect(texts(broker.pull("t"))).to.deep.equal(["at once", "by time"]);
    broker.restart();
    broker.clock.pass(3 * second);
    expect(texts(broker.pull("t"))).to.deep.equal(["at once", "by time", "by level"]);
    for (const delay of ["3600001", "soon"])
      expect(broker.send("t", "never", { TIMER_DELAY_MS: delay }).code, delay).to.equal(13);
  });

  it("removes a consumer whose process has exited, so that others get its queues", () => {
    const broker = new InProcessBroker();
    const heartbeat = JSON.stringify({ clientID: "c1", consumerDataSet: [{ groupName: "g" }] });
    broker.ask(requests.heartBeat, {}, new TextEncoder().encode(heartbeat));
    const members = (): string =>
      new TextDecoder().decode(broker.ask(requests.getConsumerListByGroup, { consumerGroup: "g" }).body);
    expect(members()).to.equal('{"consumerIdList":["c1"]}');
    broker.reconnect();
    expect(broker.ask(requests.getConsumerListByGroup, { consumerGroup: "g" }).remark).to.contain(
      "no consumer",
    );
  });

  it("returns a consumer's offset once it would survive a leader change", () => {
    const broker = new InProcessBroker();
    broker.send("t", "one");
    const place = { consumerGroup: "g", topic: "t", queueId: "0" };
    const position = (): string | undefined =>
      broker.ask(requests.queryConsumerOffset, place).fields["offset"];
    expect(position(), "a new group begins with the oldest message").to.equal("0");
    expect(broker.ask(requests.updateConsumerOffset, { ...place, commitOffset: "1" }).code).to.equal(
      responseCodes.success,
    );
    expect(broker.state.consumed("g", "t", 0)).to.equal(1);
    broker.restart();
    expect(position()).to.equal("1");
  });

  it("redelivers a message that is sent back, and then makes it a dead letter", () => {
    const broker = new InProcessBroker();
    const { fields } = broker.send("t", "hard", { KEYS: "k" });
    const place = (id = ""): string => String(Number.parseInt(id.slice(16), 16));
    const back = { group: "g", delayLevel: "1", maxReconsumeTimes: "1" };
    expect(broker.ask(requests.sendMessageBack, { ...back, offset: place(fields["msgId"]) }).code).to.equal(
      responseCodes.success,
    );
    expect(broker.pull("%RETRY%g"), "not yet").to.deep.equal([]);
    broker.clock.pass(1.2 * second);
    const [again] = broker.pull("%RETRY%g");
    expect([again?.reconsumed, propertyOf(again?.properties ?? "", "RETRY_TOPIC")]).to.deep.equal([1, "t"]);
    broker.ask(requests.sendMessageBack, { ...back, offset: String(again?.commitLogOffset) });
    expect(texts(broker.pull("%DLQ%g"))).to.deep.equal(["hard"]);
  });

  it("gives up on an unacknowledged message after 17 attempts", () => {
    const broker = new InProcessBroker();
    broker.send("t", "poison");
    const take = { consumerGroup: "g", topic: "t", maxMsgNums: "1", invisibleTime: "100", pollTime: "0" };
    for (let attempt = 1; attempt <= 17; attempt++) {
      expect(broker.ask(requests.popMessage, take).fields["receipts"]).to.equal(`0:0:${attempt}`);
      broker.clock.pass(second);
    }
    expect(broker.ask(requests.popMessage, take).code).to.equal(responseCodes.pullNotFound);
    expect(texts(broker.pull("%DLQ%g"))).to.deep.equal(["poison"]);
  });

  it("appends one take for a message, however many pops ask for it", () => {
    const broker = new InProcessBroker();
    broker.send("t", "only", { TAGS: "a" });
    const pop = { topic: "t", maxMsgNums: "1", invisibleTime: "1000", pollTime: "500" };
    const receiptsOfMany = (fields) => {
      const ids = Array.from({ length: 20 }, () => broker.peer.post(requests.popMessage, fields));
      broker.clock.pass(2 * second);
      return ids.flatMap((id) => broker.peer.answers.get(id).fields["receipts"] ?? []);
    };
    expect(receiptsOfMany({ ...pop, consumerGroup: "g" })).to.deep.equal(["0:0:1"]);
    expect(receiptsOfMany({ ...pop, consumerGroup: "g" }), "after it has expired").to.deep.equal(["0:0:2"]);
    expect(receiptsOfMany({ ...pop, consumerGroup: "h", exp: "b" }), "to skip it").to.deep.equal([]);
    expect(broker.log.filter(([kind]) => kind === takeEntry({})[0])).to.have.length(3);
  });

  it("serves the pops of a backlog at once, even if they take more messages than one plan finds", () => {
    const broker = new InProcessBroker();
    for (let n = 0; n < 2_200; n++) broker.send("t", "x", {}, { e: String(n % 4) });
    const pop = { consumerGroup: "g", topic: "t", maxMsgNums: "32", invisibleTime: "60000", pollTime: "0" };
    broker.ask(requests.popMessage, pop);
    const peers = Array.from({ length: 40 }, () => broker.connect());
    broker.appendDelay = second / 100;
    for (const peer of peers) peer.post(requests.popMessage, pop);
    broker.clock.pass(1.5 * broker.appendDelay);
    const receipts = peers.flatMap(({ answers }) => answers.get(1)?.fields["receipts"].split(" ") ?? []);
    expect(receipts).to.have.length(40 * 32);
  });

  it("serves a waiting pop once if the take of the pop before it is refused at once", () => {
    const broker = new InProcessBroker();
    broker.send("t", "first");
    const pop = { consumerGroup: "g", topic: "t", maxMsgNums: "1", invisibleTime: "60000", pollTime: "9000" };
    broker.ask(requests.popMessage, { ...pop, invisibleTime: "2000" });
    const ids = [0, 1].map(() => broker.peer.post(requests.popMessage, pop));
    broker.clock.pass(second);
    broker.faults.push("pending-full");
    broker.isNextAppendImmediate = true;
    broker.clock.pass(2 * second);
    expect(ids.map((id) => broker.peer.answers.get(id).fields["receipts"])).to.deep.equal([
      undefined,
      "0:0:2",
    ]);
    broker.send("t", "second");
    expect(broker.ask(requests.popMessage, pop).fields["receipts"]).to.equal("0:1:1");
  });

  it("takes no message for a pop whose connection closed while it was being served", () => {
    const broker = new InProcessBroker();
    for (const text of ["first", "second"]) broker.send("t", text, { __SHARDINGKEY: "order", size: "1" });
    const subscription = { consumerGroup: "g", topic: "t" };
    const take = { ...subscription, maxMsgNums: "1", invisibleTime: "60000", pollTime: "0" };
    expect(broker.ask(requests.popMessage, take).fields["receipts"]).to.equal("0:0:1");
    // Its filter must read the second message, which then has to wait for the first.
    const departed = new RemotingPeer((connection) => broker.accept(connection));
    departed.post(requests.popMessage, { ...take, pollTime: "30000", expType: "SQL92", exp: "size = 1" });
    departed.stream.lost("reset");
    broker.clock.pass(second);
    expect(broker.ask(requests.ackMessage, { ...subscription, extraInfo: "0:0:1" }).code).to.equal(0);
    broker.clock.pass(second);
    expect(broker.ask(requests.popMessage, take).fields["receipts"]).to.equal("0:1:1");
  });

  it("resumes from a snapshot, without the messages that the log has deleted", () => {
    const broker = new InProcessBroker();
    for (let n = 0; n < 40; n++) broker.send("t", `message ${n}`, { KEYS: `key ${n}` });
    const take = { consumerGroup: "g", topic: "t", maxMsgNums: "1", invisibleTime: "60000", pollTime: "0" };
    const { fields } = broker.ask(requests.popMessage, take);
    broker.ask(requests.updateConsumerOffset, {
      consumerGroup: "old",
      topic: "t",
      queueId: "0",
      commitOffset: "25",
    });
    broker.clock.pass(second);
    broker.first = broker.pull("t")[10]?.commitLogOffset ?? 0;
    broker.clock.pass(6 * second);
    broker.restart();
    const moved = broker.ask(requests.pullMessage, {
      topic: "t",
      queueId: "0",
      queueOffset: "3",
      sysFlag: "0",
    });
    expect([moved.code, moved.fields["nextBeginOffset"]]).to.deep.equal([21, "10"]);
    expect(broker.pull("t", 10).map(({ queueOffset }) => queueOffset)).to.deep.equal(
      Array.from({ length: 30 }, (_, n) => n + 10),
    );
    const position = (group: string) =>
      broker.ask(requests.queryConsumerOffset, { consumerGroup: group, topic: "t", queueId: "0" }).fields[
        "offset"
      ];
    expect([position("old"), position("new")]).to.deep.equal(["25", undefined]);
    const receipt = { consumerGroup: "g", topic: "t", extraInfo: fields["receipts"] ?? "" };
    expect([
      broker.ask(requests.ackMessage, receipt).code,
      broker.ask(requests.ackMessage, receipt).code,
    ]).to.deep.equal([0, 24]);
    const found = broker.ask(requests.queryMessage, { topic: "t", key: "33" });
    expect(texts(decodeMessages(found.body))).to.deep.equal(["message 33"]);
  });

  it("forgets a deleted topic", () => {
    const broker = new InProcessBroker();
    broker.send("t", "old");
    expect(broker.ask(requests.deleteTopicInBroker, { topic: "t" }).code).to.equal(responseCodes.success);
    expect(broker.ask(requests.pullMessage, { topic: "t", queueId: "0", queueOffset: "0" }).code).to.equal(
      responseCodes.noTopic,
    );
    expect(broker.send("t", "new").fields["queueOffset"]).to.equal("0");
  });
});
