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
