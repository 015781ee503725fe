import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { DiskOracle } from "#sim/models/log/disk-oracle";
import { inFlight } from "../../support/calm.ts";

describe("the disk oracle", () => {
  it("reads each record's term from the disk's bytes, and whether it is waiting for a sync", () => {
    const run = inFlight(1);
    const [group] = run.groupNames;
    if (group === undefined) throw new Error("a run has a group");
    const truth = new DiskOracle(run.cluster);
    const n0 = nodeId("n0");
    for (let index = 0; index < 50; index++) {
      const { hasTruncatedData, record } = truth.inspect(n0, group, index);
      expect(hasTruncatedData).to.equal(false);
      expect(record).to.deep.include({ settled: true });
      expect(record?.term).to.be.greaterThan(0);
    }
    expect(truth.inspect(n0, group, 1_000_000).record).to.equal(undefined);
    expect(truth.hasTwoVoteCopies(n0, group)).to.equal(true);
    expect(truth.isWhole(n0)).to.equal(true);
    run.cluster.diskOf(n0).tree.wipe();
    expect(truth.hasTwoVoteCopies(n0, group)).to.equal(false);
  });
});
