import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { commitLogOffsetOf, decodeMessage, propertiesOf } from "#core/broker/protocol/message";
import type { Fields } from "#core/broker/protocol/remoting";
import { discardTopic } from "#core/broker/state/origins";
import { proxyProducerGroup } from "#core/broker/transactions/half-messages";
import { InProcessBroker, textOf } from "./support/own-broker.ts";
import { bytesOfJson } from "./support/remoting-peer.ts";

const [commit, rollBack] = ["8", "12"];

describe("a transaction", () => {
  let broker: InProcessBroker;
  beforeEach(() => {
    broker = new InProcessBroker();
  });

  const sendHalf = (id: string, more: Fields = {}) =>
    broker.send("t", id, { TRAN_MSG: "true", PGROUP: "payers", UNIQ_KEY: id, ...more });
  const begin = (id: string, more: Fields = {}): Fields => ({
    commitLogOffset: String(commitLogOffsetOf(sendHalf(id, more).fields["msgId"] ?? "")),
    producerGroup: "payers",
    msgId: id,
  });
  const end = (transaction: Fields, commitOrRollback: string): number =>
    broker.ask(requests.endTransaction, { ...transaction, commitOrRollback }).code;
  /** Stays registered meanwhile. @returns the ids of the transactions that the broker has checked. */
  function checksWithin(seconds: number): readonly string[] {
    for (let passed = 0; passed < seconds; passed++) {
      const heartbeat = { clientID: "c", producerDataSet: [{ groupName: "payers" }] };
      if (passed % 30 === 0) broker.ask(requests.heartBeat, {}, bytesOfJson(heartbeat));
      for (let step = 0; step < 4; step++) broker.clock.pass(second / 4);
    }
    return broker.peer.requests.splice(0).map(({ body }) => textOf(decodeMessage(body)));
  }

  it("keeps its first decision across restarts, and reports it to repeated requests", () => {
    const [a, b] = [begin("a"), begin("b")];
    expect(broker.pull("t")).to.deep.equal([]);
    broker.restart();
    expect([end(a, "0"), end(a, commit), end(b, rollBack)]).to.deep.equal([0, 0, 0]);
    broker.restart();
    expect([end(a, commit), end(a, rollBack), end(b, commit), end(b, rollBack)]).to.deep.equal([
      0, 604, 604, 0,
    ]);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["a"]);
    expect(broker.broker.transactions.refusedCommits).to.equal(1);
    expect(broker.warnings.join()).to.match(/Refused to commit the message b of topic t.*rolled back/);
    expect(checksWithin(10)).to.deep.equal([]);
  });

  describe("whose check was answered with a rollback", () => {
    const answer = (transaction: Fields): number =>
      end({ ...transaction, fromTransactionCheck: "true" }, rollBack);

    it("is still committed by its producer, and is not checked meanwhile", () => {
      const a = begin("a");
      expect([checksWithin(7), answer(a)]).to.deep.equal([["a"], 0]);
      expect([checksWithin(440), broker.pull("t")]).to.deep.equal([[], []]);
      expect([end(a, commit), broker.pull("t").map(textOf)]).to.deep.equal([0, ["a"]]);
    });

    it("is rolled back by its producer at once, or after the time of all checks without any producer", () => {
      const [a, b] = [begin("a"), begin("b")];
      expect([checksWithin(7), answer(a), answer(b)]).to.deep.equal([["a", "b"], 0, 0]);
      expect([end(a, rollBack), end(a, commit)]).to.deep.equal([0, responseCodes.illegalOperation]);
      for (let passed = 0; passed < 460; passed++) broker.clock.pass(second);
      expect(broker.state.transactions.find(Number(b.commitLogOffset))).to.include({
        decision: "rolled back",
      });
      expect([end(b, commit), broker.pull("t")]).to.deep.equal([responseCodes.illegalOperation, []]);
    });

    it("is checked again by the next leader", () => {
      const a = begin("a");
      expect([checksWithin(7), answer(a)]).to.deep.equal([["a"], 0]);
      broker.restart();
      expect(checksWithin(35)).to.deep.equal(["a"]);
    });
  });

  it("of a gRPC producer is checked with each transactional producer in turn, and seldom with another", () => {
    begin("a", { PGROUP: proxyProducerGroup });
    const poll = (producerId: string) =>
      broker.peer.post(requests.pollTransactionChecks, {
        topic: "t",
        pollTime: "10000",
        producerId,
        transactional: String(producerId !== "ordinary"),
      });
    const polls = new Map(["x", "y", "ordinary"].map((producer) => [producer, poll(producer)]));
    const asked = [];
    for (let step = 0; step < 600; step++) {
      broker.clock.pass(second / 4);
      for (const [producer, id] of polls) {
        const response = broker.peer.answers.get(id);
        if (response?.code === 0) asked.push(producer);
        if (response !== undefined) polls.set(producer, poll(producer));
      }
    }
    expect(asked).to.deep.equal(["y", "x", "y", "ordinary", "x"]);
  });

  it("cannot be decided or delivered by its offset alone", () => {
    const a = begin("a");
    for (const wrong of [{ producerGroup: "others" }, { msgId: "b" }, { msgId: undefined }])
      expect(end({ ...a, ...wrong }, commit)).to.equal(responseCodes.notFound);
    const sentBack = broker.ask(requests.sendMessageBack, { group: "g", offset: a["commitLogOffset"] });
    expect(sentBack.remark).to.equal("a half message cannot be sent back");
    expect(broker.state.transactions.pending.size).to.equal(1);
  });

  it("is committed although its producer disconnects immediately", () => {
    const all = Array.from({ length: 100 }, (_, n) => begin(String(n)));
    for (const one of all) broker.peer.post(requests.endTransaction, { ...one, commitOrRollback: commit });
    broker.reconnect();
    expect(broker.pull("t", 0, { maxMsgNums: "100" }).map(textOf)).to.deep.equal(
      all.map(({ msgId }) => msgId),
    );
  });

  it("is checked after its immunity time, 15 times whoever leads, and is then discarded", () => {
    const a = begin("a");
    begin("patient", { CHECK_IMMUNITY_TIME_IN_SECONDS: "600" });
    expect([checksWithin(5), checksWithin(2), checksWithin(28), checksWithin(3)]).to.deep.equal([
      [],
      ["a"],
      [],
      ["a"],
    ]);
    broker.elect(nodeId("n1"));
    broker.elect(nodeId("n0"));
    broker.restart();
    expect(checksWithin(500)).to.deep.equal(Array(13).fill("a"));
    expect(end(a, commit)).to.equal(responseCodes.illegalOperation);
    const discarded = broker.pull(discardTopic);
    expect(discarded.map(({ properties }) => propertiesOf(properties).get("REAL_TOPIC"))).to.deep.equal([
      "t",
    ]);
    expect(checksWithin(70)).to.deep.equal(["patient"]);
    expect(broker.broker.transactions.discarded).to.equal(1);
    expect(broker.warnings.join()).to.contain(`Moved the message a of topic t to ${discardTopic}`);
  });

  it("outlasts an outage of its producers, which then get all of its checks", () => {
    begin("a");
    for (let passed = 0; passed < 1_000; passed++) broker.clock.pass(second);
    expect(checksWithin(500)).to.deep.equal(Array(15).fill("a"));
  });

  it("of a gRPC producer outlasts its outage, although a producer without a checker polls", () => {
    const a = { ...begin("a", { PGROUP: proxyProducerGroup }), producerGroup: proxyProducerGroup };
    const poll = (transactional: boolean) =>
      broker.ask(requests.pollTransactionChecks, {
        topic: "t",
        pollTime: "60000",
        producerId: String(transactional),
        transactional: String(transactional),
      }).code;
    for (let passed = 0; passed < 500; passed++) broker.clock.pass(second);
    for (let check = 0; check < 20; check++) expect(poll(false)).to.equal(0);
    expect([poll(true), end(a, commit), broker.pull("t").map(textOf)]).to.deep.equal([0, 0, ["a"]]);
  });

  it("is checked at its intervals although the clock is a year ahead for a while", () => {
    begin("a");
    const wall = broker.clock.wall.bind(broker.clock);
    broker.clock.wall = () => wall() + 365 * 86_400 * second;
    expect([checksWithin(5), checksWithin(5)]).to.deep.equal([[], ["a"]]);
    broker.clock.wall = wall;
    expect([checksWithin(25), checksWithin(5)]).to.deep.equal([[], ["a"]]);
  });

  it("is refused if it is delayed or does not identify its producer group", () => {
    expect(sendHalf("a", { DELAY: "1" }).remark).to.match(/cannot be delayed/);
    expect(broker.send("t", "a", { TRAN_MSG: "true", UNIQ_KEY: "a" }).remark).to.match(/PGROUP/);
  });
});
