import { expect } from "chai";
import { second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { InProcessBroker } from "./support/own-broker.ts";

describe("a pop whose connection closes while its filter reads a message", () => {
  it("does not wait for the next message, which another consumer gets at once", () => {
    const broker = new InProcessBroker();
    const pop = { consumerGroup: "g", topic: "t", invisibleTime: "60000", exp: "a = 1", expType: "SQL92" };
    broker.send("t", "skipped", { a: "2" });
    // The first pop's take is in flight, so the second has nothing to propose.
    broker.appendDelay = second / 2;
    broker.peer.post(requests.popMessage, pop);
    broker.clock.settle();
    broker.peer.post(requests.popMessage, { ...pop, pollTime: "30000" });
    broker.reconnect();
    broker.send("t", "taken", { a: "1" });
    broker.clock.pass(2 * second);
    expect(broker.ask(requests.popMessage, pop).fields["receipts"]).to.equal("0:1:1");
  });
});
