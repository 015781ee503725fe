import { expect } from "chai";
import { DiskSpace } from "#core/node/disk-space";
import { appendFrom, Machine } from "../../support/raft-machine.ts";

describe("a follower whose disk is full", () => {
  it("accepts a message with entries that it already holds", () => {
    const m = new Machine({ term: 2, log: [1, 2, 2, 2] });
    const room = new DiskSpace(m.raft, { space: () => ({ clientBytes: 0, reserveBytes: 1 << 20 }) });
    expect(room.admits(appendFrom(2, m.log, 1))).to.equal(true);
  });
});

describe("a leader whose disk is nearly full", () => {
  it("counts as full from an append that it refuses until that would fit", () => {
    const space = { clientBytes: 1_000, reserveBytes: 0 };
    const disk = new DiskSpace(new Machine({ term: 2, log: [1] }).raft, { space: () => space });
    expect([disk.admitsAppend(1_000), disk.refusesAppend()]).to.deep.equal([true, false]);
    expect([disk.admitsAppend(1_001), disk.refusesAppend()]).to.deep.equal([false, true]);
    space.clientBytes = 2_000;
    expect(disk.refusesAppend()).to.equal(false);
    space.clientBytes = 1_000;
    expect(disk.refusesAppend()).to.equal(false);
  });
});
