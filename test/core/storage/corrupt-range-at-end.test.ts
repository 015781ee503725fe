import { expect } from "chai";
import { emptyLogEnd, endOf } from "#core/base/entry";
import { batchHeaderBytes, frameBytes, segmentHeaderBytes } from "#core/storage/format/format";
import { endOfAll, makeEntries, recordOf, type TestLog } from "#soak/storage/log-script";
import type { MemoryDisk } from "#soak/storage/memory-disk";
import { logOf, reopened } from "./corrupt-log.ts";

const [first, second] = ["g0/segment-0000000000", "g0/segment-0000000001"];
/** The leader's records are larger than those they replace, so they need the rest of the segment. */
const others = makeEntries(emptyLogEnd, 1, [700, 700], 4);
const fresh = makeEntries(endOfAll(others, emptyLogEnd), 2, [30, 40], 5);

/** A log of one batch whose header is permanently lost. */
function headless(): MemoryDisk {
  const { disk } = logOf([[[1, [40, 60, 0]]]]);
  disk.flip(first as string, segmentHeaderBytes + 5);
  return disk;
}

function cut(log: TestLog): void {
  expect(log.store.corruptIndexes()).to.deep.equal([{ first: 0, last: 2 }]);
  log.store.truncate(2, endOfAll(others, emptyLogEnd));
}

function expectMended(log: TestLog): void {
  expect(log.failures).to.deep.equal([]);
  const again = reopened(log.disk);
  expect(again.store.corruptIndexes()).to.deep.equal([{ first: 0, last: 1 }]);
  expect(again.repair(others), "the leader's records fit").to.equal(true);
  expect(again.readAll().map(recordOf)).to.deep.equal([...others, ...fresh].map(recordOf));
}

describe("a corrupt range at a log's end that may need the rest of its segment", () => {
  for (const closed of [false, true]) {
    it(`keeps that space when the log continues after ${closed ? "a clean shutdown" : "a power failure"}`, () => {
      let log = reopened(headless());
      cut(log);
      log.disk.run();
      if (closed) log.close();
      log = reopened(log.disk);
      log.disk.run();
      expect(log.store.corruptIndexes()).to.deep.equal([{ first: 0, last: 1 }]);
      log.store.append(fresh);
      log.disk.run();
      expectMended(log);
    });
  }

  it("keeps that space whatever the size of the leader's record after a batch that keeps its own", () => {
    for (const mine of [0, 47]) {
      const { disk, all } = logOf([[[1, [mine]]], [[4, [0]]], [[8, [0]]]]);
      let at = segmentHeaderBytes;
      // Corrupt a record and the headers of both later batches.
      disk.flip(first as string, at + batchHeaderBytes + 5);
      for (const { size } of all.slice(0, 2)) {
        at += frameBytes(size);
        disk.flip(first as string, at + 5);
      }
      for (let length = 100; length < 200; length++) {
        const others = makeEntries(endOfAll(all.slice(0, 1), emptyLogEnd), 1, [length], 4);
        const leaders = [...all.slice(0, 1), ...others];
        const behind = makeEntries(endOfAll(leaders, emptyLogEnd), 9, [30], 5);
        const log = reopened(disk);
        expect(log.store.corruptIndexes()).to.deep.equal([{ first: 0, last: 2 }]);
        log.store.truncate(2, endOfAll(leaders, emptyLogEnd));
        log.store.append(behind);
        log.disk.run();
        expect(log.repair(leaders), `${length} bytes behind ${mine}`).to.equal(true);
        expect(log.readAll().map(recordOf)).to.deep.equal([...leaders, ...behind].map(recordOf));
      }
    }
  });

  it("keeps that space whatever chunks arrive for a batch that is then truncated after any of its records", () => {
    const { disk, all } = logOf([[[1, [0, 20]]], [[4, [0]]], [[8, [0]]]]);
    const [one, two, three] = all.map(({ size }) => size) as [number, number, number];
    const bodies = segmentHeaderBytes + batchHeaderBytes;
    const headers = segmentHeaderBytes + frameBytes(one + two);
    for (const at of [bodies, bodies + one, headers, headers + frameBytes(three)])
      disk.flip(first as string, at + 5);
    for (const lengths of [0, 5].flatMap((x) => [0, 30].map((y) => [x, y])))
      for (let length = 60; length < 180; length += 3) {
        const leaders = makeEntries(emptyLogEnd, 1, [...lengths, length], 4);
        const behind = makeEntries(endOfAll(leaders, emptyLogEnd), 9, [30], 5);
        const log = reopened(disk);
        expect(log.store.corruptIndexes()).to.deep.equal([{ first: 0, last: 3 }]);
        log.store.truncate(3, endOfAll(leaders, emptyLogEnd));
        log.store.append(behind);
        log.disk.run();
        const placed: boolean[] = [];
        for (const piece of leaders) {
          log.store.repair([piece], (_error, done) => placed.push(done), endOf(piece));
          log.disk.run();
        }
        expect(placed, `bodies of ${lengths}, ${length} bytes`).to.deep.equal([true, true, true]);
        expect(log.readAll().map(recordOf)).to.deep.equal([...leaders, ...behind].map(recordOf));
      }
  });

  for (const [where, filler] of Object.entries({ inside: 10, "at the end of": 3_000 }))
    it(`keeps that space ${where} a segment when a read finds earlier corruption during the next append`, () => {
      const { disk, all } = logOf([[[1, [filler]]], [[1, [40, 60, 0, 0]]], [[4, [filler]]]]);
      const [before, kept] = all.map(({ size }) => size) as [number, number];
      const keptAt = segmentHeaderBytes + frameBytes(before) + batchHeaderBytes;
      disk.flip(first, keptAt + kept + 5);
      const shared = all.slice(0, 2);
      const leaders = [...shared, ...makeEntries(endOfAll(shared, emptyLogEnd), 2, [700, 700], 4)];
      const behind = makeEntries(endOfAll(leaders, emptyLogEnd), 9, [30], 5);
      for (let [steps, isIdle] = [0, false]; !isIdle; steps++) {
        const log = reopened(disk);
        expect(log.store.corruptIndexes()).to.deep.equal([{ first: 2, last: 4 }]);
        log.store.truncate(4, endOfAll(leaders, emptyLogEnd));
        log.store.append(behind);
        for (let step = 0; step < steps; step++) isIdle = !log.disk.step();
        log.disk.flip(first, keptAt + 5);
        const held = log.disk.waiting;
        log.store.read(1, { last: 1, bytesMax: 1, scrub: true }, () => undefined);
        // The read overtakes the writer's calls.
        while (log.disk.waiting > held) log.disk.stepAt(held);
        log.disk.run();
        expect(log.store.corruptIndexes()).to.deep.equal([{ first: 1, last: 3 }]);
        expect(log.repair(leaders), `a read after ${steps} disk operations`).to.equal(true);
        expect(reopened(log.disk).readAll().map(recordOf)).to.deep.equal(
          [...leaders, ...behind].map(recordOf),
        );
      }
    });

  it("keeps that space when the log is closed while the next entry waits on a full disk", () => {
    const disk = headless();
    disk.erase(second as string);
    disk.capacityBytes = disk.usedBytes;
    let log = reopened(disk);
    log.disk.run();
    cut(log);
    log.store.append(fresh);
    log.disk.run();
    log.close();
    expect(log.store.durableIndex).to.equal(1);
    log.disk.capacityBytes = Number.POSITIVE_INFINITY;
    log = reopened(log.disk);
    log.disk.run();
    log.store.append(fresh);
    log.disk.run();
    expectMended(log);
  });
});
