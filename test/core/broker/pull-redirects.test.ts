import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { InProcessBroker } from "./support/own-broker.ts";

describe("a pull of Apache's consumers after a change of leader", () => {
  let broker: InProcessBroker;
  const own = {
    consumerGroup: "g",
    topic: "t",
    queueId: "0",
    queueOffset: "1",
    sysFlag: "6",
    subscription: "*",
  };
  const apache = { ...own, subVersion: "0" };
  const summary = ({ code, fields }) =>
    [code, fields.suggestWhichBrokerId, fields.nextBeginOffset].join(" ").trim();
  const pull = (fields: object = apache) => summary(broker.ask(requests.pullMessage, fields));
  beforeEach(() => {
    broker = new InProcessBroker();
    broker.send("t", "first");
  });

  it("waits through the election, and is then sent to the new leader at the same offset", () => {
    const id = broker.peer.post(requests.pullMessage, apache);
    broker.clock.settle();
    broker.elect("");
    broker.clock.pass(second);
    expect(broker.peer.answers.has(id)).to.equal(false);
    broker.elect(nodeId("n2"));
    broker.clock.pass(second / 10);
    expect(summary(broker.peer.answers.get(id))).to.equal("20 3 1");
  });

  it("is sent to the id 0 if it comes back or no leader is known, and then refused, so that it cannot loop", () => {
    broker.elect(nodeId("n2"));
    expect([pull(), pull(), pull()]).to.deep.equal(["20 3 1", "20 0 1", "14"]);
    broker.clock.pass(3 * second);
    broker.elect("");
    expect(pull()).to.equal("20 0 1");
  });

  it("stays at the new leader's follower id until every route has been refreshed", () => {
    const fromStart = { ...apache, queueOffset: "0" };
    expect(pull(fromStart), "the first leader").to.equal("0 0 1");
    broker.elect(nodeId("n2"));
    broker.elect(nodeId("n0"));
    broker.clock.pass(30 * second);
    expect(pull(fromStart)).to.equal("0 1 1");
    broker.clock.pass(11 * second);
    expect(pull(fromStart)).to.equal("0 0 1");
  });

  it("is refused if it comes from our own clients", () => {
    broker.elect(nodeId("n2"));
    expect(pull(own)).to.equal("14");
  });
});
