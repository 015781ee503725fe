import { expect } from "chai";
import { second } from "#core/base/units";
import { RivalClaims } from "#core/node/membership/rival-claims";

describe("a former member that a restored node has refused", () => {
  function claimed() {
    const state = { now: 0, failures: [] };
    const claims = new RivalClaims({
      self: "n1",
      group: "g",
      clock: { monotonic: () => state.now },
      cluster: () => "former",
      others: () => ["n0", "n2"],
      isServing: () => false,
      fail: (reason) => state.failures.push(reason),
    });
    claims.refusedBy("n0", { code: "wrong-directory" });
    return { state, claims };
  }

  it("takes no part while that node gives up a dead connection, and then fails", () => {
    const { state, claims } = claimed();
    state.now = 6.5 * second;
    expect(claims.admitsFrame()).to.equal(false);
    claims.heard({ from: "n0", cluster: "restored" }, { code: "wrong-cluster" });
    expect(state.failures.join()).to.contain("n0 serves group g in another cluster");
  });

  it("takes part again if that node never dials it", () => {
    const { state, claims } = claimed();
    state.now = 10 * second;
    expect([claims.admitsFrame(), state.failures]).to.deep.equal([true, []]);
  });
});
