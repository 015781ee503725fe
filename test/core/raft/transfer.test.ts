import { expect } from "chai";
import { heartbeatOf, Machine, node } from "../../support/raft-machine.ts";
import { RaftNetwork } from "../../support/raft-network.ts";

/** The leader of three nodes, which is transferring leadership to n1 and has sent TimeoutNow. */
function handingOver(): Machine {
  const m = new Machine({ term: 3, log: [1, 3] });
  m.becomeReadyLeader();
  m.step({ type: "transfer", now: m.now, request: 7, to: node(1) });
  expect(m.sent("timeout-now")).to.have.length(1);
  return m;
}

function reported(m: Machine): string[] {
  return m.effects("transferred").map(({ code }) => code);
}

describe("a leadership transfer", () => {
  it("succeeds once the target is known to lead, not before", () => {
    const m = handingOver();
    const term = m.raft.view.term + 1;
    const { lastIndex, lastTerm } = { lastIndex: m.raft.view.lastIndex, lastTerm: m.raft.view.term };
    m.receive(1, { type: "request-vote", term, lastIndex, lastTerm, transfer: true });
    expect(m.raft.view.role).to.equal("follower");
    expect(reported(m)).to.deep.equal([]);
    m.receive(1, { type: "heartbeat", term, commitIndex: -1, round: 1 });
    expect(reported(m)).to.deep.equal(["ok"]);
  });

  it("fails when another node leads the newer term", () => {
    const m = handingOver();
    const term = m.raft.view.term + 1;
    m.receive(2, { type: "heartbeat-result", term, round: 1, matchIndex: -1 });
    expect(reported(m)).to.deep.equal([]);
    m.receive(2, { type: "heartbeat", term, commitIndex: -1, round: 1 });
    expect(reported(m)).to.deep.equal(["transfer-failed"]);
  });

  it("fails when no leader is known in time", () => {
    const m = handingOver();
    m.receive(2, { type: "heartbeat-result", term: m.raft.view.term + 1, round: 1, matchIndex: -1 });
    for (let ticks = 0; ticks < 100 && reported(m).length === 0; ticks++) {
      m.now = Math.max(m.now, m.raft.deadline());
      m.tick();
    }
    expect(reported(m)).to.deep.equal(["transfer-failed"]);
  });
});

describe("a leader that accepts no entries", () => {
  it("transfers leadership to a healthy voter when an equally up-to-date one has since found corruption", () => {
    const network = new RaftNetwork(3);
    const leader = network.elect();
    network.propose(leader, "a", "b", "c");
    network.advance(500_000);
    const [corrupt, sound] = network.members.filter((member) => member !== leader);
    if (corrupt === undefined || sound === undefined) throw new Error("there are three members");
    network.step(corrupt, { type: "participation", now: network.now, participation: "none", intactTo: 1 });
    network.advance(500_000);
    network.step(leader, { type: "intake", now: network.now, intake: "read-only" });
    network.advance(5_000_000);
    expect(network.leader?.id).to.equal(sound.id);
  });
});

describe("a read index request", () => {
  it("is rejected, whether local or forwarded, if the leader steps down before its first commit", () => {
    const m = new Machine();
    m.becomeLeader();
    m.step({ type: "read", now: m.now, request: 1 });
    m.receive(2, { type: "read-index", term: 1, request: 5 });
    expect(m.sent("read-index-result"), "the request waits").to.deep.equal([]);
    m.receive(1, heartbeatOf(2));
    expect(m.sent("read-index-result")).to.deep.equal([
      { type: "read-index-result", term: 2, request: 5, index: -1, to: node(2) },
    ]);
    expect(m.effects("read-failed")).to.deep.equal([{ type: "read-failed", request: 1, code: "not-leader" }]);
  });

  it("is resent after about a second at most, although long delays have extended the timeouts", () => {
    const m = new Machine({ term: 3, log: [1, 3] });
    for (let delays = 0; delays < 3; delays++) {
      m.now += 1_000_000;
      m.step({ type: "round-trip", now: m.now, peer: node(1), span: 1_000_000 });
    }
    m.receive(1, heartbeatOf(3));
    m.step({ type: "read", now: m.now, request: 1 });
    const lost = m.sent("read-index");
    expect(lost).to.have.length(1);
    expect(m.sent("read-index", m.tick(900_000)), "the response may be in flight").to.deep.equal([]);
    expect(m.sent("read-index", m.tick(200_000))).to.deep.equal(lost);
  });

  it("has a different id after a restart, even though the clock starts over", () => {
    const asked = (drawn: number): number => {
      const m = new Machine({ term: 3, log: [1, 3], draw: () => drawn });
      m.receive(1, { type: "heartbeat", term: 3, commitIndex: 1, round: 1 });
      m.step({ type: "read", now: m.now, request: 1 });
      return m.sent("read-index")[0]?.request ?? -1;
    };
    expect(asked(17)).to.be.at.least(0);
    expect(asked(17)).to.not.equal(asked(18));
    expect(Number.isSafeInteger(asked(0xffff_ffff))).to.equal(true);
  });
});
