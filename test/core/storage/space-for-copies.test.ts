import { expect } from "chai";
import { type Entry, emptyLogEnd, endOf } from "#core/base/entry";
import { batchHeaderBytes, frameBytes, segmentHeaderBytes } from "#core/storage/format/format";
import { endOfAll, TestLog as Log, makeEntries, recordOf, type TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";
import { logOf, options, reopened } from "./corrupt-log.ts";

const [first, second, third] = [0, 1, 2].map((n) => `g0/segment-000000000${n}`) as [string, string, string];

/**
 * Repairs the corrupt ranges with the leader's records, and checks that the log equals the leader's, both now
 * and after a restart.
 */
function expectMended(log: TestLog, leaders: readonly Entry[]): void {
  for (const { first: from, last } of log.store.corruptIndexes())
    expect(log.repair(leaders.slice(from, last + 1)), `copies of ${from} to ${last} fit`).to.equal(true);
  expect(log.readAll().map(recordOf)).to.deep.equal(leaders.map(recordOf));
  const again = reopened(log.disk);
  expect(again.store.corruptIndexes()).to.deep.equal([]);
  expect(again.readAll().map(recordOf)).to.deep.equal(leaders.map(recordOf));
}

/**
 * Two batches, of which the second has lost its header. The leader's records there are larger than the rest
 * of the segment.
 */
function grownHole(): { log: TestLog; leaders: readonly Entry[] } {
  const { disk, all } = logOf([[[1, [800]]], [[1, [500, 500, 500]]]]);
  disk.flip(first, segmentHeaderBytes + frameBytes(848) + 5);
  const log = reopened(disk);
  expect(log.store.corruptIndexes()).to.deep.equal([{ first: 1, last: 3 }]);
  const kept = all.slice(0, 1);
  const others = [...kept, ...makeEntries(endOfAll(kept, emptyLogEnd), 1, [2_000, 2_000], 4)];
  const behind = makeEntries(endOfAll(others, emptyLogEnd), 9, [30, 40], 5);
  log.store.truncate(3, endOfAll(others, emptyLogEnd));
  for (const one of behind) {
    log.store.append([one]);
    log.disk.run();
  }
  return { log, leaders: [...others, ...behind] };
}

describe("copies of corrupt records fit", () => {
  it("after the padding of a batch that was repaired earlier", () => {
    const { disk, all } = logOf([[[1, [0]]], [[1, [0]]], [[1, [0]]], [[4, [0]]], [[8, [0]]]]);
    const header = (n: number): number => segmentHeaderBytes + n * frameBytes(48) + 5;
    for (const n of [0, 1, 2]) disk.flip(first, header(n));
    const whole = reopened(disk);
    expect(whole.repair(all.slice(0, 3))).to.equal(true);
    const rotten = whole.disk.crashed(() => 0);
    rotten.flip(first, segmentHeaderBytes + batchHeaderBytes + 2 * 48 + 5);
    for (const n of [3, 4]) rotten.flip(first, header(n));
    const log = reopened(rotten);
    expect(log.store.corruptIndexes()).to.deep.equal([{ first: 2, last: 4 }]);
    const leaders = [...all.slice(0, 3), ...makeEntries(endOf(all[2] as Entry), 1, [160], 4)];
    const behind = makeEntries(endOfAll(leaders, emptyLogEnd), 9, [30], 5);
    log.store.truncate(4, endOfAll(leaders, emptyLogEnd));
    log.store.append(behind);
    log.disk.run();
    expectMended(log, [...leaders, ...behind]);
  });

  it("in a segment that has to grow, when the corruption continues in the next one", () => {
    const { log, leaders } = grownHole();
    const disk = log.disk.crashed(() => 0);
    disk.flip(second, 5);
    disk.flip(second, segmentHeaderBytes + 5);
    expectMended(reopened(disk), leaders);
  });

  it("where a lost segment was larger than the current segment size", () => {
    const disk = new MemoryDisk();
    const log = new Log(disk, { ...options, segmentBytes: 16_384 });
    const all: Entry[] = [];
    for (let n = 0; n < 40; n++) {
      const more = makeEntries(endOfAll(all, emptyLogEnd), 1, [900]);
      all.push(...more);
      log.store.append(more);
      disk.run();
    }
    log.store.markIdle();
    disk.run();
    disk.erase(second);
    disk.flip(third, 5);
    disk.flip(third, segmentHeaderBytes + 5);
    expectMended(reopened(disk), all);
  });

  it("where a batch was cut off by a repair that came too late", () => {
    const { disk, all } = logOf([[[1, [40]]], [[1, [50]]], [[4, [60]]], [[8, [70]]]]);
    disk.flip(first, segmentHeaderBytes + batchHeaderBytes + 5);
    let at = segmentHeaderBytes;
    for (const { size } of all.slice(0, 3)) {
      at += frameBytes(size);
      disk.flip(first, at + 5);
    }
    const one = makeEntries(emptyLogEnd, 1, [30, 20, 10], 4);
    const two = [...all.slice(0, 1), ...makeEntries(endOf(all[0] as Entry), 1, [20], 7)];
    const log = reopened(disk);
    log.store.truncate(3, endOfAll(one, emptyLogEnd));
    log.store.append(makeEntries(endOfAll(one, emptyLogEnd), 9, [30], 5));
    log.disk.run();
    log.store.repair(one, () => undefined);
    log.store.truncate(2, endOfAll(two, emptyLogEnd));
    const behind = makeEntries(endOfAll(two, emptyLogEnd), 10, [35], 6);
    log.store.append(behind);
    log.disk.run();
    expect(log.store.corruptIndexes()).to.deep.equal([{ first: 0, last: 1 }]);
    expectMended(log, [...two, ...behind]);
  });

  it("once a full disk has space, and the log does not fail meanwhile", () => {
    const { log, leaders } = grownHole();
    log.disk.capacityBytes = log.disk.usedBytes;
    log.store.repair(leaders.slice(1, 3), () => undefined);
    log.disk.run();
    expect(log.failures).to.deep.equal([]);
    log.disk.capacityBytes = Number.POSITIVE_INFINITY;
    expectMended(log, leaders);
  });

  it("in a batch whose truncation a power failure interrupted, with fewer records of the same total length", () => {
    const { disk } = logOf([[[1, [40, 0, 0]]]]);
    disk.flip(first, segmentHeaderBytes + batchHeaderBytes + 5);
    const others = makeEntries(emptyLogEnd, 1, [44, 44], 4);
    const behind = makeEntries(endOfAll(others, emptyLogEnd), 2, [0, 10], 5);
    let log = reopened(disk);
    log.disk.run();
    log.store.truncate(2, endOfAll(others, emptyLogEnd));
    for (let calls = 0; calls < 8; calls++) log.disk.step();
    log = reopened(log.disk);
    expect(log.recovered.end).to.deep.equal(endOfAll(others, emptyLogEnd));
    for (const one of behind) {
      log.store.append([one]);
      log.disk.run();
    }
    expect(log.repair(others)).to.equal(true);
    const rotten = log.disk.crashed(() => 0);
    rotten.flip(first, segmentHeaderBytes + batchHeaderBytes + 92 + 5);
    rotten.flip(first, segmentHeaderBytes + frameBytes(184) + 5);
    expectMended(reopened(rotten), [...others, ...behind]);
  });

  it("and a header that becomes readable again for a truncation hides no valid ones later", () => {
    const { disk, all } = logOf([[[1, [40]]], [[1, [50, 60, 70]]]]);
    const header = segmentHeaderBytes + frameBytes(88) + 5;
    disk.flip(first, header);
    disk.flip(first, header + batchHeaderBytes);
    const log = reopened(disk);
    log.disk.flip(first, header);
    const leaders = [...all.slice(0, 1), ...makeEntries(endOf(all[0] as Entry), 2, [30, 20, 10], 3)];
    log.store.truncate(1, endOf(all[0] as Entry));
    for (const one of leaders.slice(1)) {
      log.store.append([one]);
      log.disk.run();
    }
    log.store.truncate(3, endOf(leaders[2] as Entry));
    log.disk.run();
    expect(reopened(log.disk).store.corruptIndexes()).to.deep.equal([]);
  });
});
