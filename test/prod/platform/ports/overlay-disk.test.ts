import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { DiskFile } from "#core/io/disk";
import { OverlayDisk } from "#prod/platform/ports/overlay-disk";
import { promised } from "#prod/platform/process/promised";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("a directory that another process keeps changing", () => {
  const root = temporaryDirectory("held", "test");
  beforeEach(() => {
    fs.mkdirSync(path.join(root, "g0"));
  });

  it("is read as it was when it was frozen: bytes, lengths and names", async () => {
    const file = path.join(root, "g0/one");
    const before = Buffer.alloc(200_000);
    before.write("first", 0);
    before.write("last", 150_000);
    fs.writeFileSync(file, before);
    const disk = new OverlayDisk(root);
    expect(disk.freezeList("g0")).to.deep.equal(["one"]);
    disk.freezeFile("g0/one");

    fs.writeFileSync(file, "other");
    fs.writeFileSync(path.join(root, "g0/two"), "");
    expect(await promised((done) => disk.list("g0", done))).to.deep.equal(["one"]);
    const held = await promised<DiskFile>((done) => disk.open("g0/one", "existing", done));
    expect(await promised<number>((done) => held.size(done))).to.equal(before.length);
    const read = await promised<Uint8Array>((done) => held.read(0, before.length, done));
    expect(before.equals(read)).to.equal(true);
    await promised<void>((done) => held.close(done));
  });
});
