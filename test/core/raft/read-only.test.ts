import { expect } from "chai";
import {
  accepted,
  electionMax,
  heartbeatOf,
  Machine,
  node,
  requestVote,
} from "../../support/raft-machine.ts";

type Intake = "open" | "read-only" | "full";

function machine(intake: Intake, options: ConstructorParameters<typeof Machine>[0] = {}): Machine {
  const m = new Machine(options);
  m.step({ type: "intake", now: m.now, intake });
  return m;
}

/** Lets the election timer expire. */
function timeOut(m: Machine): void {
  m.now = Math.max(m.now, m.raft.deadline());
  m.tick();
}

function answerHeartbeat(m: Machine, from: number, intake?: "read-only" | "full"): void {
  const { term, lastIndex } = m.raft.view;
  const answer = { type: "heartbeat-result", term, round: 1, matchIndex: lastIndex } as const;
  m.receive(from, intake === undefined ? answer : { ...answer, intake });
}

describe("a read-only node", () => {
  for (const intake of ["read-only", "full"] as const) {
    it(`requests pre-votes with low priority (${intake})`, () => {
      const m = machine(intake, { term: 3, log: [1, 3] });
      timeOut(m);
      const asked = m.sent("pre-vote");
      expect(asked).to.have.length(2);
      for (const message of asked) expect(message).to.include({ term: 4, lowPriority: true });
      const writable = new Machine({ term: 3, log: [1, 3] });
      timeOut(writable);
      expect(writable.sent("pre-vote")[0]).to.not.have.property("lowPriority");
    });
  }

  it("waits a full election timeout for a veto when not all voters have responded", () => {
    const m = machine("read-only", { term: 3, log: [1, 3] });
    timeOut(m);
    m.receive(1, { type: "pre-vote-result", term: 4, granted: true });
    expect(m.raft.view.role).to.equal("pre-candidate");
    timeOut(m);
    expect(m.raft.view.role).to.equal("candidate");
  });

  it("campaigns immediately when all voters have responded, or when it is the only voter", () => {
    const m = machine("read-only", { term: 3, log: [1, 3] });
    timeOut(m);
    m.receive(1, { type: "pre-vote-result", term: 4, granted: true });
    m.receive(2, { type: "pre-vote-result", term: 4, granted: true });
    expect(m.raft.view.role).to.equal("candidate");
    const alone = machine("read-only", { voters: 1 });
    timeOut(alone);
    alone.saved();
    alone.synced();
    expect(alone.raft.view.role).to.equal("leader");
  });

  it("defers to a veto, but overrides a vetoing node that does not become leader", () => {
    const m = machine("read-only", { term: 3, log: [1, 3] });
    for (let n = 0; n < 4; n++) {
      timeOut(m);
      m.receive(1, { type: "pre-vote-result", term: 3, granted: false, veto: true });
      expect(m.raft.view.role, `objection ${n}`).to.equal("follower");
    }
    timeOut(m);
    m.receive(1, { type: "pre-vote-result", term: 3, granted: false, veto: true });
    expect(m.raft.view.role).to.equal("pre-candidate");
    m.receive(2, { type: "pre-vote-result", term: 4, granted: true });
    expect(m.raft.view.role).to.equal("candidate");
  });

  it("resets its count of vetoes once it hears from a leader", () => {
    const m = machine("read-only", { term: 3, log: [1, 3] });
    for (let n = 0; n < 4; n++) {
      timeOut(m);
      m.receive(1, { type: "pre-vote-result", term: 3, granted: false, veto: true });
    }
    m.receive(2, heartbeatOf(3));
    timeOut(m);
    m.receive(1, { type: "pre-vote-result", term: 3, granted: false, veto: true });
    expect(m.raft.view.role).to.equal("follower");
  });

  it("votes for a candidate as any other does", () => {
    const m = machine("read-only", { term: 3, log: [1, 3] });
    m.receive(1, { type: "pre-vote", term: 4, lastIndex: 1, lastTerm: 3, lowPriority: true });
    expect(m.sent("pre-vote-result")[0]).to.include({ granted: true });
    m.receive(1, requestVote(4, 1, 3));
    expect(m.sent("request-vote-result")[0]).to.include({ granted: true });
  });

  it("does not campaign in response to a transfer", () => {
    const m = machine("read-only", { term: 3, log: [1, 3] });
    m.receive(1, heartbeatOf(3));
    m.receive(1, { type: "timeout-now", term: 3 });
    expect(m.raft.view.role).to.equal("follower");
  });
});

