import { expect } from "chai";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { DiskFault } from "#core/io/disk";
import { endOfAll, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const segment = (number: number): string => `g0/segment-${String(number).padStart(10, "0")}`;

/** A log in which each entry fills a segment. */
class WideLog {
  readonly log: TestLog;
  readonly all: Entry[] = [];

  constructor(disk: MemoryDisk = new MemoryDisk()) {
    this.log = new TestLog(disk, smallOptions);
  }

  append(...lengths: number[]): void {
    for (const length of lengths) {
      const entries = makeEntries(endOfAll(this.all, emptyLogEnd), 1, [length], this.all.length);
      this.all.push(...entries);
      this.log.store.append(entries);
      this.log.disk.run();
    }
  }

  /** Deletes the segments that hold only the first `count` entries. */
  trim(count: number): void {
    this.log.store.trim(count - 1);
    this.log.disk.run();
  }

  get segments(): string[] {
    return this.log.disk.files().filter((name) => name.includes("segment-"));
  }
}

describe("a segment whose entries were trimmed", () => {
  it("is recycled as the next one, without being zeroed", () => {
    const wide = new WideLog();
    wide.append(3_000, 3_000, 3_000, 3_000);
    wide.trim(2);
    wide.append(3_000);
    const { disk } = wide.log;
    expect(wide.segments).to.deep.equal([2, 3, 4, 5].map(segment));
    const former = disk.content(segment(5));
    expect(former.subarray(4_096 + 64 + 48, 4_096 + 64 + 48 + 3_000)).to.deep.equal(
      new Uint8Array(wide.all[0]?.block.subarray(48, 3_048) ?? []),
    );
    expect(disk.done.filter(({ path }) => path === `${segment(5)}.new`)).to.deep.equal([]);
    disk.done.length = 0;
    wide.append(1_000);
    const written = disk.done.filter(({ kind, path }) => kind === "write" && path === segment(5));
    expect(written).to.have.length(1);
    const again = new TestLog(disk.crashed(() => 0));
    expect(again.recovered.tornBytes).to.equal(0);
    expect(again.readAll().map(recordOf)).to.deep.equal(wide.all.slice(2).map(recordOf));
  });

  it("is kept for recycling on its own, or with others up to an eighth of the log", () => {
    const wide = new WideLog();
    wide.append(...new Array(12).fill(3_000));
    wide.trim(10);
    // The active segment, the one before it and the preallocated one.
    expect(wide.segments.length).to.equal(3 + 1);
    wide.append(...new Array(38).fill(3_000));
    expect(wide.segments.length).to.equal(1 + 40);
    wide.trim(18);
    expect(wide.segments.length).to.equal(1 + 32 + 4);
  });

  it("is removed if its length differs from the current segment size", () => {
    const wide = new WideLog();
    wide.append(9_000, 3_000, 3_000);
    wide.trim(1);
    expect(wide.segments).to.deep.equal([1, 2, 3].map(segment));
  });

  it("releases its space to a log whose disk is full", () => {
    const wide = new WideLog();
    wide.append(3_000, 3_000, 3_000);
    const { disk, store, synced } = wide.log;
    disk.fault = ({ kind, path }) =>
      kind === "write" && path === `${segment(4)}.new` ? new DiskFault("full", "no space left") : undefined;
    wide.append(3_000);
    expect(store.space().clientBytes).to.equal(0);
    wide.trim(2);
    store.lookForRoom();
    disk.run();
    expect(store.space().clientBytes).to.equal(Number.MAX_SAFE_INTEGER);
    wide.append(3_000);
    expect(synced.at(-1)).to.equal(4);
    expect(wide.log.failures).to.deep.equal([]);
  });
});
