import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { makeDirectories } from "#prod/platform/ports/directory";
import { FileDisk } from "#prod/platform/ports/disk";
import { promised } from "#prod/platform/process/promised";
import { Turns } from "#prod/platform/process/turn";

describe("creating a directory on a failing disk", () => {
  const { fsync, fsyncSync, stat } = fs;
  const failure = Object.assign(new Error("EIO: i/o error"), { code: "EIO" });
  const fail = (_: unknown, done: (error: Error) => void): void => done(failure);
  let root = "";
  const replace = (functions: object): void => {
    Object.assign(fs, functions);
    syncBuiltinESMExports();
  };
  const outcome = (): Promise<string> =>
    promised<void>((done) => new FileDisk(root, new Turns()).makeDirectory("", done)).then(
      () => "created",
      (error: Error) => error.message,
    );

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-directory-"));
  });
  afterEach(() => {
    replace({ fsync, fsyncSync, stat });
    fs.rmSync(root, { recursive: true });
  });

  it("fails if the parent of a new directory cannot be synced", () => {
    replace({
      fsyncSync: () => {
        throw failure;
      },
    });
    expect(() => makeDirectories(path.join(root, "new"))).to.throw("EIO");
  });

  it("fails if the parent of an existing directory cannot be synced", async () => {
    replace({ fsync: fail });
    expect(await outcome()).to.contain("EIO");
  });

  it("reports the I/O error, not that the directory exists", async () => {
    replace({ stat: fail });
    expect(await outcome()).to.contain("EIO");
  });
});
