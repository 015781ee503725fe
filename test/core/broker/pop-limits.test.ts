import { expect } from "chai";
import { requests } from "#core/broker/protocol/codes";
import { InProcessBroker } from "./support/own-broker.ts";

describe("a pop consumer that takes less than the broker offers", () => {
  const subscription = { consumerGroup: "g", topic: "t" };
  let broker: InProcessBroker;
  const pop = (more = {}) =>
    broker.ask(requests.popMessage, { ...subscription, invisibleTime: "60000", maxMsgNums: "32", ...more })
      .fields["receipts"];
  const handBack = (extraInfo: string) =>
    broker.ask(requests.changeInvisibleTime, {
      ...subscription,
      extraInfo,
      invisibleTime: "0",
      unstarted: "true",
    });

  beforeEach(() => {
    broker = new InProcessBroker();
    for (const text of ["a", "b"]) broker.send("t", text.repeat(1_000));
  });

  it("gets one message beyond its limit in bytes, and the others later at their first attempt", () => {
    expect([pop({ maxMsgBytes: "10" }), pop({ maxMsgBytes: "10" })]).to.deep.equal(["0:0:1", "0:1:1"]);
  });

  it("hands back a message without spending an attempt, and only once", () => {
    expect(pop()).to.equal("0:0:1 0:1:1");
    for (const receipt of ["0:1:1", "0:1:1", "0:0:7"]) handBack(receipt);
    expect([pop(), pop()]).to.deep.equal(["0:1:1", undefined]);
  });
});
