import { expect } from "chai";
import type { Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { SimRun } from "#sim/run";
import type { TimedTraceEvent } from "#sim/world/trace-sink";
import { calm, second } from "./support/calm.ts";

/** The clients append faster than the disks sync, so their queues are long when they pause. */
const overloaded: Scenario = {
  ...calm,
  duration: 3 * second,
  workload: {
    ...noWorkload,
    clients: 2,
    appendsPerSecond: 100,
    payloadBytesMin: 30_000,
    payloadBytesMax: 40_000,
  },
};
const slowSyncs = { "disk.syncMin": "60ms", "disk.syncMax": "60ms" };

describe("a run whose clients pause before the faults end", () => {
  it("does not require convergence while the appends that they had queued are being committed", () => {
    const originalDeadline = overloaded.duration + 8 * second;
    let lastCommitAt = 0;
    const listener = ({ at, event }: TimedTraceEvent): void => {
      if (event.kind === "commit") lastCommitAt = at;
    };
    // The clients pause in seed 1.
    const run = new SimRun(overloaded, 1, { overrides: slowSyncs, listener });
    while (!run.over && run.now < originalDeadline + second / 2) run.advance(100);
    expect(run.over).to.equal(false);
    expect(lastCommitAt).to.be.above(originalDeadline);
  });
});
