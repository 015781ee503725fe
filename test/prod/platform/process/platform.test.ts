import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { noneKept, WatermarkFile } from "#core/ledger/bookie/identity/watermark";
import { replaceFileSync, syncDirectory } from "#prod/platform/ports/directory";
import { FileDisk } from "#prod/platform/ports/disk";
import * as host from "#prod/platform/process/platform";
import { promised, promisedTask } from "#prod/platform/process/promised";
import { Turns } from "#prod/platform/process/turn";
import { parseConfig } from "#prod/runtime/config/config-file";
import { systemError, useEmulation } from "../../../support/emulation.ts";
import { needsLinux, needsUnix } from "../../../support/skip.ts";
import { projectRoot, sourcesUnder } from "../../../support/sources.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("differences between systems", () => {
  const { replace, platform } = useEmulation();
  const root = temporaryDirectory("platform", "test");

  it("are in one module", () => {
    const asking = sourcesUnder("src", (name) => name.endsWith(".ts")).filter(({ text }) =>
      /\b(process|os)\.platform\b/.test(text),
    );
    expect(asking.map((source) => source.path)).to.deep.equal(["src/prod/platform/process/platform.ts"]);
  });

  it("do not affect the npm scripts, which cmd.exe can run", () => {
    const { scripts } = JSON.parse(fs.readFileSync(path.join(projectRoot, "package.json"), "utf8"));
    // exec.cmd provides `exec`.
    for (const script of Object.values<string>(scripts))
      for (const command of script.replace(/"[^"$`%]*"/g, "quoted").split(" && "))
        expect(command).to.match(/^(exec )?(node|npm|mocha|biome|c8) [\w ./:=@-]+$/);
  });

  it("puts the drives and shares of Windows below one root", () => {
    const paths = {
      "C:\\my data\\a": "/C:/my data/a",
      "d:\\": "/d:/",
      "\\\\host\\share\\a": "/UNC/host/share/a",
    };
    for (const [native, posix] of Object.entries(paths)) {
      platform("win32");
      expect([host.posixPath(native), host.nativePath(posix)]).to.deep.equal([posix, native]);
      platform("linux");
      expect([host.posixPath(native), host.nativePath(posix)]).to.deep.equal([native, posix]);
    }
    platform("win32");
    expect(host.posixPath("\\\\?\\C:\\a")).to.equal("/C:/a");
    expect(host.nativePath("@scope/package")).to.equal("@scope/package");
  });

  it("reads a path with a drive from a configuration file, with or without escapes", () => {
    platform("win32");
    const lines = ["a = C:\\users\\n0\\", "b=C:\\\\users\\\\n0\\\\", "c=\\u00e4"];
    const values = parseConfig(lines.join("\r\n"), () => true).settings.map(({ value }) => value);
    expect(values).to.deep.equal(["C:\\users\\n0\\", "C:\\users\\n0\\", "ä"]);
  });

  it("ignores the case of a name, except on Linux", () => {
    for (const system of ["linux", "darwin", "win32"] as const) {
      platform(system);
      const names = new Set(["new/Data", "new/data/"].map((name) => host.canonicalPath(`${root}/${name}`)));
      expect(names.size, system).to.equal(system === "linux" ? 2 : 1);
    }
  });

  it("reports a failed directory sync, unless Windows does not support the call", async () => {
    const disk = new FileDisk(root, new Turns());
    for (const [system, code, isReported] of [
      ["win32", "EPERM", false],
      ["win32", "EIO", true],
      ["linux", "EPERM", true],
    ] as const) {
      const modes: string[] = [];
      platform(system);
      replace(fs, "open", () => (_directory, mode, _permissions, done) => {
        modes.push(mode);
        done(systemError(code));
      });
      replace(fs, "openSync", (open) => (file, mode) => {
        if (file !== root) return open(file, mode);
        modes.push(mode);
        throw systemError(code);
      });
      const outcomes = await Promise.allSettled([
        promised((done) => disk.syncDirectory("", done)),
        Promise.resolve(root).then(syncDirectory),
      ]);
      for (const { status } of outcomes) expect(status).to.equal(isReported ? "rejected" : "fulfilled");
      expect(modes).to.deep.equal(system === "win32" ? ["r+", "r+"] : ["r", "r"]);
    }
  });

  it("waits for a file that another program has open, on Windows only and not forever", async () => {
    let calls = 0;
    const isBusy = () => ++calls % 3 !== 0;
    for (const name of ["rename", "unlink"])
      replace(
        fs,
        name,
        (call) =>
          (...args) =>
            isBusy() ? args.at(-1)(systemError("EPERM")) : call(...args),
      );
    replace(fs, "renameSync", (rename) => (from, to) => {
      if (isBusy()) throw systemError("EBUSY");
      rename(from, to);
    });
    platform("win32");
    const disk = new FileDisk(root, new Turns());
    replaceFileSync(path.join(root, "a"), "text", 0o600);
    await promised((done) => disk.rename("a", "b", done));
    await promised((done) => disk.remove("b", done));
    expect(calls).to.equal(9);
    expect(host.busyRetryMs(systemError("EPERM"), 20)).to.equal(undefined);
    platform("linux");
    expect(() => replaceFileSync(path.join(root, "a"), "text", 0o600)).to.throw("EBUSY");
    expect(fs.readdirSync(root)).to.deep.equal([]);
  });

  it("closes a bookie's watermark before it is replaced, as Windows requires", async () => {
    const open = new Set<number>();
    const openAtRename: number[] = [];
    replace(
      fs,
      "open",
      (call) => (file, flags, mode, done) =>
        call(file, flags, mode, (error, fd) => {
          if (file.endsWith("watermark")) open.add(fd);
          done(error, fd);
        }),
    );
    replace(fs, "close", (call) => (fd, done) => {
      open.delete(fd);
      call(fd, done);
    });
    replace(fs, "rename", (call) => (...args) => {
      openAtRename.push(open.size);
      call(...args);
    });
    const file = new WatermarkFile(new FileDisk(path.dirname(root), new Turns()), path.basename(root));
    const mark = {
      zxid: 1n,
      version: 1,
      writtenAt: 1,
      highestLedgerId: 1n,
      highestChosenId: -1n,
      layout: "",
      journalIndex: 1,
    };
    await promisedTask(file.save(mark));
    expect(open.size).to.equal(1);
    await promisedTask(file.replace(mark, noneKept));
    await promisedTask(file.close());
    expect(openAtRename).to.deep.equal([0, 0]);
  });

  it("does not rely on O_DSYNC on macOS, where it leaves data in the drive's cache", () => {
    platform("darwin");
    expect(host.syncedWriteFlag()).to.equal(undefined);
  });

  it("finds a limit of 256 open files without /proc", function () {
    needsUnix(this, "ulimit");
    const script = `const { descriptorsMax } = await import("#prod/platform/process/platform");
      Object.defineProperty(process, "platform", { value: "darwin" });
      console.log(String(descriptorsMax()));`;
    const args = ["-c", 'ulimit -n 256 && "$0" --input-type=module -e "$1"', process.execPath, script];
    expect(execFileSync("sh", args, { cwd: projectRoot, encoding: "utf8" })).to.equal("256\n");
  });

  for (const system of ["linux", "darwin"] as const)
    it(`finds a daemon by its environment and its command line: ${system} @slow`, async function () {
      needsLinux(this, "the emulation");
      const child = spawn(process.execPath, ["-e", "console.log(); process.stdin.resume()", "word"], {
        env: { LAST: "a b" },
      });
      // `spawn` can return before the kernel shows the new program's environment.
      await once(child.stdout, "data");
      platform(system);
      try {
        expect(host.hasVariable(child.pid, "LAST=a b", () => false)).to.equal(true);
        expect(host.hasVariable(child.pid, "LAST=c", () => true)).to.equal(false);
        expect(new Map(host.commandLines()).get(child.pid)).to.include(" word ");
        expect(host.hasExited(child.pid)).to.equal(false);
      } finally {
        host.requestStop(child);
      }
      await once(child, "exit");
      expect(host.hasExited(child.pid)).to.equal(true);
    });

  it("prints commands for PowerShell on Windows", () => {
    platform("win32");
    expect(["C:\\a", "C:\\a b", "it's $5"].map(host.quoted)).to.deep.equal([
      "C:\\a",
      '"C:\\a b"',
      "'it''s $5'",
    ]);
    expect(host.withVariable("SEED", "7", "npm test")).to.equal("$env:SEED='7'; npm test; $env:SEED=$null");
    expect(host.killCommand(7)).to.equal("taskkill /f /pid 7");
  });
});
