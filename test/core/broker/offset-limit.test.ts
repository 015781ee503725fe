import { expect } from "chai";
import { BrokerState } from "#core/broker/state/broker-state";
import { offsetsEntry, topicEntry } from "#core/broker/state/entries";

describe("a broker's limit on consumer offsets", () => {
  it("admits no new offset beyond it, but lets existing ones move", () => {
    const state = new BrokerState(0, { ...new BrokerState().capacity, positionsMax: 2 });
    const at = (queue: number, offset: number) => ({ group: "workers", topic: "orders", queue, offset });
    const bodies = [
      topicEntry({ name: "orders", readQueues: 4, writeQueues: 4, permission: 6 }),
      offsetsEntry([at(0, 0), at(1, 0)]),
    ];
    for (const [index, body] of bodies.entries()) state.apply({ index, term: 1, body });
    expect([state.admitsPosition(at(1, 5)), state.admitsPosition(at(2, 0))]).to.deep.equal([true, false]);
  });
});
