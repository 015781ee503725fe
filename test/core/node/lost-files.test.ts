import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";
import { SimRun } from "#sim/run";
import { calm, second } from "../../sim/support/calm.ts";

const scenario: Scenario = {
  ...calm,
  name: "robbed",
  summary: "somebody removes the directory of a node that runs",
  duration: 12 * second,
  budget: "unrestricted",
  workload: { ...standardLoad, clients: 2, tails: 0 },
};

/** Deletes the files of the leader. @returns the reason with which it fails. */
function failureReason(seed: number): string {
  let leader = "";
  const failed: { node: string; reason: string; at: number }[] = [];
  const run = new SimRun(scenario, seed, {
    listener: ({ at, event }) => {
      if (event.kind === "role" && event.role === "leader") leader = event.node;
      if (event.kind === "standing" && event.standing === "failed")
        failed.push({ node: event.node, reason: event.reason, at });
    },
  });
  while (!run.over && run.now < 4 * second) run.advance(200);
  const robbed = leader as NodeId;
  run.cluster.diskOf(robbed).deleteExternally("g0");
  // Later an operator restarts it with an empty directory, which is real data loss.
  while (!run.over && run.now < 9 * second && (failed.length === 0 || leader === robbed)) run.advance(1);
  expect(failed.map(({ node }) => node)).to.deep.equal([robbed]);
  expect(failed[0]?.at).to.be.within(4 * second, 9 * second);
  expect(leader).to.not.equal(robbed);
  expect(run.over, "a violation of safety").to.equal(false);
  return failed[0]?.reason ?? "";
}

describe("a node whose files were deleted", () => {
  it("fails within five seconds with a reason, and the others continue without it", () => {
    // In some runs the node fails sooner, because it needs a new segment.
    let reason = "no directory g0";
    for (let seed = 1; seed <= 20 && reason.endsWith("no directory g0"); seed++) reason = failureReason(seed);
    expect(reason).to.match(/^g0\/.* is gone on .*is lost when this process ends$/);
  });
});
