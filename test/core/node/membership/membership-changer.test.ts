import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { MembershipChanger, type MembershipChangerOptions } from "#core/node/membership/membership-changer";
import { electionMax, Machine } from "../../../support/raft-machine.ts";

const nodes = ["n0", "n1", "n2"] as NodeId[];

describe("a leader that is asked to remove n1 before n2 has responded to it", () => {
  function requested() {
    const machine = new Machine();
    machine.becomeLeader();
    machine.synced();
    machine.accept(1, 0);
    const timers: (() => void)[] = [];
    const results: string[] = [];
    const changer = new MembershipChanger({
      *checkRemoval() {},
      self: nodes[0],
      configured: nodes.map((node) => ({ node, address: `${node}:1` })),
      observers: [],
      clock: { monotonic: () => machine.now, at: (_at: number, run: () => void) => timers.push(run) },
      view: machine.raft.view,
      identities: {
        directoryId: "n0",
        format: 2,
        latestHello: (node: NodeId) => ({ directoryId: node, stage: "active", voters: nodes }),
        pinned: (node: NodeId) => node,
        duplicates: { duplicateOf: () => undefined, refusalBy: () => undefined },
      },
      lagMax: 0,
      groupFormat: () => 2,
      isLeader: () => true,
      propose: () => results.push("proposed"),
    } as unknown as MembershipChangerOptions);
    changer.change({ kind: "remove", node: nodes[1] as NodeId }, (error) =>
      results.push(`${error?.message}`),
    );
    expect(results, "it waits").to.deep.equal([]);
    return { machine, results, checkAgain: () => timers.shift()?.() };
  }

  it("does so once n2 responds", () => {
    const { machine, results, checkAgain } = requested();
    machine.accept(2, 0);
    checkAgain();
    expect(results).to.deep.equal(["proposed"]);
  });

  it("refuses if n2 stays silent", () => {
    const { machine, results, checkAgain } = requested();
    machine.now += electionMax;
    machine.accept(1, 0);
    checkAgain();
    expect(results).to.deep.equal(["without n1, no majority of the voters would be reachable"]);
  });
});
