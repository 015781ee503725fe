import { expect } from "chai";
import * as fc from "fast-check";
import { emptyLogEnd } from "#core/base/entry";
import { mebibyte } from "#core/base/units";
import { defaultStoreLimits, firstSegmentBytes } from "#core/storage/options";
import { endOfAll, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const options = {
  ...smallOptions,
  segmentBytes: 262_144,
  reserveBytes: 65_536,
  aheadBytes: 4_096,
  batchBytesMax: 8_192,
};
const first = "g0/segment-0000000000";

describe("the first segment of a log", () => {
  it("has 32 MiB by default, and always more than the reserve", async () => {
    expect(firstSegmentBytes(defaultStoreLimits)).to.equal(32 * mebibyte);
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: 2 ** 19 }), fc.nat(50), (pages, percent) => {
        const segmentBytes = 4_096 * pages;
        const reserveBytes = Math.floor((segmentBytes * percent) / 100);
        const bytes = firstSegmentBytes({ segmentBytes, reserveBytes });
        expect(bytes % 4_096).to.equal(0);
        expect(bytes).to.be.within(Math.max(8_192, reserveBytes + 1), segmentBytes);
      }),
    );
  });

  it("keeps the reserve on a nearly full disk, however far the appends outrun the preallocation", async () => {
    await fc.assert(
      fc.property(fc.nat(200_000), fc.integer({ min: 500, max: 8_000 }), (freeBytes, bytes) => {
        const disk = new MemoryDisk();
        const log = new TestLog(disk, options);
        disk.run();
        disk.capacityBytes = disk.usedBytes + freeBytes;
        // Zeros are slow: those that are in flight complete only when an append waits for them.
        const { submit } = disk;
        const slow = [];
        disk.submit = (operation, ...rest) =>
          operation.path.endsWith("1.new")
            ? slow.push(() => submit.call(disk, operation, ...rest))
            : submit.call(disk, operation, ...rest);
        let end = emptyLogEnd;
        while (log.store.space().clientBytes > 0) {
          const entries = makeEntries(end, 1, [bytes]);
          end = endOfAll(entries, end);
          log.store.append(entries);
          for (disk.run(); log.store.durableIndex < end.index && slow.length > 0; disk.run()) slow.shift()();
          expect(log.store.durableIndex).to.equal(end.index);
        }
        expect(log.failures).to.deep.equal([]);
        // The append that was in flight may have used some of it.
        expect(log.store.space().reserveBytes).to.be.at.least(options.reserveBytes - bytes - 1_024);
      }),
      { numRuns: 20 },
    );
  });

  it("is followed by segments of the full size, and keeps its own across restarts", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    const all = makeEntries(emptyLogEnd, 1, Array(40).fill(5_000));
    log.store.append(all);
    disk.run();
    const again = new TestLog(disk.killed(), options);
    expect(again.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
    const sizes = [first, "g0/segment-0000000001"].map((name) => again.disk.content(name).length);
    expect(sizes).to.deep.equal([131_072, 262_144]);
  });
});
