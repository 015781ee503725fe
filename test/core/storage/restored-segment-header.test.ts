import { expect } from "chai";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { segmentHeaderBytes } from "#core/storage/format/format";
import { endOfAll, makeEntries } from "#soak/storage/log-script";
import type { MemoryDisk } from "#soak/storage/memory-disk";
import { logOf, mendAll, recoverCorrupt, reopened, segmentsOf } from "./corrupt-log.ts";

/**
 * Segment 0 has the batches [0] and [1], and segment 1 has [2 3], [4], [5] and [6]. The headers of [1], of
 * segment 1 and of [2 3] are corrupted and repaired. Recovery enters segment 1 in its middle, so the header
 * that it restores does not state where the segment starts.
 */
function repairedLog() {
  const batches = [[100], [1_900], [1_900, 10], [10], [10], [10]];
  const { disk, all } = logOf(batches.map((lengths) => [[1, lengths]]));
  const [first, segment] = segmentsOf(disk) as [string, string];
  disk.flip(first, segmentHeaderBytes + 256 + 5);
  disk.flip(segment, 5);
  disk.flip(segment, segmentHeaderBytes + 5);
  const log = reopened(disk);
  expect(log.store.corruptIndexes()).to.deep.equal([{ first: 1, last: 3 }]);
  expect(log.repair(all.slice(1, 4))).to.equal(true);
  return { log, all, segment };
}

function expectRepairable(disk: MemoryDisk, entries: readonly Entry[]): void {
  const log = recoverCorrupt(
    disk.crashed(() => 0),
    entries,
  );
  expect(log.recovered.corruptIndexes).to.deep.equal([{ first: 2, last: 4 }]);
  mendAll(log, entries);
}

describe("a segment whose header was restored inside a corrupt range", () => {
  it("can be repaired after its first two batches are corrupted", () => {
    const { log, all, segment } = repairedLog();
    log.disk.flip(segment, segmentHeaderBytes + 5);
    log.disk.flip(segment, log.store.writer.index.find(4, 0).offset + 5);
    expectRepairable(log.disk, all);
  });

  for (const [size, bytes] of Object.entries({ smaller: 10, larger: 620 }))
    it(`keeps the ${size} records that replaced its own, if their first batch is corrupted`, () => {
      const { log, all, segment } = repairedLog();
      log.store.truncate(2);
      log.disk.run();
      const { offset } = log.store.writer.filePosition;
      const kept = all.slice(0, 2);
      const fresh = makeEntries(endOfAll(kept, emptyLogEnd), 2, [bytes, bytes, bytes, 300, 10]);
      for (const batch of [fresh.slice(0, 3), fresh.slice(3, 4), fresh.slice(4)]) {
        log.store.append(batch);
        log.disk.run();
      }
      log.store.markIdle();
      log.disk.run();
      log.disk.flip(segment, offset + 5);
      expectRepairable(log.disk, [...kept, ...fresh]);
    });
});
