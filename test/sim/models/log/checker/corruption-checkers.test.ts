import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import { second } from "#core/base/units";
import type { NodeAtEnd } from "#sim/engine/checker";
import { dataEntries, group, lastOf, nodeOf, Trace } from "./trace-builder.ts";

const first = dataEntries(emptyLogEnd, 1, [1, 2, 3]);
const end = lastOf(first);
const hard = { term: 1, votedFor: 0 };

/** n0 leads term 1 and has committed three entries, which every node has. */
function lawful(): Trace {
  return new Trace(3)
    .elect(0, 1, [0, 1])
    .role(1, 1, "follower")
    .replicate([0, 1, 2], 1, first)
    .hardState(2, 1, "")
    .match(0, 1, 2)
    .match(1, 1, 2)
    .commit(0, 1, 2, true);
}

const atEnd = (of: NodeAtEnd["standing"], live = true): NodeAtEnd[] => [
  { node: nodeOf(1), group, live, standing: of, commitIndex: 2 },
];

describe("corruption checkers", () => {
  it("passes a valid trace", () => {
    expect(lawful().verdict).to.equal("none");
  });

  describe("no-false-corruption", () => {
    const harmed = (): Trace => lawful().fault(1, "damage", "g0 1..2 header");

    it("fails on corruption that was never injected, whether found at run time or by recovery", () => {
      expect(lawful().nodeState(1, "damaged").verdict).to.equal("no-false-corruption");
      expect(harmed().nodeState(1, "damaged").verdict).to.equal("none");
      const other = lawful().fault(0, "damage", "g0 1..2 header");
      expect(other.nodeState(1, "damaged").verdict).to.equal("no-false-corruption");
      expect(lawful().recovered(1, end, hard, "damaged").verdict).to.equal("no-false-corruption");
    });

    it("excuses only the corrupted records, until they are repaired or durably truncated", () => {
      expect(harmed().corruption(1, 1, 2).verdict).to.equal("none");
      expect(harmed().corruption(1, 2, 2).verdict).to.equal("none");
      expect(harmed().corruption(1, 0, 2).verdict).to.equal("no-false-corruption");
      const later = (): Trace => harmed().wait(2 * second);
      expect(later().corruption(1, 1, 2).corruption(1, 1, 2, "mended").corruption(1, 1, 1).verdict).to.equal(
        "no-false-corruption",
      );
      expect(harmed().corruption(1, 1, 1, "mended").corruption(1, 2, 2).verdict).to.equal("none");
      // A repaired record is intact, unless the node saw an older header than the one on disk, which it finds
      // later.
      const repaired = (trace: Trace): Trace =>
        trace.corruption(1, 1, 2).corruption(1, 1, 2, "mended").corruption(1, 1, 2);
      expect(repaired(later()).verdict).to.equal("no-false-corruption");
      expect(repaired(later().fault(1, "stale-read")).verdict).to.equal("none");
      expect(repaired(later().fault(1, "stale-read").fault(1, "restart")).verdict).to.equal(
        "no-false-corruption",
      );
      // The node may also have read it just before the corruption. After that second repair it is intact.
      expect(repaired(harmed()).verdict).to.equal("none");
      expect(repaired(repaired(harmed())).verdict).to.equal("no-false-corruption");
      const halfMended = (): Trace => harmed().corruption(1, 1, 2).corruption(1, 1, 2, "mended");
      expect(halfMended().recovered(1, end, hard).corruption(1, 1, 2).verdict, "all was read").to.equal(
        "no-false-corruption",
      );
      expect(repaired(harmed().fault(1, "restart")).verdict).to.equal("no-false-corruption");
      const asItStarts = lawful().fault(1, "restart").fault(1, "damage", "g0 1..2 header");
      expect(repaired(asItStarts.recovered(1, end, hard, "damaged")).verdict).to.equal("no-false-corruption");
      const passing = lawful().fault(1, "stale-read").fault(1, "damage", "g0 1..2 stale read");
      expect(repaired(passing).verdict).to.equal("no-false-corruption");
      expect(harmed().fault(1, "damage", "g0 none slot 0").corruption(1, 0, 0).verdict).to.equal(
        "no-false-corruption",
      );
      const cut = harmed().truncate(1, 1).append(1, 1, first.slice(1)).sync(1, 2);
      expect(cut.corruption(1, 1, 2).verdict).to.equal("no-false-corruption");
      const undone = harmed().truncate(1, 1).recovered(1, end, hard, "damaged");
      expect(undone.corruption(1, 1, 2).verdict).to.equal("none");
    });

    it("holds a wiped node responsible for what it has received since", () => {
      const emptied = (): Trace => lawful().fault(1, "wipe").recovered(1, end, hard, "wiped");
      expect(emptied().corruption(1, 1, 2).verdict).to.equal("no-false-corruption");
      expect(emptied().nodeState(1, "damaged").verdict).to.equal("no-false-corruption");
      expect(emptied().fault(1, "damage", "g0 1..2 header").corruption(1, 1, 2).verdict).to.equal("none");
    });

    it("treats corruption as repaired if a node found it and can read the records after a restart", () => {
      const back = (trace: Trace): Trace =>
        trace.fault(1, "crash").fault(1, "restart").recovered(1, end, hard).fault(1, "crash", "power");
      const lost = (trace: Trace): string =>
        back(trace).fault(1, "restart").recovered(1, end, hard, "damaged").verdict;
      expect(lost(harmed().corruption(1, 1, 2))).to.equal("no-false-corruption");
      expect(lost(harmed()), "it may not have been read before").to.equal("none");
      expect(lost(harmed().corruption(1, 1, 2).fault(1, "crash").fault(1, "restart"))).to.equal(
        "no-false-corruption",
      );
      const misled = harmed()
        .corruption(1, 1, 2)
        .fault(1, "crash")
        .fault(1, "restart")
        .fault(1, "stale-read");
      expect(misled.recovered(1, end, hard).recovered(1, end, hard, "damaged").verdict).to.equal("none");
    });

    it("fails on a node that gives up although no disk operation has failed since its last restart", () => {
      expect(lawful().nodeState(1, "failed", "the log differs").violation?.explanation).to.contain(
        "the log differs",
      );
      const says = (trace: Trace): Trace =>
        trace.emit({ kind: "disk", node: nodeOf(1), group, code: "io", operation: "sync" });
      expect(says(lawful()).verdict).to.equal("no-false-corruption");
      const failed = lawful().fault(1, "io-failed", "sync g0/segment");
      expect(says(failed).nodeState(1, "failed").verdict).to.equal("none");
      expect(failed.fault(1, "crash").nodeState(1, "failed").verdict).to.equal("no-false-corruption");
    });

    it("fails on a failed start without a disk error, whether or not the disk is corrupt", () => {
      expect(lawful().fault(1, "failed-start").verdict).to.equal("no-false-corruption");
      expect(harmed().fault(1, "failed-start").verdict).to.equal("no-false-corruption");
      expect(lawful().fault(1, "io-failed", "read g0/meta").fault(1, "failed-start").verdict).to.equal(
        "none",
      );
      expect(lawful().fault(1, "data-loss").fault(1, "failed-start").verdict).to.equal("none");
      // A node can start from a wiped directory if there is space to create a log.
      const full = (): Trace => lawful().fault(1, "full-disk", "100");
      expect(full().fault(1, "failed-start").verdict).to.equal("no-false-corruption");
      expect(full().fault(1, "wipe").fault(1, "failed-start").verdict).to.equal("none");
      expect(full().fault(1, "wipe").fault(1, "free-disk").fault(1, "failed-start").verdict).to.equal(
        "no-false-corruption",
      );
      expect(lawful().fault(1, "wipe").fault(1, "failed-start").verdict).to.equal("no-false-corruption");
    });

    it("accepts a failed first start only on a full disk", () => {
      const failedStart = (trace: Trace): string => trace.fault(1, "failed-first-start").verdict;
      expect(failedStart(new Trace(3).fault(1, "full-disk", "100"))).to.equal("none");
      expect(failedStart(new Trace(3).fault(0, "full-disk", "100"))).to.equal("no-false-corruption");
    });

    it("fails on a node that is up at the end but is not a member, even if it was wiped", () => {
      const reported = lawful().recovered(1, end, hard, "wiped");
      expect(reported.end({ nodes: atEnd("wiped"), histories: [] }).verdict).to.equal("no-false-corruption");
      const corrupt = harmed().recovered(1, end, hard, "damaged");
      expect(corrupt.end({ nodes: atEnd("damaged"), histories: [] }).verdict).to.equal("no-false-corruption");
      expect(lawful().end({ nodes: atEnd("wiped", false), histories: [] }).verdict).to.equal("none");
      const wiped = lawful().fault(1, "wipe").recovered(1, emptyLogEnd, { term: 0, votedFor: "" }, "wiped");
      const nodes = atEnd("wiped").map((node) => ({ ...node, commitIndex: -1 }));
      expect(wiped.end({ nodes, histories: [] }).verdict).to.equal("no-false-corruption");
    });
  });

  describe("committed-durable-on-quorum", () => {
    it("requires a corrupt node to know where its log ended", () => {
      const harmed = (): Trace => lawful().fault(1, "damage", "g0 2..2 header");
      expect(harmed().recovered(1, end, hard, "damaged").verdict).to.equal("none");
      const short = harmed().recovered(1, lastOf(first.slice(0, 2)), hard, "damaged");
      expect(short.verdict).to.equal("committed-durable-on-quorum");
    });

    it("does not count a wiped voter, whatever it has received since", () => {
      const more = dataEntries(end, 1, [4]);
      const wiped = (): Trace =>
        lawful()
          .fault(2, "wipe")
          .recovered(2, emptyLogEnd, { term: 0, votedFor: "" }, "wiped")
          .hardState(2, 1, "")
          .replicate([2], 1, first);
      expect(wiped().replicate([0, 2], 1, more).commit(0, 1, 3, true).verdict).to.equal(
        "committed-durable-on-quorum",
      );
      expect(wiped().replicate([0, 1], 1, more).commit(0, 1, 3, true).verdict).to.equal("none");
    });
  });

  describe("wiped-is-silent", () => {
    const wiped = (): Trace =>
      lawful().fault(1, "wipe").recovered(1, emptyLogEnd, { term: 0, votedFor: "" }, "wiped");

    it("fails when a wiped voter votes, campaigns or reports being a member", () => {
      expect(wiped().verdict).to.equal("none");
      expect(wiped().hardState(1, 2, 2).vote(1, 2, 2).verdict).to.equal("wiped-is-silent");
      expect(wiped().role(1, 2, "candidate").verdict).to.equal("wiped-is-silent");
      expect(wiped().nodeState(1, "member").verdict).to.equal("wiped-is-silent");
      expect(wiped().role(1, 2, "follower").verdict).to.equal("none");
    });
  });

  describe("failed-is-silent", () => {
    const failed = (what: string): Trace => lawful().fault(1, "io-failed", what);

    it("fails on anything that a node reports as durable after a write or sync of it failed", () => {
      expect(failed("sync g0/meta").hardState(1, 2, "").verdict).to.equal("failed-is-silent");
      expect(failed("write g0/segment-0000000000").match(1, 1, 2).verdict).to.equal("failed-is-silent");
      expect(failed("sync g0/segment-0000000000").sync(1, 2).verdict).to.equal("failed-is-silent");
      expect(failed("sync g0").recovered(1, end, hard).verdict).to.equal("failed-is-silent");
    });

    it("ignores failed reads, other groups and nodes, and anything after a restart", () => {
      expect(failed("read g0/segment-0000000000").match(1, 1, 2).verdict).to.equal("none");
      expect(failed("sync other/meta").match(1, 1, 2).verdict).to.equal("none");
      expect(failed("sync g0/meta").match(2, 1, 2).verdict).to.equal("none");
      expect(failed("sync g0/meta").fault(1, "crash").recovered(1, end, hard).verdict).to.equal("none");
    });
  });

  describe("corrupt-node-does-not-ack", () => {
    const corrupt = (): Trace =>
      lawful().fault(1, "damage", "g0 1..1 body").corruption(1, 1, 1).nodeState(1, "damaged");

    it("fails on a node that acknowledges entries at or after a record it knows to be corrupt", () => {
      expect(corrupt().match(1, 1, 0).verdict).to.equal("none");
      expect(corrupt().match(1, 1, 1).verdict).to.equal("corrupt-node-does-not-ack");
      expect(corrupt().match(1, 1, 2).verdict).to.equal("corrupt-node-does-not-ack");
      expect(corrupt().corruption(1, 1, 1, "mended").nodeState(1, "member").match(1, 1, 2).verdict).to.equal(
        "none",
      );
    });

    it("fails when it votes in a later term, or at all after finding corruption at startup", () => {
      expect(corrupt().lawfulVote(1, 2, 2).verdict).to.equal("corrupt-node-does-not-ack");
      expect(corrupt().vote(1, 1, 0).verdict).to.equal("none");
      const restarted = lawful().fault(1, "damage", "g0 1..1 body").recovered(1, end, hard, "damaged");
      expect(restarted.vote(1, 1, 0).verdict).to.equal("corrupt-node-does-not-ack");
    });

    it("fails when it becomes leader", () => {
      expect(corrupt().elect(0, 2, [0, 2]).verdict).to.equal("none");
      expect(corrupt().elect(1, 2, [0, 2]).verdict).to.equal("corrupt-node-does-not-ack");
    });

    it("fails on a leader that keeps leading after it found corruption in its log", () => {
      const more = dataEntries(end, 1, [4]);
      const leader = (): Trace => lawful().fault(0, "damage", "g0 1..1 body").corruption(0, 1, 1);
      expect(leader().append(0, 1, more).verdict).to.equal("corrupt-node-does-not-ack");
      expect(leader().commit(0, 1, 2, true).verdict).to.equal("corrupt-node-does-not-ack");
      expect(leader().role(0, 1, "follower").append(0, 1, more).verdict).to.equal("none");
      expect(lawful().append(0, 1, more).corruption(0, 1, 1).verdict).to.equal("no-false-corruption");
    });
  });
});
