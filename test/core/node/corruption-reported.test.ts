import { expect } from "chai";
import { required } from "#core/base/assert";
import type { NodeId } from "#core/base/brand";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";
import { SimRun } from "#sim/run";
import { calm, second } from "../../sim/support/calm.ts";

/** Clients append and confirm but read nothing, so only a peer's request ever reads cold entries. */
const scenario: Scenario = {
  ...calm,
  name: "cold",
  summary: "nobody reads",
  budget: "unrestricted",
  workload: { ...standardLoad, getsPerSecond: 0, tails: 0 },
};

describe("a node that finds corruption while it serves a peer", () => {
  it("reports and repairs it, though nothing else reads those records @slow", () => {
    const found: { node: string; change: string }[] = [];
    let leader: string = "";
    const run = new SimRun(scenario, 3, {
      listener: ({ event }) => {
        if (event.kind === "role" && event.role === "leader") leader = event.node;
        if (event.kind === "damage") found.push({ node: event.node, change: event.change });
      },
    });
    const until = (at: number): void => {
      while (!run.over && run.now < at) run.advance(500);
    };
    until(4 * second);
    // A leader reads what it sends. The two followers read only for each other.
    const [n0, n1] = run.cluster.nodes.filter((node) => node !== leader) as [NodeId, NodeId];
    const decay = required(run.cluster.decayOf(n0), "n0 votes");
    for (const node of [n0, n1])
      for (let value = 1; value <= 40; value++)
        decay.harm(node, "header", Math.imul(value, 0x9e3779b1) >>> 0);
    until(5 * second);
    expect(found, "nobody has read it yet").to.deep.equal([]);
    run.cluster.crash(n1, "kill");
    run.cluster.start(n1);
    until(40 * second);
    expect(found.some(({ node, change }) => node === n0 && change === "found")).to.equal(true);
    expect(found.some(({ node, change }) => node === n0 && change === "mended")).to.equal(true);
    expect([n0, n1].map((node) => decay.isWhole(node) || node === n0)).to.deep.equal([true, true]);
    expect(run.over).to.equal(false);
  });
});