describe("a writable voter, asked by a read-only one", () => {
  const asked = { type: "pre-vote", term: 4, lastIndex: 1, lastTerm: 3, lowPriority: true } as const;

  it("vetoes when its own log is as complete, and campaigns soon", () => {
    for (const log of [
      [1, 3],
      [1, 3, 3],
    ]) {
      const m = new Machine({ term: 3, log });
      m.receive(1, asked);
      expect(m.sent("pre-vote-result")[0]).to.include({ granted: false, veto: true });
      expect(m.raft.deadline() - m.now).to.be.at.most(50_000);
    }
  });

  it("grants when the other's log is longer or newer", () => {
    for (const log of [[1], [1, 2], [1, 1, 1]]) {
      const m = new Machine({ term: 3, log });
      m.receive(1, asked);
      expect(m.sent("pre-vote-result")[0]).to.include({ granted: true });
      expect(m.sent("pre-vote-result")[0]).to.not.have.property("veto");
    }
  });

  it("does not veto while it hears from a leader, or when it may not vote itself", () => {
    const hearing = new Machine({ term: 3, log: [1, 3] });
    hearing.receive(2, heartbeatOf(3));
    hearing.receive(1, asked);
    expect(hearing.sent("pre-vote-result")[0]).to.not.have.property("veto");
    const corrupt = new Machine({ term: 3, log: [1, 3] });
    corrupt.step({ type: "participation", now: corrupt.now, participation: "none" });
    corrupt.receive(1, asked);
    expect(corrupt.sent("pre-vote-result")[0]).to.not.have.property("veto");
  });
});

describe("a leader that accepts no entries", () => {
  function leader(): Machine {
    const m = new Machine();
    m.becomeReadyLeader();
    return m;
  }

  const refusals = { "read-only": "read-only", full: "disk-full" } as const;
  for (const intake of ["read-only", "full"] as const) {
    it(`rejects appends with the reason, and transfers leadership to the most up-to-date follower (${intake})`, () => {
      const m = leader();
      m.propose("a");
      m.synced();
      m.accept(2, 1);
      m.step({ type: "intake", now: m.now, intake });
      expect(m.effects("propose-failed", m.propose("b")).map(({ code }) => code)).to.deep.equal([
        "leader-transferring",
      ]);
      expect(m.raft.view.transferee).to.equal(node(2));
      m.now += 1_100_000;
      m.accept(2, 1);
      m.tick();
      const refused = m.raft.view.transferee === "" ? refusals[intake] : "leader-transferring";
      expect(m.effects("propose-failed", m.propose("c")).map(({ code }) => code)).to.deep.equal([refused]);
    });
  }

  it("transfers leadership only once its no-op is committed", () => {
    const m = new Machine();
    m.becomeLeader();
    m.step({ type: "intake", now: m.now, intake: "read-only" });
    expect(m.raft.view.transferee).to.equal("");
    m.synced();
    m.accept(1, 0);
    expect(m.raft.view.transferee).to.equal(node(1));
    expect(m.sent("timeout-now")).to.have.length(1);
  });

  it("keeps leading for readers while no node is writable, and transfers leadership as soon as one is", () => {
    const m = leader();
    answerHeartbeat(m, 1, "read-only");
    answerHeartbeat(m, 2, "full");
    m.step({ type: "intake", now: m.now, intake: "read-only" });
    expect(m.raft.view).to.include({ role: "leader", transferee: "" });
    expect(m.effects("propose-failed", m.propose("a")).map(({ code }) => code)).to.deep.equal(["read-only"]);
    answerHeartbeat(m, 2);
    expect(m.raft.view.transferee).to.equal(node(2));
  });

  it("does not transfer leadership to a follower that was silent for an election timeout", () => {
    const m = leader();
    m.now += electionMax;
    m.accept(2, 0);
    m.step({ type: "intake", now: m.now, intake: "read-only" });
    expect(m.raft.view.transferee).to.equal(node(2));
  });

  it("rejects a transfer to a node that accepts no entries, with that node's reason", () => {
    const m = leader();
    for (const [intake, code] of Object.entries(refusals)) {
      answerHeartbeat(m, 1, intake as "read-only" | "full");
      m.step({ type: "transfer", now: m.now, request: 7, to: node(1) });
      expect(m.effects("transferred").map((effect) => effect.code)).to.deep.equal([code]);
    }
  });
});

