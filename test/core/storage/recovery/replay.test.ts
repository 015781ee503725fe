import { expect } from "chai";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { openStore } from "#core/storage/recovery/open-store";
import { identity, makeEntries, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const none = (): void => undefined;

/** The indexes that are replayed while the log is opened, at most `wanted` of them. */
function replayed(disk: MemoryDisk, wanted = Number.POSITIVE_INFINITY): { seen: number[]; told: number } {
  const seen: number[] = [];
  let reported = -2;
  const replay = ({ index }: Entry): boolean => {
    if (seen.length >= wanted) return false;
    seen.push(index);
    return true;
  };
  const events = { synced: none, saved: none, failed: none, replay };
  openStore(
    disk,
    smallOptions,
    () => identity,
    events,
    (error, opened) => {
      if (error !== undefined) throw error;
      reported = opened.recovered.replayed;
    },
  );
  disk.run();
  return { seen, told: reported };
}

/** An idle log of single-entry batches, of which `committed` are committed. */
function written(count: number, committed: number): TestLog {
  const log = new TestLog(new MemoryDisk());
  for (const entry of makeEntries(emptyLogEnd, 1, new Array<number>(count).fill(900))) {
    log.store.append([entry]);
    log.disk.run();
  }
  log.store.committed(committed - 1);
  log.store.markIdle();
  log.disk.run();
  return log;
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

describe("committed entries are replayed while a log is opened", () => {
  it("from the first entry on, without any that may still be truncated", () => {
    const { disk } = written(12, 9);
    expect(replayed(disk.crashed(() => 0))).to.deep.equal({ seen: upTo(9), told: 8 });
    expect(replayed(written(3, 0).disk.killed())).to.deep.equal({ seen: [], told: -1 });
  });

  it("as far as requested, and not past corruption", () => {
    const { disk } = written(12, 12);
    expect(
      replayed(
        disk.crashed(() => 0),
        5,
      ),
    ).to.deep.equal({ seen: upTo(5), told: 4 });
    const hurt = disk.crashed(() => 0);
    hurt.flip("g0/segment-0000000001", 4_096 + 64 + 60);
    const { seen, told: reported } = replayed(hurt);
    expect(seen).to.deep.equal(upTo(reported + 1));
    expect(reported).to.be.within(1, 10);
  });

  it("even if the log was never idle, except for the active segment", () => {
    const log = new TestLog(new MemoryDisk());
    makeEntries(emptyLogEnd, 1, new Array<number>(12).fill(900)).forEach((entry, index) => {
      log.store.append([entry]);
      log.disk.run();
      log.store.committed(index);
    });
    const { told: reported } = replayed(log.disk.killed());
    expect(reported).to.be.within(4, 10);
  });

  it("once a leader's own disk has what the others committed earlier", () => {
    const log = new TestLog(new MemoryDisk());
    log.store.committed(2);
    log.store.append(makeEntries(emptyLogEnd, 1, [10, 10, 10]));
    log.disk.run();
    log.store.markIdle();
    log.disk.run();
    expect(replayed(log.disk.killed()).told).to.equal(2);
  });

  it("with progress reports on how much of the files has been read", () => {
    const reported: (readonly [number, number])[] = [];
    const events = { synced: none, saved: none, failed: none };
    const progress = (readBytes: number, bytes: number): void => void reported.push([readBytes, bytes]);
    const disk = written(100, 100).disk.killed();
    openStore(
      disk,
      smallOptions,
      () => identity,
      { ...events, progress },
      (error) => {
        if (error !== undefined) throw error;
      },
    );
    disk.run();
    expect(reported.length).to.equal(100);
    const read = reported.map(([readBytes]) => readBytes);
    expect(read).to.deep.equal([...new Set(read)].sort((a, b) => a - b));
    const totals = [...new Set(reported.map(([, bytes]) => bytes))];
    expect(totals.length).to.equal(1);
    // The last entry is followed by at most the rest of its segment and the next segment.
    const [total] = totals as [number];
    expect(read.at(-1)).to.be.within(total - 2 * smallOptions.segmentBytes, total);
  });
});
