import { expect } from "chai";
import { DiskFault, type DiskFile, type DiskLock } from "#core/io/disk";
import { completes, fails, type IoWorld, type MakeIoWorld } from "./world.ts";

const bytes = (...values: number[]): Uint8Array => Uint8Array.from(values);

async function create(world: IoWorld, path: string, content?: Uint8Array): Promise<DiskFile> {
  const file = await completes<DiskFile>(world, (done) => world.host.disk.open(path, "new", done));
  if (content !== undefined) await completes<void>(world, (done) => file.write(0, [content], done));
  return file;
}

/** Leaves the file open, except on Windows, where a rename waits for its target to be closed. */
async function createToReplace(world: IoWorld, path: string, content?: Uint8Array): Promise<void> {
  const file = await create(world, path, content);
  if (process.platform === "win32") await completes<void>(world, (done) => file.close(done));
}

const readAll = (world: IoWorld, file: DiskFile): Promise<Uint8Array> =>
  completes<Uint8Array>(world, (done) => file.read(0, 1 << 20, done));

/**
 * The contract of `core/io/disk.ts`, as far as it is observable without a crash.
 * @param shared false for a disk that keeps writes in memory, so that another process sees none of them.
 */
export function diskSuite(make: MakeIoWorld, shared = true): void {
  describe("disk", () => {
    let world: IoWorld;
    beforeEach(async () => {
      world = await make();
    });
    afterEach(() => world.dispose());

    fileTests(() => world);
    nameTests(() => world);
    if (shared) lockTests(() => world);
    if (shared) lossTests(() => world);
  });
}

function fileTests(world: () => IoWorld): void {
  it("reads back what was written, with all parts concatenated", async () => {
    const file = await create(world(), "a");
    await completes<void>(world(), (done) => file.write(0, [bytes(1, 2), bytes(), bytes(3)], done));
    await completes<void>(world(), (done) => file.write(3, [bytes(4, 5)], done));
    expect([...(await readAll(world(), file))]).to.deep.equal([1, 2, 3, 4, 5]);
    expect([...(await completes<Uint8Array>(world(), (done) => file.read(1, 3, done)))]).to.deep.equal([
      2, 3, 4,
    ]);
  });

  it("overwrites in place, across sector and page boundaries", async () => {
    const content = Uint8Array.from({ length: 200_000 }, (_, i) => (i * 7) & 255);
    const file = await create(world(), "a", content);
    const patch = new Uint8Array(70_001).fill(9);
    await completes<void>(world(), (done) => file.write(511, [patch], done));
    content.set(patch, 511);
    expect(Buffer.compare(await readAll(world(), file), content)).to.equal(0);
  });

  it("reads fewer bytes only at the end of the file", async () => {
    const file = await create(world(), "a", bytes(1, 2, 3));
    expect([...(await completes<Uint8Array>(world(), (done) => file.read(2, 10, done)))]).to.deep.equal([3]);
    expect([...(await completes<Uint8Array>(world(), (done) => file.read(3, 10, done)))]).to.deep.equal([]);
    expect([...(await completes<Uint8Array>(world(), (done) => file.read(9, 10, done)))]).to.deep.equal([]);
  });

  it("fills the gap with zeros when a write starts past the end", async () => {
    const file = await create(world(), "a", bytes(1));
    await completes<void>(world(), (done) => file.write(4, [bytes(2)], done));
    expect([...(await readAll(world(), file))]).to.deep.equal([1, 0, 0, 0, 2]);
    expect(await completes<number>(world(), (done) => file.size(done))).to.equal(5);
  });

  it("sets the length: truncated bytes are discarded, and added ones are zero", async () => {
    const file = await create(world(), "a", bytes(1, 2, 3, 4));
    await completes<void>(world(), (done) => file.truncate(2, done));
    await completes<void>(world(), (done) => file.truncate(4, done));
    expect([...(await readAll(world(), file))]).to.deep.equal([1, 2, 0, 0]);
    expect(await completes<number>(world(), (done) => file.size(done))).to.equal(4);
  });

  it("returns bytes that no later write changes", async () => {
    const before = new Uint8Array(8_192).fill(1);
    const file = await create(world(), "a", before);
    const read = await readAll(world(), file);
    const after = new Uint8Array(8_192).fill(2);
    let written = false;
    file.write(0, [after], (error) => {
      written = error === undefined;
    });
    await world().settle(() => written);
    expect(read).to.deep.equal(before);
    expect(await readAll(world(), file)).to.deep.equal(after);
  });

  it("completes in the order write, sync, answer when each is submitted after the last", async () => {
    const file = await create(world(), "a");
    const order: string[] = [];
    file.write(0, [new Uint8Array(4_096).fill(1)], (error) => {
      order.push(error === undefined ? "write" : "failed");
      file.sync((failed) => {
        order.push(failed === undefined ? "sync" : "failed");
        order.push("answer");
      });
    });
    expect(order).to.deep.equal([]);
    await world().settle(() => order.includes("answer"));
    expect(order).to.deep.equal(["write", "sync", "answer"]);
  });

  it("extends the file with a synced write, after which a later write continues", async () => {
    const file = await create(world(), "a", bytes(1, 2, 3));
    await completes<void>(world(), (done) => file.writeSynced(2, [bytes(4), bytes(5, 6)], done));
    await completes<void>(world(), (done) => file.write(5, [bytes(7)], done));
    expect([...(await readAll(world(), file))]).to.deep.equal([1, 2, 4, 5, 6, 7]);
    expect(await completes<number>(world(), (done) => file.size(done))).to.equal(6);
  });

  it("keeps a closed file's content for the next open", async () => {
    const file = await create(world(), "a", bytes(7));
    await completes<void>(world(), (done) => file.close(done));
    const again = await completes<DiskFile>(world(), (done) => world().host.disk.open("a", "existing", done));
    expect([...(await readAll(world(), again))]).to.deep.equal([7]);
  });
}

