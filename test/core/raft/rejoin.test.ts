import { expect } from "chai";
import { electionMax, Machine, node } from "../../support/raft-machine.ts";

describe("a follower that reconnects after its leader was elected", () => {
  it("is probed at the end of its log first, and is not resent the log from the first entry", () => {
    const m = new Machine({ term: 1, log: Array.from({ length: 5_000 }, () => 1) });
    m.becomeLeader();
    m.synced();
    m.accept(2, m.raft.view.lastIndex);
    m.step({ type: "peer-lost", now: m.now, peer: node(1) });
    m.now += 2 * electionMax;
    m.step({ type: "peer-up", now: m.now, peer: node(1) });
    expect(m.effects("load")).to.deep.equal([]);
    expect(m.sent("append-entries").map(({ prevIndex }) => prevIndex)).to.deep.equal([m.raft.view.lastIndex]);
  });
});