describe("a writable leader", () => {
  it("rejects appends when a majority's disks are full, and accepts them again when one has space", () => {
    const m = new Machine();
    m.becomeReadyLeader();
    answerHeartbeat(m, 1, "full");
    expect(m.effects("proposed", m.propose("a"))).to.have.length(1);
    answerHeartbeat(m, 2, "full");
    expect(m.effects("propose-failed", m.propose("b")).map(({ code }) => code)).to.deep.equal(["disk-full"]);
    answerHeartbeat(m, 1);
    expect(m.effects("proposed", m.propose("c"))).to.have.length(1);
  });

  it("does not rely on a silent follower when the other's disk is full", () => {
    const m = new Machine();
    m.becomeReadyLeader();
    m.now += electionMax;
    answerHeartbeat(m, 1);
    expect(m.effects("proposed", m.propose("a")), "a majority is there").to.have.length(1);
    answerHeartbeat(m, 1, "full");
    expect(m.effects("propose-failed", m.propose("b")).map(({ code }) => code)).to.deep.equal(["disk-full"]);
    answerHeartbeat(m, 2);
    expect(m.effects("proposed", m.propose("c"))).to.have.length(1);
  });

  it("relies on followers that an operator made read-only, because they store what it sends", () => {
    const m = new Machine();
    m.becomeReadyLeader();
    answerHeartbeat(m, 1, "read-only");
    answerHeartbeat(m, 2, "read-only");
    const effects = m.propose("a");
    expect(m.effects("proposed", effects)).to.have.length(1);
    m.synced();
    m.receive(1, accepted(m.raft.view.term, m.raft.view.lastIndex));
    expect(m.raft.view.commitIndex).to.equal(m.raft.view.lastIndex);
  });

  it("whose own disk hangs bounds its unsynced entries, and transfers leadership if the hang persists", () => {
    const m = new Machine({ config: { unsyncedBytesMax: 1_000 } });
    m.becomeReadyLeader();
    const text = "x".repeat(100);
    const commit = (count: number): void => {
      for (let n = 0; n < count; n++) expect(m.effects("proposed", m.propose(text))).to.have.length(1);
      for (const follower of [1, 2]) m.accept(follower, m.raft.view.lastIndex);
      expect(m.raft.view.commitIndex).to.equal(m.raft.view.lastIndex);
    };
    commit(5);
    m.synced();
    commit(6);
    expect(m.effects("propose-failed", m.propose(text)).map(({ code }) => code)).to.deep.equal([
      "pending-full",
    ]);
    expect(m.raft.view.transferee, "a majority hides a short stall").to.equal("");
    m.now += electionMax - 1;
    answerHeartbeat(m, 2);
    expect(m.raft.view.transferee).to.equal("");
    m.now += 1;
    answerHeartbeat(m, 2);
    expect(m.raft.view.transferee).to.equal(node(2));
  });

  for (const ready of [true, false]) {
    const what = ready ? "an entry" : "its no-op";
    it(`whose own disk hangs transfers leadership when nothing commits ${what} without it`, () => {
      const m = new Machine();
      if (ready) m.becomeReadyLeader();
      else m.becomeLeader();
      m.propose("a");
      const holds = m.raft.view.lastIndex;
      const { term } = m.raft.view;
      const answer = { type: "heartbeat-result", term, round: 1, matchIndex: holds } as const;
      m.accept(1, holds);
      m.receive(1, answer);
      expect(m.raft.view.transferee).to.equal("");
      m.now += electionMax;
      m.receive(1, answer);
      expect(m.raft.view.transferee).to.equal(node(1));
      expect(m.sent("timeout-now")).to.have.length(1);
    });
  }

  it("whose own disk stalls while the others commit without it keeps leading", () => {
    const m = new Machine();
    m.becomeReadyLeader();
    m.propose("a");
    const { term, lastIndex } = m.raft.view;
    const answer = { type: "heartbeat-result", term, round: 1, matchIndex: lastIndex } as const;
    m.receive(1, answer);
    m.now += electionMax / 2;
    m.receive(2, answer);
    expect(m.raft.view.commitIndex).to.equal(lastIndex);
    m.now += electionMax;
    m.receive(1, answer);
    expect(m.raft.view.transferee).to.equal("");
  });

  it("whose disk has caught up meanwhile keeps leading", () => {
    const m = new Machine({ config: { unsyncedBytesMax: 1_000 } });
    m.becomeReadyLeader();
    for (let n = 0; n < 6; n++) m.propose("x".repeat(100));
    m.accept(1, m.raft.view.lastIndex);
    m.accept(2, m.raft.view.lastIndex);
    m.now += electionMax / 2;
    m.synced();
    answerHeartbeat(m, 2);
    m.now += electionMax;
    answerHeartbeat(m, 2);
    expect(m.raft.view).to.include({ role: "leader", transferee: "" });
    expect(m.effects("proposed", m.propose("a"))).to.have.length(1);
  });
});
