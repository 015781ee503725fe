import { expect } from "chai";
import { type Entry, endOf } from "#core/base/entry";
import { recordOf } from "#soak/storage/log-script";
import { reopened } from "./corrupt-log.ts";
import { flipRecord1, leaders, own, ownDisk } from "./two-logs.ts";

describe("a chunk that was verified for a corrupt range", () => {
  it("is not written into what remains of that range after an earlier queued truncation", () => {
    const disk = ownDisk();
    flipRecord1(disk);
    const log = reopened(disk);
    expect(log.store.corruptIndexes()).to.deep.equal([{ first: 1, last: 4 }]);
    // A peer had the node's own former log, so its copies chained through the whole range. Then a new
    // leader's entry conflicts, and the first chunk arrives.
    log.store.truncate(3, endOf(leaders[2] as Entry));
    log.store.append(leaders.slice(3));
    const piece = own[1] as Entry;
    let placed: boolean | undefined;
    log.store.repair(
      [piece],
      (_error, value) => {
        placed = value;
      },
      endOf(piece),
    );
    log.disk.run();
    expect(placed).to.equal(false);
    expect(log.store.corruptIndexes()).to.deep.equal([{ first: 1, last: 2 }]);
    expect(log.repair(leaders.slice(1, 3)), "the leader's records fit").to.equal(true);
    expect(log.readAll().map(recordOf)).to.deep.equal(leaders.map(recordOf));
  });
});
