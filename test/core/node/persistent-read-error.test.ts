import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { DiskFault } from "#core/io/disk";
import { ReadRetryBudget } from "#core/node/repair/read-retry-budget";
import type { Scenario } from "#sim/engine/scenario";
import { standardLoad } from "#sim/models/log/workload/loads";
import { SimRun } from "#sim/run";
import { calm, second } from "../../sim/support/calm.ts";

describe("the retry budget for failing disk reads", () => {
  const broken = new DiskFault("io", "EIO");

  /**
   * Fails a read every `step` until the budget is exhausted. @returns that time, or undefined if it is not
   * within a minute.
   */
  function endOf(patience: ReadRetryBudget, step: number, act: (at: number) => void = () => undefined) {
    for (let at = 0; at < 60 * second; at += step) {
      act(at);
      if (patience.failed("n1", broken, at)) return at;
    }
    return undefined;
  }

  it("is exhausted after five seconds, and not before ten attempts", () => {
    expect(endOf(new ReadRetryBudget(), 0.2 * second)).to.equal(5 * second);
    expect(endOf(new ReadRetryBudget(), 2 * second)).to.equal(18 * second);
  });

  it("is reset by each successful read of the same reader", () => {
    const patience = new ReadRetryBudget();
    const read = (reader: string) => (at: number) => at % (4 * second) === 0 && patience.succeeded(reader);
    expect(endOf(patience, 0.2 * second, read("n1"))).to.equal(undefined);
    expect(endOf(new ReadRetryBudget(), 0.2 * second, read("the applier"))).to.equal(5 * second);
  });

  it("does not count errors that are not disk failures", () => {
    const patience = new ReadRetryBudget();
    for (let at = 0; at < 60 * second; at += second)
      expect(patience.failed("the applier", new Error("the entry is not on the disk yet"), at)).to.equal(
        false,
      );
  });
});

const scenario: Scenario = {
  ...calm,
  name: "unreadable",
  summary: "a leader's disk gives nothing back any more",
  duration: 17 * second,
  budget: "unrestricted",
  // One second of this load exceeds a node's memory window, so a follower that was away for longer is served
  // from disk.
  workload: {
    ...standardLoad,
    clients: 2,
    appendsPerSecond: 12,
    tails: 0,
    payloadBytesMin: 4_000,
    payloadBytesMax: 8_000,
  },
};

describe("a leader that cannot read what a follower needs", () => {
  it("fails with a reason, and another node leads; transient errors fail no node @slow", () => {
    let leader = "";
    const failed: { node: string; reason: string; at: number }[] = [];
    const run = new SimRun(scenario, 7, {
      listener: ({ at, event }) => {
        if (event.kind === "role" && event.role === "leader") leader = event.node;
        if (event.kind === "standing" && event.standing === "failed")
          failed.push({ node: event.node, reason: event.reason, at });
      },
    });
    const until = (at: number): void => {
      while (!run.over && run.now < at) run.advance(200);
    };
    until(2 * second);
    const first = leader as NodeId;
    const follower = run.cluster.nodes.find((node) => node !== first) as NodeId;
    run.cluster.crash(follower, "kill");
    until(4 * second);
    expect(leader).to.equal(first);
    // Loads for the returning follower fail, but for less time than the retry budget allows.
    run.cluster.diskOf(first).readsFail = true;
    run.cluster.start(follower);
    until(7 * second);
    run.cluster.diskOf(first).readsFail = false;
    until(8 * second);
    expect(failed).to.deep.equal([]);
    run.cluster.crash(follower, "kill");
    until(10 * second);
    run.cluster.diskOf(first).readsFail = true;
    run.cluster.start(follower);
    until(16.5 * second);
    expect(failed.map(({ node }) => node)).to.deep.equal([first]);
    expect(failed[0]?.reason).to.match(/^entry \d+ cannot be read, .*failed/);
    expect(failed[0]?.at).to.be.within(15 * second, 16 * second);
    expect(leader).to.not.equal(first);
    expect(run.result().verdict).to.equal("pass");
  });
});
