import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { decodeCommand } from "#core/broker/protocol/remoting";
import { followerId, Registration } from "#core/broker/registration";
import { topicWithDefaults } from "#core/broker/state/entries";
import { FakeClock } from "../metadata/support/fake-clock.ts";

describe("the registration of new topics", () => {
  /** Creates one topic per millisecond. @returns the number of topics in each registration that follows. */
  function registeredCounts(existing, created) {
    const clock = new FakeClock(0);
    const topics = Array.from({ length: existing }, (_, at) => topicWithDefaults(`old-${at}`, 1));
    const counts = [];
    const send = (frame) => {
      const body = JSON.parse(new TextDecoder().decode(decodeCommand(frame).body));
      counts.push(Object.keys(body.topicConfigSerializeWrapper.topicConfigTable).length);
    };
    const connect = (_address, _protocol, events) => {
      clock.soon(events.opened);
      return { send };
    };
    const identity = { cluster: "c", name: "b", address: "b:1", node: "n0", id: 0, term: 1, topics };
    const registration = new Registration({ clock, network: { connect } }, "names:1", () => identity);
    clock.pass(200 * millisecond);
    for (let at = 0; at < created; at++) {
      topics.push(topicWithDefaults(`new-${at}`, 1));
      registration.registerSoon();
      clock.pass(millisecond);
    }
    clock.pass(200 * millisecond);
    return counts.slice(1);
  }

  it("is immediate if there are few", () => {
    expect(registeredCounts(5, 3)).to.deep.equal([6, 7, 8]);
  });

  it("is shared by many changes if there are thousands, and includes the last", () => {
    const counts = registeredCounts(3_000, 400);
    expect(counts).to.have.lengthOf(4);
    expect(counts.at(-1)).to.equal(3_400);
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
