import { expect } from "chai";
import { LoneStart, probation } from "#core/node/membership/lone-start";

const former = {
  from: "n1",
  stage: "active",
  cluster: "former",
  peers: [{ node: "n0", directoryId: "lost" }],
};

/** A node that has just created a group of one. */
function started() {
  const node = { now: 0, isSoleVoter: true, failures: [] as boolean[] };
  const start = new LoneStart({
    self: "n0",
    group: "default",
    clock: { monotonic: () => node.now },
    delay: 0,
    cluster: () => "own",
    isSoleVoter: () => node.isSoleVoter,
    bootstrap: () => undefined,
    fail: (_, isPermanent) => node.failures.push(isPermanent),
  });
  return { node, start };
}

describe("a new group of one", () => {
  it("fails permanently if another cluster lists it as a voter during its probation", () => {
    const { node, start } = started();
    node.now = probation - 1;
    start.heard(former);
    expect(node.failures).to.deep.equal([true]);
  });

  it("cannot be stopped once it is established or has grown", () => {
    for (const change of [{ now: probation }, { isSoleVoter: false }]) {
      const { node, start } = started();
      Object.assign(node, change);
      start.heard(former);
      expect(node.failures).to.deep.equal([]);
    }
  });

  it("ignores its own cluster, and one in which it never had a vote", () => {
    const { node, start } = started();
    for (const change of [{ cluster: "own" }, { peers: [] }, { stage: "adopted" }])
      start.heard({ ...former, ...change });
    expect(node.failures).to.deep.equal([]);
  });
});
