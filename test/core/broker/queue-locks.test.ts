import { expect } from "chai";
import { second } from "#core/base/units";
import { requests } from "#core/broker/protocol/codes";
import { fromJson, toJson } from "#core/broker/state/entries";
import { InProcessBroker } from "./support/own-broker.ts";

describe("queue locks", () => {
  let broker: InProcessBroker;
  const bodyOf = (clientId: string, queueId = 0) =>
    toJson({ consumerGroup: "g", clientId, mqSet: [{ topic: "t", queueId }] });
  const isGranted = ({ body }): boolean => fromJson(body).lockOKMQSet.length === 1;
  const lock = (client: string, queue = 0) =>
    isGranted(broker.ask(requests.lockQueues, {}, bodyOf(client, queue)));
  beforeEach(() => {
    broker = new InProcessBroker();
  });

  it("stay with their holder through a restart, while free queues are granted at once", () => {
    expect(lock("first")).to.equal(true);
    broker.clock.pass(50 * second);
    broker.restart();
    broker.clock.pass(50 * second);
    expect([lock("second"), lock("second", 1), lock("first")]).to.deep.equal([false, true, true]);
    broker.ask(requests.unlockQueues, {}, bodyOf("first"));
    broker.restart();
    expect(lock("second")).to.equal(true);
  });

  it("are renewed without an entry, and leave the state when they expire", () => {
    lock("first");
    lock("gone", 1);
    const { position } = broker.state;
    broker.clock.pass(40 * second);
    expect([lock("first"), broker.state.position]).to.deep.equal([true, position]);
    broker.clock.pass(40 * second);
    expect(lock("second")).to.equal(false);
    expect([...broker.state.locks.grants.keys()]).to.deep.equal(["g@t@0"]);
    broker.clock.pass(21 * second);
    expect([lock("second"), lock("first")]).to.deep.equal([true, false]);
  });

  it("go to only one of two clients that ask at once, also if one held the lock before", () => {
    const race = (): boolean[] => {
      const ids = ["b", "a"].map((client) => broker.peer.post(requests.lockQueues, {}, bodyOf(client)));
      broker.clock.settle();
      return ids.map((id) => isGranted(broker.peer.answers.get(id)));
    };
    lock("a");
    broker.clock.pass(61 * second);
    expect(race()).to.deep.equal([true, false]);
    broker.ask(requests.unlockQueues, {}, bodyOf("b"));
    expect(race()).to.deep.equal([true, false]);
  });

  it("are not granted for 30 s after an upgrade from a format that did not log them", () => {
    broker.send("t", "message");
    broker.restartInFormatOne();
    broker.formatMax = 7;
    broker.clock.pass(29 * second);
    expect(lock("first")).to.equal(false);
    broker.clock.pass(2 * second);
    expect(lock("first")).to.equal(true);
  });
});
