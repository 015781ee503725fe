import { expect } from "chai";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { DiskFault } from "#core/io/disk";
import { endOfAll, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const options = { ...smallOptions, segmentBytes: 65_536, reserveBytes: 16_384, aheadBytes: 4_096 };
const unfinished = (disk: MemoryDisk): string | undefined =>
  disk.files().find((name) => name.endsWith(".new"));

describe("the preallocated segment", () => {
  it("of a new log is the second: the first is zeroed in a few large writes, while no append waits for the disk", () => {
    const disk = new MemoryDisk();
    new TestLog(disk, { ...options, segmentBytes: 1 << 20, reserveBytes: 65_536 });
    const pieces = disk.done.filter(({ kind, path }) => kind === "write" && path.endsWith("0000000000.new"));
    expect(pieces.slice(0, 6).map(({ bytes }) => bytes)).to.deep.equal(new Array(6).fill(65_536));
    expect(disk.content("g0/segment-0000000000").length).to.equal(6 * 65_536);
  });

  it("is zeroed gradually, and is ready before clients have used up their space", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    disk.run();
    const all: Entry[] = [];
    // The first segment is smaller, so this follows the second.
    while (unfinished(disk) !== "g0/segment-0000000002.new") {
      all.push(...makeEntries(endOfAll(all, emptyLogEnd), 1, [900]));
      log.store.append(all.slice(-1));
      disk.run();
    }
    const ahead: { used: number; zeros: number }[] = [];
    for (let used = 5_120; used < 46_000;) {
      const entries = makeEntries(endOfAll(all, emptyLogEnd), 1, [900]);
      all.push(...entries);
      log.store.append(entries);
      disk.run();
      used += 1_024;
      const name = unfinished(disk);
      ahead.push({ used, zeros: name === undefined ? 65_536 : disk.content(name).length });
    }
    expect(ahead[0]?.zeros, "little at first").to.be.lessThan(20_000);
    for (const [at, { zeros }] of ahead.entries())
      expect(zeros - (ahead[at - 1]?.zeros ?? zeros), "little at a time").to.be.lessThan(12_289);
    // 7/8 of the space before the reserve.
    for (const { used, zeros } of ahead) if (used > 44_000) expect(zeros).to.equal(65_536);
    expect(log.failures).to.deep.equal([]);
  });

  it("keeps up with large appends, with about as many syncs as they take", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, { ...options, segmentBytes: 1 << 20, batchBytesMax: 65_536 });
    disk.run();
    disk.done.length = 0;
    const all = makeEntries(emptyLogEnd, 1, new Array(20).fill(60_000));
    log.store.append(all);
    disk.run();
    expect(log.synced.at(-1)).to.equal(19);
    const calls = disk.done.filter(({ path }) => path === "g0/segment-0000000001.new");
    const firstAppend = calls.findIndex(({ bytes }) => bytes > 60_000);
    const zeroing = calls.slice(0, firstAppend);
    const writes = zeroing.filter(({ kind }) => kind === "write");
    expect(new Set(writes.map(({ bytes }) => bytes))).to.deep.equal(new Set([4_096]));
    expect(zeroing.filter(({ kind }) => kind === "sync").length).to.be.within(8, 20);
    expect(log.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
  });

  for (const codes of [["io"], ["io", "io"], ["full", "io"]])
    it(`reports an I/O error of overdue chunks once, without waiting for the others: ${codes.join(", ")}`, () => {
      const disk = new MemoryDisk();
      const log = new TestLog(disk, { ...options, segmentBytes: 1 << 20, batchBytesMax: 65_536 });
      disk.run();
      const left = [...codes];
      const isZeroing = ({ kind, path }) => kind === "write" && path === "g0/segment-0000000001.new";
      disk.fault = (operation) =>
        isZeroing(operation) && left.length > 0 ? new DiskFault(left.shift(), "injected") : undefined;
      log.store.append(makeEntries(emptyLogEnd, 1, [60_000]));
      while (left.length > 0) expect(disk.step()).to.equal(true);
      expect(log.failures).to.have.lengthOf(1);
      disk.done.length = 0;
      disk.run();
      expect(disk.done.filter(isZeroing), "writes that were still in flight").not.to.have.lengthOf(0);
      expect(disk.done.map(({ kind }) => kind)).not.to.include("remove");
      expect(log.failures).to.have.lengthOf(1);
    });

  it("is completed before a write that needs it immediately, however far its zeroing had got", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    disk.run();
    expect(unfinished(disk)).not.to.equal(undefined);
    const all = makeEntries(emptyLogEnd, 1, [100, 70_000, 100]);
    log.store.append(all);
    disk.run();
    expect(log.synced).to.deep.equal([0, 1, 2]);
    log.store.truncate(1);
    disk.run();
    expect(log.store.end.index).to.equal(0);
    log.close();
  });

  it("is abandoned unfinished when a truncation deletes the segment before it", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, { ...options, segmentBytes: 1 << 20, batchBytesMax: 65_536 });
    const all: Entry[] = [];
    for (let n = 0; n < 9; n++) {
      const entries = makeEntries(endOfAll(all, emptyLogEnd), 1, [60_000]);
      all.push(...entries);
      log.store.append(entries);
      disk.run();
    }
    expect(unfinished(disk)).to.equal("g0/segment-0000000002.new");
    disk.done.length = 0;
    log.store.truncate(3, endOfAll(all.slice(0, 3), emptyLogEnd));
    disk.run();
    const zeros = disk.done.filter(
      ({ kind, path }) => kind === "write" && path === "g0/segment-0000000002.new",
    );
    expect(zeros).to.deep.equal([]);
    expect(unfinished(disk)).to.equal("g0/segment-0000000001.new");
    log.store.append(all.slice(3));
    disk.run();
    expect(log.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
    expect(log.failures).to.deep.equal([]);
  });

  it("is abandoned when the log is closed, and recreated at the next open", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk, options);
    const all = makeEntries(emptyLogEnd, 1, [100, 200]);
    log.store.append(all);
    disk.run();
    expect(unfinished(disk)).not.to.equal(undefined);
    disk.done.length = 0;
    log.close();
    expect(log.failures).to.deep.equal([]);
    const writes = disk.done.filter(
      ({ kind, path }) => kind === "write" && path === "g0/segment-0000000001.new",
    );
    expect(writes).to.deep.equal([]);
    const again = new TestLog(
      disk.crashed(() => 0),
      options,
    );
    expect(again.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
    again.disk.run();
    expect(again.failures).to.deep.equal([]);
  });

  it("fails the log if a full disk rejects even its removal, because the segments before it cannot then be truncated", () => {
    const disk = new MemoryDisk();
    const log = new TestLog(disk);
    const all = makeEntries(emptyLogEnd, 1, [100, 3_000, 3_000]);
    const next = "g0/segment-0000000002";
    let refused = 0;
    disk.fault = ({ kind, path }) => {
      const syncsName = kind === "sync-directory" && disk.files().includes(next);
      if (!(syncsName && refused === 0) && !(kind === "remove" && path === next)) return undefined;
      refused += 1;
      return new DiskFault("full", "no room");
    };
    log.store.append(all);
    log.store.truncate(1);
    disk.run();
    expect(refused).to.equal(2);
    expect(log.failures).to.have.lengthOf(1);
    for (const after of [disk.killed(), disk.crashed(() => 0), disk.crashed((choices) => choices - 1)])
      expect(new TestLog(after).recovered.corruptIndexes).to.deep.equal([]);
  });
});
