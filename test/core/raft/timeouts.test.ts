import { expect } from "chai";
import { second } from "#core/base/units";
import {
  electionMin,
  heartbeat,
  heartbeatOf,
  Machine,
  node,
  requestVote,
} from "../../support/raft-machine.ts";

const timeLeft = (machine: Machine): number => machine.raft.deadline() - machine.now;
const preVote = (term: number) => ({ type: "pre-vote", term, lastIndex: -1, lastTerm: 0 }) as const;
const vote = (term: number) => ({ type: "request-vote-result", term, granted: true }) as const;

function hearLeaderAfter(machine: Machine, gaps: readonly number[]): void {
  for (const gap of gaps) {
    machine.now += gap;
    machine.receive(1, heartbeatOf(1));
    machine.tick();
  }
}

describe("the first election timeout", () => {
  it("is short in term 0, only once, and starts with a pre-vote", () => {
    const machine = new Machine();
    expect(timeLeft(machine)).to.equal(electionMin / 6);
    machine.tick(timeLeft(machine));
    expect(machine.raft.view).to.include({ role: "pre-candidate", term: 0 });
    expect(timeLeft(machine)).to.equal(electionMin);
  });

  it("is a whole one after a restart in a later term, and once a leader is heard", () => {
    expect(timeLeft(new Machine({ term: 1 }))).to.equal(electionMin);
    const machine = new Machine();
    machine.receive(1, heartbeatOf(1));
    expect(timeLeft(machine)).to.equal(electionMin);
  });
});

