import { expect } from "chai";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { directorySeed } from "#core/storage/format/batch";
import { positionOf, segmentHeaderBytes, segmentNumberMax } from "#core/storage/format/format";
import { emptyMeta, encodeSlot, slotBytes } from "#core/storage/format/meta";
import { segmentName } from "#core/storage/format/segment";
import { CrashTally, crashScript } from "#soak/crash/enumerate";
import { shortScripts, shortSettings } from "#soak/crash-states";
import { endOfAll, identity, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

/** An empty log that starts in the given segment, as if all earlier ones had been deleted. */
function farDisk(segment: number): MemoryDisk {
  const { disk } = new TestLog(new MemoryDisk(), { ...smallOptions, segmentBytes: 8_192 }, identity);
  disk.run();
  const start = { position: positionOf(segment, segmentHeaderBytes), previous: emptyLogEnd };
  const lastTruncation = {
    filePosition: { segment, offset: segmentHeaderBytes },
    generation: 1,
    previous: emptyLogEnd,
  };
  const record = { sequence: 9, meta: emptyMeta, lastTruncation, committed: start, start };
  const slots = new Uint8Array(2 * slotBytes);
  for (const slot of [0, 1])
    slots.set(encodeSlot(record, directorySeed(identity.directoryId), slot), slot * slotBytes);
  disk.putFile("g0/meta", slots);
  disk.putFile(`g0/${segmentName(segment)}`, new Uint8Array(8_192));
  return disk.crashed(() => 0);
}

describe("segments whose positions are past 2^53", () => {
  const far = segmentNumberMax - 40;

  for (const kind of ["truncation", "roll", "segment used again"] as const) {
    it(`survive every crash of the short scripts: ${kind}`, () => {
      const tally = new CrashTally();
      for (const script of shortScripts.filter((one) => one.kind === kind)) {
        for (const _ of crashScript({ ...script, disk: () => farDisk(far) }, shortSettings, tally));
        if (tally.opened > 100) break;
      }
      expect(tally.failures).to.deep.equal([]);
      expect(tally.opened).to.be.greaterThan(100);
    });
  }

  it("accept no more entries once segment numbers are exhausted, as on a full disk", () => {
    const log = new TestLog(farDisk(segmentNumberMax - 1), { ...smallOptions, segmentBytes: 8_192 });
    log.disk.run();
    const all: Entry[] = [];
    while (log.store.space().clientBytes > 3_200) {
      const more = makeEntries(endOfAll(all, emptyLogEnd), 1, [3_000]);
      all.push(...more);
      log.store.append(more);
      log.disk.run();
    }
    expect(all).to.have.length(2);
    expect(log.failures).to.deep.equal([]);
    expect(log.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
    log.close();
  });
});
