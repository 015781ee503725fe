import { expect } from "chai";
import { second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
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
});

describe("a group with a member of an older version", () => {
  it("writes format 1, and carries its delayed messages and deliveries into the latest format", () => {
    const broker = new InProcessBroker(undefined, undefined, false);
    const pop = () =>
      broker.ask(requests.popMessage, { consumerGroup: "g", topic: "t", invisibleTime: "20000" });
    const version = () =>
      JSON.parse(Buffer.from(broker.state.snapshot().next().value).toString().split("\n")[0]).version;
    broker.send("t", "taken");
    broker.send("t", "later", { TIMER_DELAY_SEC: "30" });
    expect(pop().fields.receipts).to.equal("0:0:1");
    expect(version()).to.equal(1);
    broker.mayUpgrade = true;
    broker.clock.pass(31 * second);
    expect([pop().fields.receipts, pop().fields.receipts]).to.deep.equal(["0:0:2", "0:1:1"]);
    expect(version()).to.equal(5);
  });
});
