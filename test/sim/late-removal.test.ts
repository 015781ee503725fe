import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { millisecond } from "#core/base/units";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";
import { SimRun } from "#sim/run";
import type { TimedTraceEvent } from "#sim/world/trace-sink";
import { calm, second } from "./support/calm.ts";

const lateRemoval: Scenario = {
  ...calm,
  nodes: [3],
  duration: 2 * second,
  workload: { ...standardLoad, appendsPerSecond: 5, getsPerSecond: 0, readIndexesPerSecond: 40 },
  nemesis(world) {
    // The request must reach the leader before the faults end, when its client closes.
    world.after(world.duration - 180 * millisecond - world.now(), () => {
      const node = world.nodes.find((one) => one !== world.leader()) as NodeId;
      for (const group of world.groups) world.changeMembers(group, { kind: "remove", node }, () => undefined);
    });
  },
};
const slowNetwork = { "network.latencyMin": "20ms", "network.latencyMax": "20ms" };

describe("a run in which a removal is committed after the faults end", () => {
  it("stops addressing reads to the removed node, so that they do not delay the final read", () => {
    let removedAt = 0;
    const listener = ({ at, event }: TimedTraceEvent): void => {
      if (event.kind === "standing" && event.standing === "wiped") removedAt = at;
    };
    const run = new SimRun(lateRemoval, 2, { overrides: slowNetwork, listener });
    while (!run.over) run.advance(1_000);
    expect(removedAt).to.be.above(lateRemoval.duration);
    expect(run.result().violation).to.equal(undefined);
  });
});
