import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { decodeCommand } from "#core/broker/protocol/remoting";
import { encodeResponse } from "#core/broker/protocol/remoting-server";
import { followerId, Registration } from "#core/broker/registration";
import { topicWithDefaults } from "#core/broker/state/entries";
import { FakeClock } from "../metadata/support/fake-clock.ts";

describe("the registration of new topics", () => {
  /** Creates one topic per millisecond. @returns the number of topics in each registration that follows. */
  function registeredCounts(created, roundTrip) {
    const clock = new FakeClock(0);
    const topics = [];
    const counts = [];
    const connect = (_address, _protocol, events) => {
      clock.soon(events.opened);
      const send = (frame) => {
        const { opaque, body } = decodeCommand(frame);
        const { topicConfigTable } = JSON.parse(new TextDecoder().decode(body)).topicConfigSerializeWrapper;
        counts.push(Object.keys(topicConfigTable).length);
        clock.at(clock.monotonic() + roundTrip, () => events.frame(encodeResponse(opaque, {})));
      };
      return { send };
    };
    const identity = { cluster: "c", name: "b", address: "b:1", node: "n0", id: 0, term: 1, topics };
    const registration = new Registration({ clock, network: { connect } }, "names:1", () => identity);
    clock.pass(roundTrip);
    for (let at = 0; at < created; at++) {
      topics.push(topicWithDefaults(`topic-${at}`, 1));
      registration.registerSoon();
      clock.pass(millisecond);
    }
    clock.pass(2 * roundTrip);
    return counts.slice(1);
  }

  it("is immediate if the name server keeps up", () => {
    expect(registeredCounts(3, millisecond / 2)).to.deep.equal([1, 2, 3]);
  });

  it("is shared by the changes that occur while one is in flight", () => {
    expect(registeredCounts(250, 100 * millisecond)).to.deep.equal([1, 100, 200, 250]);
  });
});

describe("the broker id of a follower", () => {
  const idsOf = (...names) =>
    names.map((self) =>
      followerId(
        self,
        names.map((node) => ({ node })),
      ),
    );

  it("follows the number in its name, as in Apache's DLedger mode", () => {
    expect(idsOf("n0", "n4", "n2")).to.deep.equal([1, 5, 3]);
  });

  it("is unique if names have the same number, or none", () => {
    expect(idsOf("rack-b-0", "rack-a-0", "rack-a-1")).to.deep.equal([3, 1, 2]);
    expect(idsOf("west", "east", "north")).to.deep.equal([3, 1, 2]);
  });
});
