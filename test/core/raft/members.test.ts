import { expect } from "chai";
import * as fc from "fast-check";
import { encodeEntries } from "#core/base/entry";
import { majority } from "#core/base/quorum";
import { changeContent } from "#core/commitlog/group-entry";
import { type Member, membersOf } from "#core/raft/members";
import {
  appendFrom,
  content,
  endOfLog,
  heartbeat,
  Machine,
  node,
  nodes,
} from "../../support/raft-machine.ts";

const own = "0000000000000000";
const directoryOf = (number: number, life = 0): string => `${life}${number}`.padStart(16, "a");

/** n0 and others. Each votes with its first directory, except the learners in `learning`. */
function list(count: number, learning: readonly number[] = []): Member[] {
  return nodes(count).map((name, i) => ({
    node: name,
    address: `h${i}:1`,
    directory: learning.includes(i) ? "" : i === 0 ? own : directoryOf(i),
  }));
}

/** A machine whose log lists `members` at index 0, and whose peers have identified themselves. */
function machine(members: readonly Member[]): Machine {
  const start = { directory: own, members: [{ index: 0, members }] };
  const m = new Machine({ term: 1, log: [1], start });
  for (let i = 1; i < members.length; i++) greet(m, i);
  return m;
}

function greet(m: Machine, peer: number, directory = directoryOf(peer)): void {
  m.step({ type: "greeted", now: m.now, peer: node(peer), directory, listed: true });
}

function accept(m: Machine, from: number, matchIndex: number): void {
  const { term } = m.raft.view;
  const rest = { accepted: true, seenIndex: -1 } as const;
  m.receive(from, { type: "append-entries-result", term, matchIndex, ...rest });
}

/** A leader whose no-op is committed. */
function leader(members: readonly Member[]): Machine {
  const m = machine(members);
  m.becomeLeader();
  m.synced();
  for (let i = 1; i < members.length; i++) accept(m, i, m.raft.view.lastIndex);
  expect(m.raft.view.commitIndex).to.equal(m.raft.view.lastIndex);
  return m;
}

function propose(m: Machine, members: readonly Member[]): boolean {
  m.step({
    type: "propose",
    now: m.now,
    request: 1,
    contents: [changeContent({ kind: "members", members })],
  });
  return m.effects("proposed").length === 1;
}

