import { expect } from "chai";
import * as fc from "fast-check";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { DiskFault } from "#core/io/disk";
import type { ReadOutcomes } from "#core/storage/direct-reader";
import type { StoreOptions } from "#core/storage/log-store";
import { endOfAll, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const small: StoreOptions = { ...smallOptions, offsetTables: true };
/** The sparse index is of no use here, as in a very long log. */
const large: StoreOptions = {
  ...small,
  segmentBytes: 262_144,
  aheadBytes: 262_144,
  batchBytesMax: 65_536,
  readBytesMax: 262_144,
  indexIntervalBytes: 2 ** 40,
};

function readMany(log: TestLog, indexes: readonly number[], bytesMax = 2 ** 30): ReadOutcomes {
  let outcomes: ReadOutcomes | undefined;
  log.store.readMany(indexes, bytesMax, (error, value) => {
    if (error !== undefined) throw error;
    outcomes = value;
  });
  expect(outcomes, "a completion is never synchronous").to.equal(undefined);
  log.disk.run();
  return outcomes ?? expect.fail("the read did not complete");
}

const records = (outcomes: ReadOutcomes): string[] =>
  outcomes.map((one) => (one instanceof Error ? one.message : recordOf(one)));
const tablesOf = (disk: MemoryDisk): string[] => disk.files().filter((path) => path.includes("offsets-"));

/** The disk reads that `action` causes. */
function cost(disk: MemoryDisk, action: () => void): { reads: number; bytes: number } {
  const from = disk.done.length;
  action();
  const reads = disk.done.slice(from).filter(({ kind }) => kind === "read");
  return { reads: reads.length, bytes: reads.reduce((sum, { bytes }) => sum + bytes, 0) };
}

/** Records of 100 bytes in four segments. */
const entries = makeEntries(emptyLogEnd, 1, new Array(8_192).fill(52));

function written(options = large, disk = new MemoryDisk()): TestLog {
  const log = new TestLog(disk, options);
  log.store.append(entries);
  disk.run();
  return log;
}

describe("offset tables", () => {
  it("return the log's entries after any truncation, trim, crash, corrupt table or run of an older version @slow", async () => {
    const step = fc.record({
      kind: fc.constantFrom("append", "append", "append", "truncate", "trim", "crash", "older", "flip"),
      lengths: fc.array(fc.oneof(fc.nat(8), fc.nat(900)), { minLength: 1, maxLength: 12 }),
      at: fc.nat(9_999),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 8, maxLength: 20 }), (steps) => {
        let log = new TestLog(new MemoryDisk(), small);
        let model: Entry[] = [];
        let [term, first] = [1, 0];
        for (const { kind, lengths, at } of steps) {
          const index = first + (at % (model.length - first + 1));
          const table = tablesOf(log.disk)[at % 3];
          if (kind === "crash")
            log = new TestLog(
              log.disk.crashed((count) => at % count),
              small,
            );
          if (kind === "older") log = new TestLog(log.disk.killed(), smallOptions);
          if (kind === "flip" && table !== undefined && log.disk.content(table).length > 99)
            log.disk.flip(table, at % 100);
          if (kind === "trim") {
            log.store.trim(index - 1);
            first = index;
          }
          if (kind === "truncate") {
            model = model.slice(0, index);
            log.store.truncate(index, endOfAll(model, emptyLogEnd));
            term += 1;
          }
          const more = makeEntries(endOfAll(model, emptyLogEnd), term, lengths);
          log.store.append(more);
          model.push(...more);
          const wanted = model.slice(first).filter((entry) => entry.index % (1 + (at % 4)) === 0);
          const indexes = wanted.map((entry) => entry.index);
          expect(records(readMany(log, indexes))).to.deep.equal(records(wanted));
          const { before, entries: range } = log.read(index, 1 + at);
          expect(before).to.deep.equal(endOfAll(model.slice(0, index), emptyLogEnd));
          expect(records(range)).to.deep.equal(
            records(model.slice(index, index + Math.max(1, range.length))),
          );
        }
        expect([log.failures, log.corruptRanges]).to.deep.equal([[], []]);
      }),
      { numRuns: 25 },
    );
  });

  it("make an isolated entry cost its record and one block of pages", () => {
    const log = written();
    const one = (index: number) => cost(log.disk, () => expect(log.read(index, 1).entries).to.have.length(1));
    expect(one(4_000)).to.deep.equal({ reads: 2, bytes: 16 * 1_024 + 100 });
    expect(one(3_870), "on an earlier page of that block").to.deep.equal({ reads: 1, bytes: 100 });
    expect(one(8_100), "in the active segment").to.deep.equal({ reads: 1, bytes: 100 });
  });

  it("let the readers of 64 interleaved queues share their reads", () => {
    const log = written();
    const { reads, bytes } = cost(log.disk, () => {
      for (let from = 0; from < entries.length; from += 64 * 32)
        for (let queue = 0; queue < 64; queue++) {
          const indexes = Array.from({ length: 32 }, (_, i) => from + queue + 64 * i);
          const found = readMany(log, indexes).map((entry) => (entry as Entry).index);
          expect(found).to.deep.equal(indexes);
        }
    });
    expect(bytes).to.be.below(1.25 * 100 * entries.length);
    expect(reads).to.be.below(entries.length / 32);
  });

  it("are rebuilt when they are missing or corrupt, or describe other entries", () => {
    const { disk } = written();
    const [missing = "", corrupt = "", stale = ""] = tablesOf(disk);
    const good = tablesOf(disk).map((path) => disk.content(path));
    const other = new TestLog(new MemoryDisk(), large);
    other.store.append(makeEntries(emptyLogEnd, 2, new Array(8_192).fill(52)));
    other.disk.run();
    disk.erase(missing);
    disk.flip(corrupt, 20);
    disk.putFile(stale, other.disk.content(stale));
    const log = new TestLog(disk.killed(), large);
    for (const { index: last } of [emptyLogEnd, ...log.store.writer.files.segmentStarts.values()])
      expect(records(readMany(log, [last + 1]))).to.deep.equal(records(entries.slice(last + 1, last + 2)));
    expect(tablesOf(log.disk).map((path) => log.disk.content(path))).to.deep.equal(good);
    expect(cost(log.disk, () => readMany(log, [8_100])).bytes, "in the active segment").to.equal(100);
  });

  it("are rebuilt in short steps, because each step delays the other requests", () => {
    const { disk } = written();
    const [missing = ""] = tablesOf(disk);
    disk.erase(missing);
    const log = new TestLog(disk.killed(), large);
    const from = log.disk.done.length;
    expect(records(readMany(log, [7]))).to.deep.equal(records(entries.slice(7, 8)));
    expect(tablesOf(log.disk)).to.include(missing);
    const reads = log.disk.done.slice(from).filter(({ kind }) => kind === "read");
    expect(Math.max(...reads.map(({ bytes }) => bytes))).to.be.at.most(65_536);
  });

  it("do not hide a corrupt record, and are used again once it is repaired", () => {
    const log = written();
    log.disk.flip("g0/segment-0000000000", 4_096 + 64 + 100 * 7 + 60);
    const expected = records(entries.slice(6, 9));
    expect(records(readMany(log, [6, 7, 8]))).to.deep.equal(
      expected.with(1, "records 7 to 7 cannot be read"),
    );
    expect(log.corruptRanges).to.deep.equal([{ first: 7, last: 7 }]);
    expect(log.repair(entries.slice(7, 8))).to.equal(true);
    expect(records(readMany(log, [6, 7, 8]))).to.deep.equal(expected);
    expect(cost(log.disk, () => readMany(log, [2_000])).bytes).to.equal(16 * 1_024 + 100);
  });

  it("are not rebuilt after a failed truncation, whose entries would seem to be corrupt", () => {
    const log = new TestLog(written().disk.killed(), large);
    log.disk.fault = ({ kind, path }) =>
      kind === "write" && path.includes("segment-") ? new DiskFault("io", "write failed") : undefined;
    log.store.truncate(8_100);
    log.disk.run();
    expect(log.failures).to.have.length(1);
    expect(records(readMany(log, [8_099]))).to.deep.equal(records(entries.slice(8_099, 8_100)));
    expect(log.corruptRanges).to.deep.equal([]);
  });

  it("do not fail the log if they cannot be written, and are removed with their segments", () => {
    const disk = new MemoryDisk();
    disk.fault = ({ kind, path }) =>
      kind === "write" && path.endsWith("offsets-0000000001") ? new DiskFault("full", "no space") : undefined;
    const log = written(large, disk);
    expect(tablesOf(disk)).to.deep.equal(["g0/offsets-0000000000", "g0/offsets-0000000002"]);
    expect(records(readMany(log, [4_000]))).to.deep.equal(records(entries.slice(4_000, 4_001)));
    log.store.trim(4_000);
    disk.run();
    expect([tablesOf(disk), log.failures]).to.deep.equal([["g0/offsets-0000000002"], []]);
  });
});