describe("adaptive timeouts", () => {
  it("wait for a candidate's own sync, and then for two more", () => {
    const machine = new Machine();
    machine.becomeCandidate();
    machine.tick(2 * second);
    expect(machine.raft.view.role).to.equal("candidate");
    machine.saved();
    expect(timeLeft(machine)).to.equal(electionMin + 4 * second);
  });

  it("double after each failed election up to a limit, and return to normal under a leader", () => {
    const machine = new Machine();
    const factors = Array.from({ length: 5 }, () => {
      machine.becomeCandidate();
      machine.saved();
      return timeLeft(machine) / electionMin;
    });
    expect(factors).to.deep.equal([1, 2, 4, 8, 8]);
    machine.receive(1, heartbeatOf(5));
    expect(timeLeft(machine)).to.equal(electionMin);
  });

  it("do not grow on a partitioned node", () => {
    const machine = new Machine();
    for (let n = 0; n < 5; n++) machine.tick(timeLeft(machine));
    expect(timeLeft(machine)).to.equal(electionMin);
  });

  it("follow a recurring delay but not two pauses, and forget it", () => {
    const machine = new Machine({ term: 1 });
    hearLeaderAfter(machine, [0, 2 * second, 2 * second]);
    expect(timeLeft(machine)).to.equal(electionMin);
    hearLeaderAfter(machine, [heartbeat + 400_000]);
    expect(timeLeft(machine)).to.equal(1_200_000);
    hearLeaderAfter(machine, Array(140).fill(heartbeat));
    expect(timeLeft(machine)).to.equal(electionMin);
  });

  it("excuse one stall of the process per silence", () => {
    const machine = new Machine({ term: 1 });
    hearLeaderAfter(machine, [0]);
    const roles = [1, 2].map(() => {
      machine.now += second;
      machine.step({ type: "stalled", now: machine.now, span: second / 2 });
      machine.tick();
      return machine.raft.view.role;
    });
    expect(roles).to.deep.equal(["follower", "pre-candidate"]);
  });

  it("count late votes, but never together with pre-votes", () => {
    const machine = new Machine({ voters: 5 });
    machine.becomeCandidate();
    machine.saved();
    machine.tick(timeLeft(machine));
    machine.receive(1, { type: "pre-vote-result", term: 2, granted: true });
    machine.receive(2, vote(1));
    expect(machine.raft.view.role).to.equal("candidate");
    machine.tick(timeLeft(machine));
    machine.receive(3, vote(1));
    expect(machine.raft.view).to.include({ role: "leader", term: 1 });
  });

  it("do not count the pre-votes of an earlier round together with a late vote", () => {
    const machine = new Machine({ voters: 5 });
    machine.becomeCandidate();
    machine.saved();
    machine.tick(timeLeft(machine));
    machine.receive(1, { type: "pre-vote-result", term: 2, granted: true });
    machine.tick(timeLeft(machine));
    expect(machine.sent("pre-vote"), "a second round").to.have.length(4);
    // Only n0 and n2 have voted for n0 in term 1. The other three may have elected another leader.
    machine.receive(2, vote(1));
    expect(machine.raft.view).to.include({ role: "candidate", term: 1 });
  });

  it("do not count the earlier vote of a node that now has another directory", () => {
    const machine = new Machine({ voters: 5 });
    machine.becomeCandidate();
    machine.saved();
    machine.receive(1, vote(1));
    machine.tick(timeLeft(machine));
    machine.raft.step({ type: "greeted", now: machine.now, peer: "n1", directory: "another", listed: false });
    machine.receive(2, vote(1));
    expect(machine.raft.view.role).to.equal("candidate");
  });

  it("do not let a late vote elect a node twice in one term", () => {
    const machine = new Machine();
    machine.becomeLeader();
    machine.tick(second);
    machine.tick(second);
    machine.receive(2, vote(1));
    expect(machine.raft.view.role).to.equal("pre-candidate");
  });

  it("make a voter campaign if its candidate gives up during the sync", () => {
    const machine = new Machine();
    machine.receive(1, requestVote(1, -1, 0));
    machine.receive(1, preVote(2));
    expect(machine.sent("pre-vote-result")[0].granted).to.equal(false);
    machine.tick(2 * second);
    machine.saved();
    machine.tick();
    expect(machine.raft.view.role).to.equal("pre-candidate");
  });

  it("avoid a split vote when the first pre-votes cross: the higher id withdraws", () => {
    const roles = [0, 2].map((self) => {
      const machine = new Machine({ term: 1, config: { self: node(self) } });
      machine.tick(timeLeft(machine));
      machine.receive(2 - self, preVote(2));
      machine.receive(2 - self, { type: "pre-vote-result", term: 2, granted: true });
      return machine.raft.view.role;
    });
    expect(roles).to.deep.equal(["candidate", "follower"]);
  });

  it("avoid a second split vote: the shorter log withdraws", () => {
    const machine = new Machine();
    machine.becomeCandidate();
    machine.saved();
    machine.tick(timeLeft(machine));
    machine.receive(1, preVote(2));
    expect(machine.raft.view.role).to.equal("pre-candidate");
    machine.receive(1, { ...preVote(2), lastIndex: 0, lastTerm: 1 });
    expect(machine.raft.view.role).to.equal("follower");
  });

  it("withdraw likewise if the rival's request is handled before a timer that is due", () => {
    const machine = new Machine();
    for (let n = 0; n < 2; n++) {
      machine.becomeCandidate();
      machine.saved();
    }
    machine.now += timeLeft(machine) + heartbeat;
    machine.receive(1, { ...preVote(3), lastIndex: 0, lastTerm: 1 });
    machine.tick();
    machine.receive(1, { type: "pre-vote-result", term: 3, granted: true });
    expect(machine.raft.view).to.include({ role: "follower", term: 2 });
    machine.tick(timeLeft(machine));
    expect(machine.raft.view.role, "if the rival does not win").to.equal("pre-candidate");
  });

  it("do not retransmit to a follower that is as slow as usual", () => {
    const machine = new Machine();
    machine.becomeLeader();
    machine.now += 400_000;
    machine.accept(1, 0);
    machine.propose("a");
    machine.tick(400_000);
    expect(machine.sent("append-entries").map(({ to }) => to)).to.deep.equal([node(2)]);
  });

  it("date a leader's confirmation from its request, however late the response is", () => {
    const machine = new Machine();
    machine.becomeReadyLeader();
    const respond = (round: number) =>
      machine.receive(1, { type: "heartbeat-result", term: 1, round, matchIndex: 0 });
    respond(1);
    machine.tick(heartbeat);
    const sentAt = machine.now;
    machine.now += 30 * second;
    respond(2);
    expect(machine.raft.view.confirmedAt).to.equal(sentAt);
  });
});
