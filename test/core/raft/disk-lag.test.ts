import { expect } from "chai";
import { millisecond } from "#core/base/units";
import { Machine } from "../../support/raft-machine.ts";

/** Each sync takes 240 ms. The followers acknowledge its first entry after 10 ms, and its second one after `ackTime`. */
function transfersWithin20Syncs(ackTime) {
  const m = new Machine();
  m.becomeReadyLeader();
  const effects = [];
  const acceptAll = () => {
    for (const peer of [1, 2]) effects.push(...m.accept(peer, m.raft.view.lastIndex));
  };
  for (let round = 0; round < 20; round++) {
    m.propose("a");
    m.now += 10 * millisecond;
    acceptAll();
    m.propose("b");
    m.now += ackTime;
    if (ackTime < 230 * millisecond) acceptAll();
    m.now += 230 * millisecond - ackTime;
    effects.push(...m.synced());
    acceptAll();
    effects.push(...m.tick());
    if (m.sent("timeout-now", effects).length > 0) return true;
  }
  return false;
}

describe("a leader whose syncs take long", () => {
  it("hands over if its followers are much faster", () => {
    expect(transfersWithin20Syncs(10 * millisecond)).to.equal(true);
  });

  it("stays if it is so busy that it notices their acknowledgements equally late", () => {
    expect(transfersWithin20Syncs(230 * millisecond)).to.equal(false);
  });
});