function nameTests(world: () => IoWorld): void {
  const list = (path: string): Promise<readonly string[]> =>
    completes<readonly string[]>(world(), (done) => world().host.disk.list(path, done));
  const disk = () => world().host.disk;

  it("refuses to open a missing file, and to create an existing one", async () => {
    const missing = await fails<DiskFile>(world(), (done) => disk().open("a", "existing", done));
    expect(missing).to.be.instanceOf(DiskFault);
    expect(missing.code).to.equal("missing");
    await create(world(), "a");
    expect((await fails<DiskFile>(world(), (done) => disk().open("a", "new", done))).code).to.equal("exists");
    expect((await fails<DiskFile>(world(), (done) => disk().open("d/a", "new", done))).code).to.equal(
      "missing",
    );
  });

  it("lists names sorted by code unit", async () => {
    await completes<void>(world(), (done) => disk().makeDirectory("d/e", done));
    for (const name of ["d/b", "d/a", "d/Z", "d/10", "d/9"]) await create(world(), name);
    expect(await list("d")).to.deep.equal(["10", "9", "Z", "a", "b", "e"]);
    const missing = await fails<readonly string[]>(world(), (done) => disk().list("nowhere", done));
    expect(missing.code).to.equal("missing");
  });

  it("creates a directory with its parents, and accepts an existing one", async () => {
    await completes<void>(world(), (done) => disk().makeDirectory("x/y/z", done));
    await completes<void>(world(), (done) => disk().makeDirectory("x/y", done));
    expect(await list("x/y")).to.deep.equal(["z"]);
  });

  it("renames over an existing file, whose content is replaced immediately", async () => {
    await createToReplace(world(), "old", bytes(1));
    await create(world(), "new", bytes(2));
    await completes<void>(world(), (done) => disk().rename("new", "old", done));
    await completes<void>(world(), (done) => disk().syncDirectory(".", done));
    const file = await completes<DiskFile>(world(), (done) => disk().open("old", "existing", done));
    expect([...(await readAll(world(), file))]).to.deep.equal([2]);
    expect(await list(".")).to.deep.equal(["old"]);
    expect((await fails<void>(world(), (done) => disk().rename("gone", "old", done))).code).to.equal(
      "missing",
    );
  });

  it("removes a file", async () => {
    await create(world(), "a");
    await completes<void>(world(), (done) => disk().remove("a", done));
    expect(await list(".")).to.deep.equal([]);
    expect((await fails<void>(world(), (done) => disk().remove("a", done))).code).to.equal("missing");
  });
}

function lossTests(world: () => IoWorld): void {
  it("reports once a file that was removed externally, but none that it renamed, removed or closed itself", async () => {
    const lost: DiskFault[] = [];
    const { disk } = world().host;
    disk.watch((fault) => lost.push(fault));
    await completes<void>(world(), (done) => disk.makeDirectory("taken/deep", done));
    const closed = await create(world(), "taken/closed");
    await completes<void>(world(), (done) => closed.close(done));
    await createToReplace(world(), "old");
    await create(world(), "new");
    await create(world(), "removed");
    await completes<void>(world(), (done) => disk.rename("new", "old", done));
    await completes<void>(world(), (done) => disk.rename("old", "renamed", done));
    await completes<void>(world(), (done) => disk.remove("removed", done));
    const file = await create(world(), "taken/deep/file");
    world().removeAll("taken");
    await world().settle(() => lost.length > 0);
    expect(lost[0]).to.be.instanceOf(DiskFault);
    expect(lost[0]?.code).to.equal("missing");
    expect(lost[0]?.message).to.match(/taken[\\/]deep[\\/]file/);
    // No other call reports the loss.
    await completes<void>(world(), (done) => file.writeSynced(0, [bytes(1)], done));
    world().removeAll("renamed");
    await world().pass(1_500_000);
    expect(lost).to.have.length(1);
  });
}

function lockTests(world: () => IoWorld): void {
  it("lets one process lock a directory, and the next one once it was released", async () => {
    await completes<void>(world(), (done) => world().host.disk.makeDirectory("d", done));
    const lock = await completes<DiskLock>(world(), (done) => world().host.disk.lock("d", done));
    const refused = await fails<DiskLock>(world(), (done) => world().other.disk.lock("d", done));
    expect(refused).to.be.instanceOf(DiskFault);
    expect(refused.code).to.equal("locked");
    await completes<void>(world(), (done) => lock.release(done));
    const next = await completes<DiskLock>(world(), (done) => world().other.disk.lock("d", done));
    // An unreleased lock would block a later directory that the file system gives the same inode.
    await completes<void>(world(), (done) => next.release(done));
  });
}
