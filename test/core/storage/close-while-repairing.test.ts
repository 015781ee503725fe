import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import { makeEntries, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";
import { options } from "./corrupt-log.ts";

describe("a repair that is queued behind an append on a full disk", () => {
  it("completes as not done, without an error, when the log is closed", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    disk.run();
    disk.capacityBytes = disk.usedBytes;
    // More than the active segment and the next one can hold.
    const lengths = Array.from({ length: 13 }, () => 1_500);
    log.store.append(makeEntries(emptyLogEnd, 1, lengths));
    disk.run();
    expect(log.store.durableIndex).to.be.lessThan(lengths.length - 1);
    const reported: unknown[] = [];
    log.store.repair(makeEntries(emptyLogEnd, 1, [10]), (error, repaired) =>
      reported.push({ error, repaired }),
    );
    disk.run();
    log.close();
    expect(reported).to.deep.equal([{ error: undefined, repaired: false }]);
    expect(log.failures).to.deep.equal([]);
  });
});
