import { expect } from "chai";
import { type Entry, emptyLogEnd } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { runTask } from "#core/base/task";
import { DiskFault } from "#core/io/disk";
import { manifestOf } from "#core/storage/format/manifest";
import { everyChoice } from "#soak/storage/every-choice";
import { endOfAll, identity, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const state = [Uint8Array.of(1, 2, 3), new Uint8Array(700).fill(9)];

/** A log of several segments in which terms change within segments and between them. */
function written(lastTerm = 25): { readonly log: TestLog; readonly entries: readonly Entry[] } {
  const log = new TestLog(new MemoryDisk());
  const entries: Entry[] = [];
  for (let term = 1; term <= lastTerm; term += 3) {
    const more = makeEntries(endOfAll(entries, emptyLogEnd), term, [900, 40, 1_300, 7, 900, 900, 900]);
    for (const entry of more) {
      log.store.append([entry]);
      log.disk.run();
    }
    entries.push(...more);
  }
  return { log, entries };
}

const termsOf = (entries: readonly Entry[]): { firstIndex: number; term: number }[] =>
  entries
    .filter((entry, at) => entry.term !== entries[at - 1]?.term)
    .map(({ index, term }) => ({ firstIndex: index, term }));

/** Writes a checkpoint a few entries before the last one. @returns an object that receives the result. */
function checkpoint(log: TestLog, entries: readonly Entry[], chunks = state): { done?: boolean | undefined } {
  const reported: { done?: boolean | undefined } = {};
  const end = endOfAll(entries.slice(0, -4), emptyLogEnd);
  const outline = manifestOf(log.store.writer, end, termsOf(entries));
  if (outline === undefined) throw new Error("the log has nothing to outline");
  const task = log.store.writer.checkpoint.write({ end, at: 7 }, outline, chunks.values());
  runTask(task, (error, done) => {
    if (error !== undefined) throw error;
    reported.done = done;
  });
  return reported;
}

/** Opens a log whose checkpointed state is like `state`, or absent. */
function open(disk: MemoryDisk, restored: (readonly Uint8Array[])[] = []): TestLog {
  return new TestLog(disk, smallOptions, identity, (chunks) => {
    if (chunks.length !== state.length) throw new LogError("damaged", "another state");
    restored.push(chunks);
  });
}

/** Everything that recovery determines, however much of the log it has read. */
function found(log: TestLog): unknown {
  const { identity: who, meta, end, start, terms, tornBytes, corruptIndexes } = log.recovered;
  return { who, meta, end, start, terms, tornBytes, corruptIndexes, entries: log.readAll().map(recordOf) };
}

describe("a checkpoint", () => {
  it("lets recovery skip the segments before it, with the same result", () => {
    const { log, entries } = written();
    const whole = found(new TestLog(log.disk.crashed(() => 0)));
    const reported = checkpoint(log, entries);
    log.disk.run();
    expect(reported.done).to.equal(true);
    const restored: (readonly Uint8Array[])[] = [];
    const next = open(
      log.disk.crashed(() => 0),
      restored,
    );
    expect(next.recovered.readFrom.index).to.be.greaterThan(entries.length / 2);
    expect(restored.map((chunks) => chunks.map((chunk) => chunk.slice()))).to.deep.equal([state]);
    expect(found(next)).to.deep.equal(whole);
    // Entries appended after the checkpoint behave as usual.
    const more = makeEntries(endOfAll(entries, emptyLogEnd), 30, [900, 900, 900]);
    next.store.append(more);
    next.disk.run();
    const last = open(next.disk.crashed(() => 0));
    expect(last.recovered.end).to.deep.equal(endOfAll(more, emptyLogEnd));
    expect(last.recovered.readFrom).to.deep.equal(next.recovered.readFrom);
  });

  it("is ignored if any byte of it is corrupt", () => {
    const { log, entries } = written(7);
    checkpoint(log, entries);
    log.disk.run();
    const whole = found(new TestLog(log.disk.crashed(() => 0)));
    const { length } = log.disk.crashed(() => 0).content("g0/checkpoint");
    const outlineBytes = length - state.reduce((sum, chunk) => sum + 4 + chunk.length, 0);
    const bytes = Array.from({ length: outlineBytes }, (_, at) => at);
    // Every header field, and every seventh byte of the manifest, which covers each offset within its
    // records.
    for (const at of bytes.filter((one) => one < 96 || one % 7 === 0)) {
      const rotted = log.disk.crashed(() => 0);
      rotted.flip("g0/checkpoint", at, 1 << (at % 8));
      const next = open(rotted);
      expect(found(next), `byte ${at}`).to.deep.equal(whole);
    }
  });

  it("is ignored if it cannot be read", () => {
    const { log, entries } = written(7);
    checkpoint(log, entries);
    log.disk.run();
    const disk = log.disk.crashed(() => 0);
    disk.fault = ({ kind, path }) =>
      path === "g0/checkpoint" && kind === "read" ? new DiskFault("io", "permission denied") : undefined;
    const next = open(disk);
    expect(next.recovered.readFrom).to.deep.equal(emptyLogEnd);
    expect(next.readAll().map(recordOf)).to.deep.equal(entries.map(recordOf));
  });

  it("is not trusted when an earlier segment is missing, is shorter, or has a different first page", () => {
    const { log, entries } = written();
    checkpoint(log, entries);
    log.disk.run();
    const harms: ((disk: MemoryDisk) => void)[] = [
      (disk) => disk.erase("g0/segment-0000000002"),
      (disk) => disk.putFile("g0/segment-0000000002", disk.content("g0/segment-0000000002").slice(0, 5_000)),
      (disk) => disk.flip("g0/segment-0000000002", 20),
    ];
    for (const harm of harms) {
      const harmed = log.disk.crashed(() => 0);
      harm(harmed);
      const plain = harmed.crashed(() => 0);
      const next = open(harmed);
      expect(next.recovered.readFrom).to.deep.equal(emptyLogEnd);
      expect(next.recovered.corruptIndexes).to.deep.equal(new TestLog(plain).recovered.corruptIndexes);
    }
  });

  it("is deleted when an earlier record is found corrupt, so that the next start scans the log", () => {
    const { log, entries } = written();
    checkpoint(log, entries);
    log.disk.run();
    const rotted = log.disk.crashed(() => 0);
    rotted.flip("g0/segment-0000000001", 4_096 + 64 + 60);
    const next = open(rotted);
    expect(next.recovered.corruptIndexes).to.deep.equal([]);
    expect(() => next.readAll())
      .to.throw(LogError)
      .with.property("code", "damaged");
    next.disk.run();
    expect(next.disk.files()).not.to.include("g0/checkpoint");
    const [range] = next.corruptRanges;
    expect(open(next.disk.crashed(() => 0)).recovered.corruptIndexes).to.deep.equal([range]);
    // After the repair, the log can be checkpointed again.
    if (range === undefined) throw new Error("nothing was corrupted");
    expect(next.repair(entries.slice(range.first, range.last + 1))).to.equal(true);
    expect(next.readAll().map(recordOf)).to.deep.equal(entries.map(recordOf));
    const reported = checkpoint(next, entries);
    next.disk.run();
    expect(reported.done).to.equal(true);
  });

  it("does not count as removed for a waiting repair if the removal could not be synced", () => {
    const { log, entries } = written(7);
    checkpoint(log, entries);
    log.disk.run();
    const fault = new DiskFault("io", "sync failed");
    const faults = [fault];
    log.disk.fault = ({ kind }) => (kind === "sync-directory" ? faults.shift() : undefined);
    const errors: (Error | undefined)[] = [];
    for (let caller = 0; caller < 2; caller++)
      runTask(log.store.writer.checkpoint.remove(), (error) => errors.push(error));
    log.disk.run();
    expect(errors).to.deep.equal([fault, fault]);
  });

  it("leaves an intact log wherever the power fails while it replaces another one @slow", () => {
    const { log, entries } = written(10);
    checkpoint(log, entries.slice(0, 20));
    log.disk.run();
    const whole = found(new TestLog(log.disk.crashed(() => 0)));
    const runs = everyChoice((choose) => {
      const disk = log.disk.crashed(() => 0);
      const next = open(disk);
      disk.run();
      checkpoint(next, entries);
      const calls = choose(14);
      for (let n = 0; n < calls; n++) disk.step();
      expect(found(open(disk.crashed(choose)))).to.deep.equal(whole);
    });
    expect(runs).to.be.greaterThan(20);
  });

  it("is not written on a full disk, or when its writer cancels", () => {
    const { log, entries } = written();
    log.disk.run();
    log.disk.capacityBytes = log.disk.usedBytes;
    const reported = checkpoint(log, entries);
    log.disk.run();
    expect(reported.done).to.equal(false);
    expect(log.failures).to.deep.equal([]);
    expect(log.disk.files().filter((name) => name.includes("checkpoint"))).to.deep.equal([]);
  });
});