describe("members in the log", () => {
  it("are read from an entry as they were written", () => {
    const m = leader(list(3));
    propose(m, list(4, [3]));
    const [entry] = m.effects("append")[0]?.entries ?? [];
    expect(entry && membersOf(entry)).to.deep.equal(list(4, [3]));
    expect(m.raft.view.members).to.deep.equal(list(4, [3]));
  });

  it("need a majority of the old voters and a majority of the new ones", async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 2, max: 6 }),
        fc.boolean(),
        fc.iterator(fc.boolean(), { minLength: Infinity }),
        (count, grows, acks) => {
          const without = list(count + 1, [count]);
          const [before, after] = grows ? [without, list(count + 1)] : [list(count + 1), without];
          const m = leader(before);
          expect(propose(m, after)).to.equal(true);
          m.synced();
          const { lastIndex } = m.raft.view;
          const holders = new Set([0]);
          for (let i = 1; i <= count; i++) {
            if (acks.next().value === false) continue;
            accept(m, i, lastIndex);
            holders.add(i);
          }
          const enough = [before, after].every((members) => {
            const voters = members.flatMap(({ directory }, i) => (directory === "" ? [] : [i]));
            return voters.filter((i) => holders.has(i)).length >= majority(voters.length);
          });
          expect(m.raft.view.commitIndex === lastIndex).to.equal(enough);
        },
      ),
    );
  });

  it("cannot change before the leader commits an entry of its term, before the last change commits, or by two votes together", () => {
    const young = machine(list(3));
    young.becomeLeader();
    expect(propose(young, list(3, [2]))).to.equal(false);
    const m = leader(list(4));
    expect(propose(m, list(4, [2, 3]))).to.equal(false);
    const moved = list(4).map((one, i) => (i === 3 ? { ...one, directory: directoryOf(3, 1) } : one));
    expect(propose(m, moved)).to.equal(false);
    expect(propose(m, list(4, [3]))).to.equal(true);
    expect(propose(m, list(4))).to.equal(false);
    m.synced();
    for (const peer of [1, 2]) accept(m, peer, m.raft.view.lastIndex);
    expect(propose(m, list(4))).to.equal(true);
  });

  it("from the configuration still count no other directories after a snapshot replaced the log", () => {
    const m = new Machine({ term: 1, log: [1], start: { directory: own } });
    for (const peer of [1, 2]) m.step({ type: "peer-counts", now: m.now, peer: node(peer), counts: false });
    m.step({ type: "restored", now: m.now, end: { ...endOfLog(m.log), index: 7, term: 1 } });
    expect(m.raft.view.lastIndex).to.equal(7);
    expect([1, 2].map((peer) => m.raft.view.counts(node(peer)))).to.deep.equal([false, false]);
    m.step({ type: "peer-counts", now: m.now, peer: node(1), counts: true });
    expect([1, 2].map((peer) => m.raft.view.counts(node(peer)))).to.deep.equal([true, false]);
  });

  it("count by directory: another directory's votes and acknowledgements are ignored, including earlier ones", () => {
    const m = machine(list(3));
    greet(m, 1, directoryOf(1, 1));
    greet(m, 2, directoryOf(2, 1));
    m.becomeLeader();
    expect(m.raft.view.role).to.equal("pre-candidate");
    greet(m, 2);
    m.becomeLeader();
    expect(m.raft.view.role).to.equal("leader");
    m.synced();
    accept(m, 1, m.raft.view.lastIndex);
    expect(m.raft.view.commitIndex).to.equal(-1);
    // The voter is back. The other directory's acknowledgements do not count for it.
    greet(m, 1);
    expect(m.raft.view.commitIndex).to.equal(-1);
    accept(m, 1, m.raft.view.lastIndex);
    expect(m.raft.view.commitIndex).to.equal(m.raft.view.lastIndex);
  });

  it("confirm a read only by voting directories: another directory's responses are ignored, including earlier ones", () => {
    const m = leader(list(5));
    // The disk of n1 came back empty.
    greet(m, 1, directoryOf(1, 1));
    m.step({ type: "read", now: m.now, request: 1 });
    const { term, lastIndex: matchIndex } = m.raft.view;
    const round = m.sent("heartbeat")[0]?.round ?? 0;
    const confirmedBy = (peer: number): boolean => {
      m.receive(peer, { type: "heartbeat-result", term, round, matchIndex });
      return m.effects("read-ready").length > 0;
    };
    expect([2, 1].map(confirmedBy)).to.deep.equal([false, false]);
    // The former directory is back, and has confirmed nothing itself.
    greet(m, 1);
    expect([2, 1].map(confirmedBy)).to.deep.equal([false, true]);
  });

  it("take effect before they are committed, and are reverted when they are truncated", () => {
    const m = machine(list(3));
    const end = endOfLog(m.log);
    const noOp = { ...content(""), kind: "no-op" } as const;
    const from = { prevIndex: end.index, prevTerm: end.term, prevChainCrc: end.chainCrc, prevPos: end.pos };
    const append = { type: "append-entries", commitIndex: -1, ...from } as const;
    m.receive(1, {
      ...append,
      term: 2,
      entries: encodeEntries(end, 2, [noOp, changeContent({ kind: "members", members: list(3, [0]) })]),
    });
    expect(m.raft.view.members).to.deep.equal(list(3, [0]));
    expect(m.raft.view.listed).to.equal(false);
    m.receive(2, { ...append, term: 3, entries: encodeEntries(end, 3, [noOp]) });
    expect(m.raft.view.members).to.deep.equal(list(3));
    expect(m.raft.view.listed).to.equal(true);
  });

  it("stay those of the latest entry when an earlier entry is repaired", () => {
    // n3 joins as a learner and is promoted. Then n4 joins.
    const lists = [list(4, [3]), list(4), list(5, [4])];
    for (const repaired of [1, 2, 3]) {
      const m = machine(list(3));
      const changes = lists.map((members) => changeContent({ kind: "members", members }));
      const log = [...m.log, ...encodeEntries(endOfLog(m.log), 2, changes)];
      m.receive(1, appendFrom(2, log, 0, 2));
      m.synced();
      m.step({ type: "learned", now: m.now, records: [log[repaired]] });
      expect(m.raft.view.members, `entry ${repaired} was repaired`).to.deep.equal(lists[2]);
      // A new leader truncates the uncommitted change, so the one before it applies again.
      const noOp = encodeEntries(endOfLog(log.slice(0, 3)), 3, [{ ...content(""), kind: "no-op" }]);
      m.receive(2, appendFrom(3, [...log.slice(0, 3), ...noOp], 2));
      expect(m.raft.view.members, `entry ${repaired} was repaired`).to.deep.equal(lists[1]);
    }
  });

  it("commit the removal of a voter that acknowledges it before the leader's own sync", () => {
    const m = leader(list(2));
    expect(propose(m, list(1))).to.equal(true);
    const { lastIndex } = m.raft.view;
    accept(m, 1, lastIndex);
    m.synced();
    expect(m.raft.view.commitIndex).to.equal(lastIndex);
  });

  it("are replicated to a removed follower until it has been sent the commit of its removal", () => {
    const m = leader(list(3));
    expect(propose(m, list(2))).to.equal(true);
    m.synced();
    const { lastIndex } = m.raft.view;
    accept(m, 2, lastIndex);
    accept(m, 1, lastIndex);
    const effects = [...m.last, ...m.tick(heartbeat)];
    const sent = [...m.sent("append-entries", effects), ...m.sent("heartbeat", effects)];
    expect(sent.filter(({ to }) => to === node(2)).map(({ commitIndex }) => commitIndex)).to.include(
      lastIndex,
    );
    accept(m, 2, lastIndex);
    m.tick(heartbeat);
    expect(m.sent("heartbeat").map(({ to }) => to)).to.deep.equal([node(1)]);
  });

  it("leave no read unanswered when the leader is the only remaining voter", () => {
    const m = leader(list(2));
    m.step({ type: "read", now: m.now, request: 1 });
    expect(m.effects("read-ready")).to.have.length(0);
    expect(propose(m, list(2, [1]))).to.equal(true);
    m.tick(100_000);
    expect(m.effects("read-ready").map(({ request }) => request)).to.deep.equal([1]);
  });

  it("never revoke the vote of the leader that proposes them", () => {
    expect(propose(leader(list(3)), list(3, [0]))).to.equal(false);
  });
});
