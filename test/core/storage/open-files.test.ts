import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import type { Done } from "#core/base/task";
import { DiskFault, type DiskFile } from "#core/io/disk";
import { OpenFiles } from "#core/storage/open-files";
import { endOfAll, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";
import { finish } from "./finish.ts";

/** A disk that tracks its open files and their peak count. */
class CountingDisk extends MemoryDisk {
  readonly held: string[] = [];
  most = 0;

  override open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    super.open(path, mode, (error, file) => {
      if (error !== undefined) return done(error, file);
      this.held.push(path);
      this.most = Math.max(this.most, this.held.length);
      const close = (closed: Done<void>): void => {
        this.held.splice(this.held.indexOf(path), 1);
        file.close(closed);
      };
      done(undefined, { ...file, close });
    });
  }
}

const nothing = (): void => undefined;

describe("the open files of a log", () => {
  it("are few, however many segments it has, and every entry can be read", () => {
    const disk = new CountingDisk();
    const options = { ...smallOptions, openSegmentsMax: 3 };
    const all = makeEntries(emptyLogEnd, 1, Array<number>(60).fill(3_000));
    const log = new TestLog(disk, options);
    for (const entry of all) {
      log.store.append([entry]);
      disk.run();
    }
    expect(disk.files().length).to.be.above(30);
    log.close();
    expect(disk.held).to.deep.equal([]);
    const again = new TestLog(disk, options);
    for (const first of [0, 59, 7, 31, 30, 58, 0])
      expect(again.read(first, 1).entries.map(recordOf)).to.deep.equal([recordOf(all[first] as never)]);
    expect(again.readAll().map(recordOf)).to.deep.equal(all.map(recordOf));
    // In addition to the three: the meta file, and the segment that is being opened or created.
    expect(disk.most).to.be.at.most(5);
  });

  it("include those that appends need, whatever was read since", () => {
    const disk = new CountingDisk();
    const all = makeEntries(emptyLogEnd, 1, Array<number>(30).fill(3_000));
    const log = new TestLog(disk, { ...smallOptions, openSegmentsMax: 3 });
    const append = (entry: (typeof all)[number]): void => {
      log.store.append([entry]);
      disk.run();
    };
    for (const entry of all.slice(0, 27)) append(entry);
    for (const first of [1, 3, 5, 7, 9]) log.read(first, 1);
    const before = disk.files().length;
    const closed = disk.files().filter((path) => !disk.held.includes(path));
    disk.fault = ({ kind, path }) =>
      kind === "open" && closed.includes(path) ? new DiskFault("io", "it does not open") : undefined;
    for (const entry of all.slice(27)) append(entry);
    expect(disk.files().length).to.be.above(before);
    expect(log.store.end.index).to.equal(29);
  });

  it("do not include a snapshot after a chunk of it was read, or after the read failed", () => {
    const disk = new CountingDisk();
    const { store } = new TestLog(disk);
    const entries = makeEntries(emptyLogEnd, 1, [100]);
    store.append(entries);
    disk.run();
    const { snapshots } = store;
    const header = { end: endOfAll(entries, emptyLogEnd), at: 0 };
    finish(
      disk,
      snapshots.write(header, [new Uint8Array(2_500)].values(), (done) => done(undefined, undefined)),
    );
    const [snapshot] = snapshots.all;
    const path = snapshots.path(snapshot);
    for (const offset of [0, 1_000, 2_000]) {
      const value = finish(disk, snapshots.readChunk(snapshot, offset, 1_000));
      expect(value).to.deep.equal(disk.content(path).slice(offset, offset + 1_000));
      expect(disk.held, `after the chunk at ${offset}`).not.to.include(path);
    }
    disk.fault = ({ kind }) => (kind === "read" ? new DiskFault("io", "the read failed") : undefined);
    expect(() => finish(disk, snapshots.readChunk(snapshot, 0, 1_000))).to.throw(DiskFault);
    expect(disk.held, "after the failed read").not.to.include(path);
  });

  it("stay open while they hold unsynced data, and after a failed sync", () => {
    const disk = new CountingDisk();
    const files = new OpenFiles(disk, 1);
    const made = ["a", "b", "c"].map((path) => {
      let kept: DiskFile | undefined;
      disk.open(path, "new", (_error, file) => {
        kept = files.adopt(path, file);
        kept.write(0, [new Uint8Array(9)], nothing);
      });
      disk.run();
      return kept as DiskFile;
    });
    const [a, b, c] = made as [DiskFile, DiskFile, DiskFile];
    expect(disk.held).to.deep.equal(["a", "b", "c"]);
    b.sync(nothing);
    disk.run();
    expect(disk.held).to.deep.equal(["a", "c"]);
    disk.fault = ({ kind }) => (kind === "sync" ? new DiskFault("io", "it failed") : undefined);
    a.sync(nothing);
    disk.run();
    disk.fault = () => undefined;
    a.sync(nothing);
    c.sync(nothing);
    disk.run();
    expect(disk.held).to.deep.equal(["a"]);
    let read: Uint8Array | undefined;
    c.read(0, 9, (_error, bytes) => {
      read = bytes;
    });
    disk.run();
    expect(read).to.deep.equal(new Uint8Array(9));
    expect(disk.held).to.deep.equal(["a"]);
  });
});
