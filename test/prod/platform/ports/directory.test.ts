import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { directoryFault, makeDirectories } from "#prod/platform/ports/directory";
import { skipLoudly } from "../../../support/skip.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { quotaExceeded } from "../../support/quota.ts";

describe("a directory of the user's choosing", () => {
  const root = temporaryDirectory("directory", "test");

  const codeOf = (directory: string): string | undefined => {
    try {
      makeDirectories(directory);
      return undefined;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code;
    }
  };

  it("is created with its parents, and may already exist", () => {
    const wanted = path.join(root, "a/b/c");
    makeDirectories(wanted);
    makeDirectories(wanted);
    expect(fs.statSync(wanted).isDirectory()).to.equal(true);
  });

  it("is refused if it or one of its parents is a file", () => {
    const file = path.join(root, "file");
    fs.writeFileSync(file, "x");
    expect(codeOf(file)).to.equal("EEXIST");
    expect(codeOf(path.join(file, "a/b"))).to.equal("EEXIST");
  });

  it("is refused immediately where nothing can be created, where Node's `recursive` loops forever", function () {
    if (process.platform !== "linux") skipLoudly(this, "it needs Linux's /proc");
    expect(codeOf("/proc/nope")).to.equal("ENOENT");
    expect(codeOf("/proc/nope/further/down")).to.equal("ENOENT");
  });

  it("fails as a configuration error with the key, path, origin and advice, unless the disk is at fault", () => {
    const setting = { value: "/proc/nope", origin: "flag --data" };
    const error = (code: string): NodeJS.ErrnoException =>
      Object.assign(new Error(`${code}: as the host says`), { code, path: "/proc/nope" });
    const fault = directoryFault(setting, error("ENOENT"));
    expect(fault?.code).to.equal("bad-configuration");
    expect(fault?.message).to.match(
      /^storePathRootDir is "\/proc\/nope" \(flag --data\).*nothing can be created in \/proc; specify a directory that/,
    );
    expect(directoryFault(setting, error("EACCES"))?.message).to.contain("no permission to write");
    expect(directoryFault(setting, error("EROFS"))?.message).to.contain("read-only");
    for (const code of ["ENOSPC", "EDQUOT", "EIO"])
      expect(directoryFault(setting, error(code)), code).to.equal(undefined);
    expect(directoryFault(setting, quotaExceeded("mkdir")), "quota").to.equal(undefined);
    expect(directoryFault(setting, new Error("no fault of a file system"))).to.equal(undefined);
  });
});
