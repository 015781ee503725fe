import { expect } from "chai";
import { Machine, node, raftConfig } from "../../support/raft-machine.ts";

describe("a group of one", () => {
  it("does not wake its leader for heartbeats", () => {
    const m = new Machine({ voters: 1 });
    m.becomeReadyLeader();
    const until = m.now + 3_000_000;
    let wakes = 0;
    for (; m.raft.deadline() <= until; wakes++) m.tick(m.raft.deadline() - m.now);
    expect(m.raft.view.role).to.equal("leader");
    const { heartbeatInterval } = raftConfig(node(0), [node(0)]);
    expect(wakes).to.be.within(1, 3_000_000 / heartbeatInterval / 2);
  });
});
