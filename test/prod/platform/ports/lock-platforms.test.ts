import childProcess from "node:child_process";
import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { collectGarbage } from "#harness/garbage";
import { checkUnlocked, lockDirectory } from "#prod/platform/ports/lock";
import { systemError, useEmulation } from "../../../support/emulation.ts";
import { needsLinux } from "../../../support/skip.ts";

describe("the lock of a directory, by emulation", () => {
  const { replace, platform } = useEmulation();
  let root: string;
  let servers: net.Server[];

  before(function () {
    needsLinux(this, "the emulation");
  });
  beforeEach(() => {
    root = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-lock-")), "é ".repeat(60));
    fs.mkdirSync(root);
    servers = [];
    replace(net, "createServer", (create) => (listener) => {
      servers.push(create(listener));
      return servers.at(-1);
    });
  });
  afterEach(() => fs.rmSync(path.dirname(root), { recursive: true }));

  /** As after a crash, and as another machine sees a live socket. */
  const refuseConnections = () =>
    Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  const skipWaiting = () => {
    let skippedMs = 0;
    replace(Object.getPrototypeOf(performance), "now", (now) => () => {
      skippedMs += 2_000;
      return now.call(performance) + skippedMs;
    });
  };
  const refusal = async (attempt: (directory: string) => Promise<unknown> = lockDirectory) => {
    const error = await attempt(root).catch((thrown) => thrown);
    expect(error).to.have.property("code", "locked");
    return error.message;
  };
  const expectFree = async () => {
    await checkUnlocked(root);
    await (await lockDirectory(root)).release();
    expect(fs.readdirSync(root)).to.deep.equal([]);
  };
  const [nfs, ext4] = [0x6969, 0xef53];
  const mountAs = (type: number) =>
    replace(fs.promises, "statfs", (statfs) => async (at) => (at === root ? { type } : statfs(at)));

  /** While a file is open with `flag`, opening or reading it again fails with `code`. */
  const enforceFlag = (flag: number, code: string, onClose: (file: string) => void = () => undefined) => {
    const locked = new Set<string>();
    replace(
      fs.promises,
      "readFile",
      (read) =>
        (file, ...rest) =>
          locked.has(file) ? Promise.reject(systemError(code)) : read(file, ...rest),
    );
    replace(fs.promises, "open", (open) => async (file, flags) => {
      if ((flags & flag) === 0) return open(file, flags);
      if (locked.has(file)) throw systemError(code);
      locked.add(file);
      await (await open(file, flags & ~flag)).close();
      return { close: async () => locked.delete(file) && onClose(file) };
    });
  };

  describe("on a network file system", () => {
    const elsewhere = {
      "host name": () => replace(os, "hostname", () => () => "other"),
      kernel: () =>
        replace(
          fs,
          "readFileSync",
          (read) =>
            (file, ...rest) =>
              /boot_id$/.test(file) ? "2" : read(file, ...rest),
        ),
      mount: () => replace(fs.promises, "stat", () => async () => ({ dev: -1 })),
    };
    for (const [what, move] of Object.entries(elsewhere))
      it(`is refused to a process with another ${what}, until it is released`, async () => {
        mountAs(nfs);
        const lock = await lockDirectory(root);
        const [names, host] = [fs.readdirSync(root), os.hostname()];
        await refuseConnections();
        move();
        expect(await refusal())
          .to.include(`on ${host}`)
          .and.include("remove");
        await refusal(checkUnlocked);
        expect(fs.readdirSync(root)).to.deep.equal(names);
        await lock.release();
        await expectFree();
      });

    for (const [holder, types] of Object.entries({
      "file server, or version 0.3": [ext4, nfs],
      client: [nfs, ext4],
    }))
      it(`is refused on the other side while the holder is the ${holder}`, async () => {
        mountAs(types[0]);
        await lockDirectory(root);
        await refuseConnections();
        mountAs(types[1]);
        elsewhere.kernel();
        await refusal();
        await refusal(checkUnlocked);
      });

    it("is refused to a machine whose cached listings show no lock", async () => {
      mountAs(nfs);
      await lockDirectory(root);
      elsewhere.kernel();
      replace(
        fs.promises,
        "readdir",
        () => async (at) => (at === root ? [] : Promise.reject(systemError("ENOENT"))),
      );
      await refusal();
    });

    it("is refused if version 0.3 on another machine gets in before the marker exists", async () => {
      mountAs(nfs);
      const theirs = "quorumlog-0123456789abcdef.lock";
      replace(fs.promises, "mkdir", (mkdir) => (marker) => {
        fs.renameSync(path.join(root, fs.readdirSync(root)[0]), path.join(root, theirs));
        return mkdir(marker);
      });
      await refusal();
      expect(fs.readdirSync(root)).to.deep.equal([theirs]);
    });

    it("stops version 0.3 at the first file that it tries to remove", async () => {
      mountAs(nfs);
      await lockDirectory(root);
      expect(() => fs.rmSync(path.join(root, fs.readdirSync(root)[0]), { force: true })).to.throw(
        /directory/,
      );
    });

    for (const system of ["linux", "darwin"] as const)
      it(`is free after a crash on the same machine, and only there: ${system}`, async () => {
        platform(system);
        replace(childProcess, "spawnSync", () => () => ({ stdout: "a boot session" }));
        replace(
          fs.promises,
          "open",
          (open) => (file, flags) => (flags === "r" ? open(file) : Promise.reject(systemError("ENOTSUP"))),
        );
        mountAs(nfs);
        await lockDirectory(root);
        expect(await refusal()).to.include(`process ${process.pid}`);
        await refuseConnections();
        const lock = await lockDirectory(root);
        await refuseConnections();
        elsewhere["host name"]();
        await refusal();
        await lock.release();
        await expectFree();
      });
  });

  it("is free on a local disk that was moved to another machine after a crash", async () => {
    mountAs(ext4);
    await lockDirectory(root);
    await refuseConnections();
    replace(os, "hostname", () => () => "other");
    await expectFree();
  });

  describe("on macOS", () => {
    beforeEach(() => platform("darwin"));

    it("works when neither the directory nor TMPDIR fits in a socket path", async () => {
      replace(os, "tmpdir", () => () => root);
      const lock = await lockDirectory(root);
      expect(await refusal()).to.include(`process ${process.pid}`);
      await lock.release();
      await expectFree();
    });

    it("is refused while the holder's backlog is full", async () => {
      replace(fs.promises, "statfs", () => async () => ({ type: 26 }));
      enforceFlag(0x20, "EAGAIN");
      const lock = await lockDirectory(root);
      await refuseConnections();
      skipWaiting();
      await refusal();
      await lock.release();
      await expectFree();
    });
  });

  describe("on Windows", () => {
    it("is a file that is opened without sharing", async () => {
      platform("win32");
      enforceFlag(0x1000_0000, "EBUSY", fs.unlinkSync);
      const lock = await lockDirectory(root);
      skipWaiting();
      expect(await refusal()).to.include("by another process");
      await refusal(checkUnlocked);
      expect(servers).to.deep.equal([]);
      await lock.release();
      await expectFree();
    });

    it("keeps its file open even if the caller drops the lock", async () => {
      platform("win32");
      enforceFlag(0x1000_0000, "EBUSY");
      let opened: WeakRef<object>;
      replace(fs.promises, "open", (open) => async (file, flags) => {
        opened = new WeakRef(await open(file, flags));
        return opened.deref();
      });
      await lockDirectory(root).then(() => undefined);
      await new Promise(setImmediate);
      collectGarbage();
      expect(opened.deref()).to.not.equal(undefined);
    });

    it("holds on a drive that ignores the sharing mode", async () => {
      platform("win32");
      const lock = await lockDirectory(root);
      await refusal();
      await lock.release();
      await (await lockDirectory(root)).release();
    });

    for (const [holder, other] of [
      ["win32", "linux"],
      ["linux", "win32"],
    ] as const)
      it(`excludes ${other} from a share that ${holder} has locked`, async () => {
        mountAs(nfs);
        enforceFlag(0x1000_0000, "EBUSY", fs.unlinkSync);
        platform(holder);
        await lockDirectory(root);
        platform(other);
        await refusal();
      });
  });
});
