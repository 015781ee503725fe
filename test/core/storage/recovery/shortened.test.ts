import { expect } from "chai";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { directorySeed } from "#core/storage/format/batch";
import { decodeSegmentHeader } from "#core/storage/format/segment";
import { everyChoice } from "#soak/storage/every-choice";
import { endOfAll, identity, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const nameOf = (number: number): string => `g0/segment-000000000${number}`;

function made(lengths: readonly number[]): { readonly disk: MemoryDisk; readonly all: readonly Entry[] } {
  const disk = new MemoryDisk();
  const log = new TestLog(disk);
  const all: Entry[] = [];
  for (const length of lengths) {
    const entries = makeEntries(endOfAll(all, emptyLogEnd), 1, [length]);
    all.push(...entries);
    log.store.append(entries);
    disk.run();
  }
  return { disk: disk.crashed(() => 0), all };
}

function cutShort(disk: MemoryDisk, name: string, length: number): MemoryDisk {
  const copy = disk.crashed(() => 0);
  copy.putFile(name, disk.content(name).slice(0, length));
  return copy;
}

/** @returns undefined if the directory is rejected as corrupt. */
function opened(disk: MemoryDisk): TestLog | undefined {
  try {
    return new TestLog(disk);
  } catch (error) {
    expect(error).to.be.instanceOf(LogError).with.property("code", "damaged");
    expect(String(error)).to.match(/truncated to \d+ bytes/);
    return undefined;
  }
}

function toldLength(disk: MemoryDisk, number: number): number | undefined {
  const seed = directorySeed(identity.directoryId);
  return decodeSegmentHeader(disk.content(nameOf(number)), 0, seed, number)?.fileBytes;
}

/**
 * Shortens a segment to every length. Each result is either rejected, or has every record, regains its length
 * and accepts appends.
 */
function cutEverywhere(disk: MemoryDisk, all: readonly Entry[], number: number): { refused: number } {
  const { length } = disk.content(nameOf(number));
  let refused = 0;
  for (let to = 0; to < length; to += to < 64 || (to > 4_000 && to < 5_800) ? 19 : 331) {
    const log = opened(cutShort(disk, nameOf(number), to));
    if (log === undefined) {
      refused += 1;
      continue;
    }
    expect(log.readAll().map(recordOf), `cut to ${to}`).to.deep.equal(all.map(recordOf));
    expect(log.disk.content(nameOf(number))).to.have.length(length);
    const more = makeEntries(log.store.end, 2, [1_000, 900, 700, 800, 600]);
    log.store.append(more);
    log.disk.run();
    const again = new TestLog(log.disk.crashed(() => 0));
    expect(again.readAll().map(recordOf)).to.deep.equal([...all, ...more].map(recordOf));
  }
  return { refused };
}

describe("a shortened segment file", () => {
  it("is rejected if a record may be lost, and regains its length if only zeros are", () => {
    const { disk, all } = made([300, 40, 900]);
    expect(toldLength(disk, 0)).to.equal(8_192);
    expect(cutEverywhere(disk, all, 0).refused).to.be.within(60, 200);
  });

  it("is distinguished from a torn tail even in a segment that grew for one entry", () => {
    const { disk, all } = made([9_000]);
    const { length } = disk.content(nameOf(0));
    expect(length).to.be.greaterThan(8_192);
    expect(toldLength(disk, 0)).to.equal(length);
    const log = opened(cutShort(disk, nameOf(0), length - 1));
    expect(log?.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
    for (const to of [0, 4_000, 4_096, 8_192, 9_000])
      expect(opened(cutShort(disk, nameOf(0), to))).to.equal(undefined);
  });

  it("is detected after the log was truncated to the segment's start and grew there", () => {
    const { disk } = made([300, 40]);
    const log = new TestLog(disk);
    log.store.truncate(0);
    log.store.append(makeEntries(emptyLogEnd, 2, [9_000]));
    log.disk.run();
    expect(log.failures).to.deep.equal([]);
    const { length } = log.disk.content(nameOf(0));
    expect(toldLength(log.disk, 0)).to.equal(length);
    expect(
      opened(
        cutShort(
          log.disk.crashed(() => 0),
          nameOf(0),
          8_192,
        ),
      ),
    ).to.equal(undefined);
  });

  it("that is the active segment is not mistaken for one that is being created", () => {
    const { disk } = made([3_000, 3_000]);
    expect(toldLength(disk, 1)).to.equal(8_192);
    for (const to of [0, 1, 4_095]) expect(opened(cutShort(disk, nameOf(1), to))).to.equal(undefined);
    const robbed = cutShort(disk, nameOf(1), 100);
    robbed.erase(nameOf(2));
    expect(opened(robbed)).to.equal(undefined);
  });

  it("before the last one is corrupt only where records were, and regains its length once it is the last", () => {
    const { disk, all } = made([2_000, 600, 2_900, 3_000]);
    const used = 4_096 + 64 + 2_112 + 64 + 704;
    const log = new TestLog(cutShort(disk, nameOf(0), used));
    expect(log.recovered.corruptIndexes).to.deep.equal([]);
    expect(log.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
    expect(log.disk.content(nameOf(0))).to.have.length(8_192);
    log.store.truncate(2);
    const more = makeEntries(endOfAll(all.slice(0, 2), emptyLogEnd), 3, [700]);
    log.store.append(more);
    log.disk.run();
    const again = new TestLog(log.disk.crashed(() => 0));
    expect(again.readAll().map(recordOf)).to.deep.equal([...all.slice(0, 2), ...more].map(recordOf));
  });

  it("never results from a crash while a segment is created, started or grown", () => {
    let runs = 0;
    for (let calls = 0, left = true; left; calls++) {
      runs += everyChoice((choose) => {
        const disk = new MemoryDisk();
        const log = new TestLog(disk, { ...smallOptions, segmentBytes: 8_192 });
        const first = makeEntries(emptyLogEnd, 1, [3_900]);
        log.store.append(first);
        disk.run();
        const second = makeEntries(endOfAll(first, emptyLogEnd), 1, [4_100]);
        log.store.append(second);
        for (let n = 0; n < calls; n++) disk.step();
        left = disk.waiting > 0;
        const synced = log.synced[log.synced.length - 1] ?? -1;
        // Only lengths and names matter, so any choice of sectors will do.
        let choices = 0;
        const after = disk.crashed((count) => {
          choices += 1;
          return choices < 9 ? choose(count) : 0;
        });
        const again = new TestLog(after);
        expect(again.recovered.corruptIndexes).to.deep.equal([]);
        expect(again.recovered.end.index).to.be.within(synced, 1);
      });
    }
    expect(runs).to.be.greaterThan(40);
  });
});
