import { expect } from "chai";
import { second } from "#core/base/units";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { InProcessBroker, textOf } from "../support/own-broker.ts";

describe("a broker that has lost its index", () => {
  it("rebuilds its queues, keys and schedule from the log", () => {
    const broker = new InProcessBroker();
    broker.send("t", "now", { KEYS: "a b" });
    broker.send("t", "later", { TIMER_DELAY_SEC: "30" });
    broker.restart();
    expect(broker.pull("t").map(textOf)).to.deep.equal(["now"]);
    expect(broker.ask(requests.queryMessage, { topic: "t", key: "b" }).code).to.equal(0);
    broker.clock.pass(30 * second);
    expect(broker.pull("t").map(textOf)).to.deep.equal(["now", "later"]);
    expect(broker.warnings.join(" ")).to.equal(
      "The message index is incomplete; building it from the log. The message index is complete.",
    );
  });

  it("skips no message if it cannot rebuild, accepts new ones, and hands over once", () => {
    const broker = new InProcessBroker();
    broker.send("t", "one");
    broker.canReplay = false;
    broker.restart();
    const pull = broker.ask(requests.pullMessage, { topic: "t", queueId: "0", queueOffset: "0" });
    expect([pull.code, pull.remark]).to.deep.equal([
      1,
      "this part of the message index is being rebuilt from the log; try again later",
    ]);
    broker.send("t", "two");
    expect(broker.pull("t", 1).map(textOf)).to.deep.equal(["two"]);
    broker.clock.pass(60 * second);
    expect(broker.warnings.filter((text) => text === "handed over")).to.have.length(1);
  });

  it("refuses a search whose older matches may be missing", () => {
    const broker = new InProcessBroker();
    broker.send("t", "one", { KEYS: "k" });
    broker.canReplay = false;
    broker.restart();
    broker.send("t", "two", { KEYS: "k" });
    const search = (maxNum: string) => broker.ask(requests.queryMessage, { topic: "t", key: "k", maxNum });
    expect(search("2").remark).to.match(/is being rebuilt/);
    expect(search("1").code).to.equal(0);
  });

  it("searches a topic whose messages all follow the gap", () => {
    const broker = new InProcessBroker();
    broker.send("t", "old");
    broker.canReplay = false;
    broker.restart();
    for (const text of ["one", "two"]) broker.send("new", text, { KEYS: text });
    const search = (key: string) => broker.ask(requests.queryMessage, { topic: "new", key }).code;
    expect(["two", "none"].map(search)).to.deep.equal([responseCodes.success, responseCodes.notFound]);
  });
});

describe("a group in format 1", () => {
  for (const [format, formatMax] of [
    [4, 7],
    [5, 8],
  ])
    it(`serves only once it has switched to format ${format}, with its delayed messages and deliveries`, () => {
      const broker = new InProcessBroker();
      const pop = () =>
        broker.ask(requests.popMessage, { consumerGroup: "g", topic: "t", invisibleTime: "20000" });
      broker.send("t", "taken");
      broker.send("t", "later", { TIMER_DELAY_SEC: "30" });
      expect(pop().fields.receipts).to.equal("0:0:1");
      broker.restartInFormatOne();
      const { length } = broker;
      broker.clock.pass(31 * second);
      expect([broker.state.format, pop().code, broker.length]).to.deep.equal([1, 14, length]);
      broker.formatMax = formatMax;
      broker.clock.pass(second);
      expect([pop().fields.receipts, pop().fields.receipts]).to.deep.equal(["0:0:2", "0:1:1"]);
      expect([broker.state.format, broker.state.formerQueues]).to.deep.equal([format, undefined]);
    });

  it("serves its messages from memory until they are indexed, but not those of a deleted topic", () => {
    const broker = new InProcessBroker();
    broker.send("t", "old");
    broker.canReplay = false;
    broker.restartInFormatOne();
    broker.formatMax = 8;
    broker.clock.pass(60 * second);
    broker.send("t", "new");
    expect(broker.pull("t").map(textOf)).to.deep.equal(["old", "new"]);
    expect(broker.warnings).not.to.include("handed over");
    broker.ask(requests.deleteTopicInBroker, { topic: "t" });
    broker.send("t", "again");
    expect(broker.pull("t").map(textOf)).to.deep.equal(["again"]);
  });

  it("does not serve while its log has no space for the switch", () => {
    const broker = new InProcessBroker();
    broker.restartInFormatOne();
    broker.formatMax = 8;
    broker.faults.push(...Array(20).fill("disk-full"));
    broker.clock.pass(second);
    expect(broker.broker.isLeaderReady).to.equal(false);
    broker.clock.pass(2 * second);
    expect(broker.broker.isLeaderReady).to.equal(true);
  });
});
