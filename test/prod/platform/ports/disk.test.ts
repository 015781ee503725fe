import * as fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import type { Call } from "#core/base/task";
import { DiskFault, type DiskFile } from "#core/io/disk";
import { collectGarbage } from "#harness/garbage";
import { FileDisk } from "#prod/platform/ports/disk";
import { OpenFile } from "#prod/platform/ports/disk-file";
import { Turns } from "#prod/platform/process/turn";
import { needsUnix, skipLoudly } from "../../../support/skip.ts";
import { withoutQuota } from "../../support/quota.ts";

function settle<T>(call: Call<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    let returned = false;
    call((error, value) => {
      if (!returned) reject(new Error("completed inside the call"));
      else if (error === undefined) resolve(value);
      else reject(error);
    });
    returned = true;
  });
}

async function faultOf(promise: Promise<unknown>): Promise<string> {
  const error = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  return error instanceof DiskFault ? error.code : `no fault: ${String(error)}`;
}

const text = (file: string): string => fs.readFileSync(file, "utf8");
const bytes = (word: string): Uint8Array => new TextEncoder().encode(word);

describe("the file disk", () => {
  let root: string;
  let disk: FileDisk;
  let starved: string[];

  beforeEach(async () => {
    root = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-disk-")), "node");
    starved = [];
    disk = new FileDisk(root, new Turns(), undefined, (file) =>
      starved.push(path.relative(root, file).replaceAll(path.sep, "/")),
    );
    await settle<void>((done) => disk.makeDirectory("g0/deep", done));
  });
  afterEach(() => fs.rmSync(path.dirname(root), { recursive: true, force: true }));

  it("makes the log inaccessible to other users of the machine", async function () {
    needsUnix(this, "file modes");
    await settle<DiskFile>((done) => disk.open("g0/deep/a", "new", done));
    const modes = ["", "g0", "g0/deep", "g0/deep/a"].map(
      (name) => fs.statSync(path.join(root, name)).mode & 0o777,
    );
    expect(modes).to.deep.equal([0o700, 0o700, 0o700, 0o600]);
  });

  it("does not retain the open callback while the file is open", async () => {
    disk.watch(() => undefined);
    const opening = (name: string): Promise<readonly [DiskFile, WeakRef<object>]> => {
      const inHand = { entries: new Uint8Array(1_000) };
      const held = new WeakRef(inHand);
      return new Promise((resolve, reject) => {
        disk.open(name, "new", (error, file) => {
          if (error !== undefined || inHand.entries.length === 0) reject(error);
          else resolve([file, held]);
        });
      });
    };
    const [file, held] = await opening("g0/a");
    // A weak reference keeps its target alive until the end of the turn that created it.
    await new Promise((resolve) => setTimeout(resolve, 10));
    collectGarbage();
    expect(held.deref()).to.equal(undefined);
    await settle<void>((done) => file.close(done));
  });

  it("writes several buffers consecutively and reads them back, with a short read only at the end of the file", async () => {
    const file = await settle<DiskFile>((done) => disk.open("g0/a", "new", done));
    const parts = Array.from({ length: 1_500 }, (_, i) => bytes(`${i};`));
    await settle<void>((done) => file.write(3, [...parts, new Uint8Array(0)], done));
    await settle<void>((done) => file.sync(done));
    const whole = Array.from({ length: 1_500 }, (_, i) => `${i};`).join("");
    expect(text(path.join(root, "g0/a"))).to.equal(`\0\0\0${whole}`);
    expect(await settle<number>((done) => file.size(done))).to.equal(whole.length + 3);
    const read = await settle<Uint8Array>((done) => file.read(whole.length - 7, 100, done));
    expect(Buffer.from(read).toString()).to.equal(whole.slice(-10));
    // A Buffer's `slice` would share memory, which core does not expect.
    expect(Object.getPrototypeOf(read)).to.equal(Uint8Array.prototype);
    expect((await settle<Uint8Array>((done) => file.read(99_999, 5, done))).length).to.equal(0);
    await settle<void>((done) => file.truncate(4, done));
    expect(text(path.join(root, "g0/a"))).to.equal("\0\0\x000");
    await settle<void>((done) => file.close(done));
  });

  it("completes a write that the OS performs only partially", async () => {
    const whole = path.join(root, "pieces");
    const fd = fs.openSync(whole, "wx+");
    const host = createRequire(import.meta.url)("node:fs") as { writev: unknown };
    const original = host.writev;
    let calls = 0;
    // Writes at most five bytes per call, as the OS may.
    const pieces = (
      at: number,
      parts: Uint8Array[],
      position: number,
      done: (e: Error | null, n: number) => void,
    ) => {
      calls += 1;
      const some = Buffer.concat(parts).subarray(0, 5);
      fs.write(at, some, 0, some.length, position, done);
    };
    host.writev = pieces;
    syncBuiltinESMExports();
    try {
      const file = new OpenFile({
        fd,
        path: whole,
        name: "pieces",
        complete: (_operation, done) => done,
        meter: undefined,
      });
      await settle<void>((done) => file.write(1, [bytes("abcdefg"), bytes("hij"), bytes("klmnop")], done));
      if (calls === 0) throw new Error("the host's writev was not replaced");
      expect(text(whole)).to.equal("\0abcdefghijklmnop");
      await settle<void>((done) => file.close(done));
    } finally {
      host.writev = original;
      syncBuiltinESMExports();
    }
  });

  it("runs at most two reads at a time, however slow, so that writes find a free thread", async () => {
    const file = await settle<DiskFile>((done) => disk.open("g0/slow", "new", done));
    await settle<void>((done) => file.write(0, [bytes("0123456789")], done));
    const host = createRequire(import.meta.url)("node:fs") as { read: typeof fs.read };
    const original = host.read;
    const held: (() => void)[] = [];
    host.read = ((...args: Parameters<typeof fs.read>) => void held.push(() => original(...args))) as never;
    syncBuiltinESMExports();
    try {
      const reads = [0, 1, 2, 3, 4].map((at) => settle<Uint8Array>((done) => file.read(at, 1, done)));
      expect(held).to.have.length(2);
      await settle<void>((done) => file.write(4, [bytes("x")], done));
      const read = Promise.all(reads).then((all) => Buffer.concat(all).toString());
      for (let left = 5; left > 0; left--) {
        while (held.length === 0) await new Promise((resolve) => setImmediate(resolve));
        expect(held.length).to.be.at.most(2);
        held.shift()?.();
      }
      expect(await read).to.equal("0123x");
    } finally {
      host.read = original;
      syncBuiltinESMExports();
    }
    await settle<void>((done) => file.close(done));
  });

  it("waits for a file descriptor when clients have used them all, until the node stops", async () => {
    const host = createRequire(import.meta.url)("node:fs") as { open: typeof fs.open };
    const original = host.open;
    let missing = 3;
    const full = Object.assign(new Error("too many open files"), { code: "EMFILE" });
    host.open = ((...args: unknown[]) => {
      if (missing === 0) return (original as (...all: unknown[]) => void)(...args);
      missing -= 1;
      setImmediate(() => (args.at(-1) as (error: Error) => void)(full));
    }) as never;
    syncBuiltinESMExports();
    try {
      const file = await settle<DiskFile>((done) => disk.open("g0/late", "new", done));
      expect(missing).to.equal(0);
      missing = 1;
      await settle<void>((done) => disk.syncDirectory("g0", done));
      missing = 1;
      const again = await settle<DiskFile>((done) => disk.open("g0/late", "existing", done));
      await settle<void>((done) => again.close(done));
      await settle<void>((done) => file.close(done));
      missing = Number.POSITIVE_INFINITY;
      const waiting = faultOf(settle((done) => disk.open("g0/never", "new", done)));
      disk.stopWaitingForDescriptors();
      expect(await waiting).to.equal("io");
      expect(starved).to.deep.equal(["g0/late", "g0", "g0/late"]);
    } finally {
      host.open = original;
      syncBuiltinESMExports();
    }
  });

  it("makes a synced write durable even if the file cannot be reopened for synchronous writes", async () => {
    const name = path.join(root, "g0/durable");
    const moved = `${name}.moved`;
    const file = await settle<DiskFile>((done) => disk.open("g0/durable", "new", done));
    // The first two writes happen before it has been reopened.
    await Promise.all([
      settle<void>((done) => file.writeSynced(0, [bytes("abc")], done)),
      settle<void>((done) => file.writeSynced(3, [bytes("def")], done)),
    ]);
    await settle<void>((done) => file.writeSynced(4, [bytes("XYZ")], done));
    expect(text(name)).to.equal("abcdXYZ");
    // Another file with the same name must not be written instead of this one.
    const other = await settle<DiskFile>((done) => disk.open("g0/durable", "existing", done));
    fs.renameSync(name, moved);
    fs.writeFileSync(name, "other");
    await settle<void>((done) => other.writeSynced(0, [bytes("now")], done));
    fs.unlinkSync(name);
    await settle<void>((done) => other.writeSynced(3, [bytes("!")], done));
    expect(text(moved)).to.equal("now!XYZ");
    for (const open of [file, other]) await settle<void>((done) => open.close(done));
  });

  it("needs no separate sync for a synced write to a file that was renamed", async function () {
    if (process.platform !== "linux") return skipLoudly(this, "O_DSYNC is used only on Linux");
    const file = await settle<DiskFile>((done) => disk.open("g0/first", "new", done));
    await settle<void>((done) => disk.rename("g0/first", "g0/second", done));
    file.sync = () => expect.fail("the write was not synchronous");
    await settle<void>((done) => file.writeSynced(0, [bytes("abc")], done));
    expect(text(path.join(root, "g0/second"))).to.equal("abc");
    await settle<void>((done) => file.close(done));
  });

  it("classifies faults as missing, exists, or otherwise io", async () => {
    const open = (name: string, mode: "existing" | "new") =>
      faultOf(settle<DiskFile>((done) => disk.open(name, mode, done)));
    expect(await open("g0/none", "existing")).to.equal("missing");
    fs.writeFileSync(path.join(root, "g0/there"), "");
    expect(await open("g0/there", "new")).to.equal("exists");
    // Windows can open a directory for writing.
    if (process.platform !== "win32") expect(await open("g0/deep", "existing")).to.equal("io");
    expect(await faultOf(settle<readonly string[]>((done) => disk.list("none", done)))).to.equal("missing");
    expect(await faultOf(settle<void>((done) => disk.remove("none", done)))).to.equal("missing");
    expect(await faultOf(settle<void>((done) => disk.rename("none", "some", done)))).to.equal("missing");
    expect(await faultOf(settle<void>((done) => disk.makeDirectory("g0/there", done)))).to.equal("exists");
  });

  it("distinguishes a full disk from a broken one, and the file stays usable", async function () {
    if (!fs.existsSync("/dev/full")) skipLoudly(this, "this system has no /dev/full");
    const fd = fs.openSync("/dev/full", "r+");
    const turns = new Turns();
    const outside = new FileDisk("/dev", turns);
    fs.closeSync(fd);
    const file = await settle<DiskFile>((done) => outside.open("full", "existing", done));
    expect(await faultOf(settle<void>((done) => file.write(0, [bytes("x")], done)))).to.equal("full");
    await settle<void>((done) => file.close(done));
  });

  it("treats an exhausted quota as a full disk, and the file stays usable", async function () {
    needsUnix(this, "EDQUOT");
    const file = await settle<DiskFile>((done) => disk.open("g0/quota", "new", done));
    const refused = await withoutQuota(async () => [
      await faultOf(settle<void>((done) => file.write(0, [bytes("x")], done))),
      await faultOf(settle<void>((done) => file.writeSynced(0, [bytes("x")], done))),
      await faultOf(settle<DiskFile>((done) => disk.open("g0/more", "new", done))),
    ]);
    expect(refused).to.deep.equal(["full", "full", "full"]);
    await settle<void>((done) => file.writeSynced(0, [bytes("room")], done));
    expect(text(path.join(root, "g0/quota"))).to.equal("room");
    await settle<void>((done) => file.close(done));
  });

  it("detects a directory that was replaced by a copy or removed", async () => {
    for (const replace of [true, false]) {
      const lost = new Promise<DiskFault>((resolve) => disk.watch(resolve));
      const file = await settle<DiskFile>((done) => disk.open(`g0/${replace}`, "new", done));
      fs.renameSync(root, `${root}.old`);
      if (replace) fs.cpSync(`${root}.old`, root, { recursive: true });
      expect((await lost).message).to.contain(replace ? "has been replaced" : "has been deleted");
      await settle<void>((done) => file.close(done));
      fs.rmSync(root, { recursive: true, force: true });
      fs.renameSync(`${root}.old`, root);
    }
  });

  it("does not report a deleted file in a directory that is not watched @slow", async () => {
    const lost = new Promise<DiskFault>((resolve) => disk.watch(resolve, ["g0/index"]));
    await settle<void>((done) => disk.makeDirectory("g0/index", done));
    const files: DiskFile[] = [];
    for (const name of ["g0/index/run", "g0/segment"]) {
      files.push(await settle<DiskFile>((done) => disk.open(name, "new", done)));
      fs.rmSync(path.join(root, name));
    }
    expect((await lost).message).to.contain("g0/segment has been deleted");
    for (const file of files) await settle<void>((done) => file.close(done));
  });

  it("after a failed write or sync, no sync of that file succeeds again", async () => {
    const file = await settle<DiskFile>((done) => disk.open("g0/b", "new", done));
    const { fd } = file as unknown as { fd: number };
    const readOnly = fs.openSync(path.join(root, "g0/b"), "r");
    Object.assign(file, { fd: readOnly });
    expect(await faultOf(settle<void>((done) => file.write(0, [bytes("x")], done)))).to.equal("io");
    Object.assign(file, { fd });
    expect(await faultOf(settle<void>((done) => file.sync(done)))).to.equal("io");
    fs.closeSync(readOnly);
    await settle<void>((done) => file.close(done));
  });

  it("lists names in code unit order, without its lock files", async () => {
    const own = ["quorumlog-0123456789abcdef.lock", "quorumlog-0123456789abcdef.lock.new", "quorumlog.lock"];
    for (const name of ["b", "C", "a", "é", ...own]) fs.writeFileSync(path.join(root, name), "");
    expect(await settle<readonly string[]>((done) => disk.list("", done))).to.deep.equal([
      "C",
      "a",
      "b",
      "g0",
      "é",
    ]);
  });

  it("keeps every path below the node's directory", () => {
    for (const name of ["../x", "/etc/passwd", "g0/../../x", "g0//x", "g0/./x", "a\0b", "a\\b"]) {
      expect(() => disk.open(name, "new", () => undefined), name).to.throw("inside the node's directory");
    }
  });
});
