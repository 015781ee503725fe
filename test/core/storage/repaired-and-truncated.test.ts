import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import { endOfAll, makeEntries, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";
import { options } from "./corrupt-log.ts";

const segment = "g0/segment-0000000000";
/** An offset in the body of record n. Each record has its own batch. */
const bodyOf = (n: number): number => 4_096 + n * 832 + 200;

describe("a record that replaces one that was repaired and truncated", () => {
  it("is not rewritten from an unverified read when the log is opened", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    const all = makeEntries(emptyLogEnd, 1, [700, 700, 700]);
    for (const one of all) {
      log.store.append([one]);
      disk.run();
    }
    log.store.markIdle();
    disk.run();
    const rotten = disk.crashed(() => 0);
    for (const n of [0, 2]) rotten.flip(segment, bodyOf(n));
    const repaired = new TestLog(rotten, options);
    expect(repaired.repair(all.slice(2))).to.equal(true);
    repaired.store.truncate(2);
    repaired.disk.run();
    repaired.store.append(makeEntries(endOfAll(all.slice(0, 2), emptyLogEnd), 2, [700]));
    repaired.disk.run();
    expect(repaired.store.durableIndex).to.equal(2);

    const dark = repaired.disk.crashed(() => 0);
    let reads = 0;
    // Only the first read of the segment returns a wrong byte.
    dark.fault = ({ kind, path }) => {
      if (reads === 1) dark.flip(segment, bodyOf(2));
      if (kind === "read" && path === segment && reads < 2) reads += 1;
      if (reads === 1) dark.flip(segment, bodyOf(2));
      return undefined;
    };
    const again = new TestLog(dark, options);
    expect(again.recovered.end.index).to.equal(2);
  });
});
