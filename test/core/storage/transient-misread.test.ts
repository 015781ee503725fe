import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import type { StoreOptions } from "#core/storage/options";
import { endOfAll, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const segment = "g0/segment-0000000000";
const options: StoreOptions = { ...smallOptions, readBytesMax: 1_024 };

describe("a recovery with one misread", () => {
  it("never writes the wrong bytes over the log of a killed process", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    const entries = makeEntries(endOfAll([], emptyLogEnd), 1, [300, 300, 300]);
    log.store.append(entries);
    disk.run();
    const left = disk.killed();
    const good = left.content(segment).slice();
    const at =
      Buffer.from(good).indexOf(Buffer.from(recordOf(entries[2] as (typeof entries)[0]), "hex")) + 99;
    let reads = 0;
    let whole = 0;
    for (let wrong = 0; wrong <= reads; wrong++) {
      const next = left.killed();
      reads = 0;
      next.fault = ({ kind, path, offset, bytes }) => {
        if (path !== segment || kind !== "read" || offset > at || offset + bytes <= at) return undefined;
        const given = next.content(segment);
        given[at] = (good[at] as number) ^ (reads === wrong ? 1 : 0);
        next.overwrite(segment, given);
        reads += 1;
        return undefined;
      };
      const { recovered } = new TestLog(next, options);
      // A misread last record is truncated, because nothing proves that it was ever complete.
      if (recovered.end.index === 2) whole += 1;
      const { end } = new TestLog(
        next.crashed(() => 0),
        options,
      ).recovered;
      expect(end, `misread ${wrong}`).to.deep.equal(recovered.end);
    }
    expect(whole, "it is read more than once").to.be.greaterThan(1);
  });
});
