import * as realFs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import type { RunOutcome } from "#simulate/guest/protocol";
import { passed, printed, programs, run } from "./support/run.ts";

const host = (steps, rest = {}) => ({
  entry: "files-steps.cjs",
  args: ["once"],
  env: { STEPS: String(steps) },
  ...rest,
});
const valuesOf = (outcome, name) =>
  printed(outcome, name)
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));

/** A client that crashes each host when it has done its steps, and starts it again. */
const crashing = (how, names) => `async (sim) => {
  await sim.sleep(1000);
  for (const name of ${JSON.stringify(names)}) {
    await sim.crash(name, "${how}");
    await sim.restart(name);
  }
}`;

/** What the steps return on a host without crashes. */
async function resultOf(steps, options = {}) {
  const outcome = passed(
    await run({ hosts: { a: host(steps, { args: [] }) }, client: "(sim) => sim.sleep(3000)", ...options }),
  );
  return { result: valuesOf(outcome, "a")[1], outcome };
}

describe("a simulated power loss @slow", () => {
  const files = { old: "1" };
  const cases = {
    "loses a new file whose directory was not synced": {
      steps: (fs) => fs.writeFileSync("new", "2", { flush: true }),
      left: files,
      unsynced: "the directory entry of /srv/new",
    },
    "loses the contents of a file that was not synced": {
      steps: (fs, sync) => {
        fs.writeFileSync("new", "2");
        sync(".");
      },
      left: { new: "", old: "1" },
      unsynced: "the contents of /srv/new",
    },
    "keeps what was synced, in every style": {
      steps: async (fs, sync) => {
        await fs.promises.writeFile("promise", "2", { flush: true });
        await new Promise((done) => fs.writeFile("callback", "3", { flush: true }, done));
        fs.writeSync(fs.openSync("old", fs.constants.O_WRONLY | fs.constants.O_DSYNC), "4", 1);
        fs.appendFileSync("append", "5", { flag: "as" });
        fs.symlinkSync("old", "link");
        sync(".");
      },
      left: { append: "5", callback: "3", link: "-> old", old: "14", promise: "2" },
    },
    "loses a write that completed after the sync was submitted": {
      steps: (fs) => {
        const fd = fs.openSync("old", "a");
        fs.writeSync(fd, "2");
        fs.fdatasync(fd, () => undefined);
        fs.writeSync(fd, "3");
      },
      left: { old: "12" },
      unsynced: "the contents of /srv/old",
    },
    "undoes a rename": {
      steps: (fs, sync) => {
        fs.writeFileSync("tmp", "2", { flush: true });
        sync(".");
        fs.renameSync("tmp", "old");
      },
      left: { old: "1", tmp: "2" },
      unsynced: "the rename of /srv/tmp to /srv/old",
    },
    "keeps a rename between directories once the new one is synced": {
      steps: (fs, sync) => {
        fs.writeFileSync("/tmp/staged", "2", { flush: true });
        fs.renameSync("/tmp/staged", "old");
        sync(".");
      },
      left: { old: "2" },
    },
    "keeps changes of directories, and the files that they depend on": {
      steps: (fs, sync) => {
        fs.mkdirSync("a/b", { recursive: true });
        fs.renameSync("old", "a/b/moved");
        fs.renameSync("a/b/moved", "a/moved");
        fs.rmdirSync("a/b");
        fs.writeFileSync("name", "");
        sync(".");
        fs.unlinkSync("name");
        fs.renameSync("a", "name");
      },
      left: { name: { moved: "1" } },
    },
    "restores a removed file": {
      steps: (fs) => fs.unlinkSync("old"),
      left: files,
      unsynced: "the removal of /srv/old",
    },
    "is described in a bounded phrase": {
      steps: (fs) => {
        for (let n = 0; n < 50; n++) fs.writeFileSync(`f${n}`, n < 1 ? "2" : "");
      },
      left: files,
      unsynced:
        "the contents of /srv/f0 and its directory entry, the directory entry of /srv/f1, " +
        "the directory entry of /srv/f2, and changes to 47 more files",
    },
  };
  const named = Object.entries(cases).map(([title, one], n) => ({ title, name: `h${n}`, ...one }));
  let outcome: RunOutcome;

  before(async () => {
    const hosts = Object.fromEntries(named.map(({ name, steps }) => [name, host(steps, { files })]));
    outcome = passed(await run({ hosts, client: crashing("power", Object.keys(hosts)) }));
  });

  for (const { title, name, left, unsynced } of named)
    it(title, () => {
      expect(valuesOf(outcome, name)).to.deep.equal([files, left]);
      const notes = outcome.timeline.filter((event) => event.kind === "note" && event.host === name);
      expect(notes.map(({ text }) => text)).to.deep.equal(unsynced ? [`had not synced ${unsynced}`] : []);
    });
});

describe("a simulated kill @slow", () => {
  it("keeps unsynced data, and drops calls in flight", async () => {
    const steps = (fs) => {
      fs.writeFileSync("kept", "1");
      fs.writeFile("dropped", "2", () => undefined);
      try {
        process.kill(process.pid, "SIGKILL");
      } finally {
        fs.writeFileSync("late", "3");
      }
    };
    const outcome = passed(
      await run({ hosts: { a: host(steps, { restart: true }) }, client: "(sim) => sim.sleep(1000)" }),
    );
    expect(valuesOf(outcome, "a")).to.deep.equal([{}, { kept: "1" }]);
  });

  it("can fall between the truncation and the write of writeFileSync", async () => {
    const steps = (fs) => void setInterval(() => fs.writeFileSync("data", "whole"), 100);
    const hosts = { a: host(steps, { args: [], files: { data: "whole" } }) };
    const nemesis = { crashNode: { min: 1e6, max: 2e6 } };
    const found = valuesOf(passed(await run({ hosts, client: "() => 0", seconds: 90, nemesis })), "a");
    expect(new Set(found.map(({ data }) => data))).to.deep.equal(new Set(["", "whole"]));
  });
});

describe("a wiped disk @slow", () => {
  it("has its initial files again at the next start", async () => {
    const hosts = {
      a: host((fs) => fs.appendFileSync("data", "+", { flush: true }), { files: { data: "1" } }),
    };
    const nemesis = { wipe: { min: 2e6, max: 3e6 } };
    const outcome = passed(await run({ hosts, client: "() => 0", nemesis }));
    expect(outcome.faults.wipe).to.be.above(0);
    expect(valuesOf(outcome, "a").slice(0, 2)).to.deep.equal([{ data: "1" }, { data: "1" }]);
  });
});

describe("injected disk errors @slow", () => {
  it("reach synchronous and asynchronous calls as EIO, and are replayed from their decisions", async () => {
    const steps = async (fs) => {
      const failed = [];
      for (let n = 0; n < 40; n++) {
        try {
          if (n % 2 === 0) fs.writeFileSync("data", "1");
          else await fs.promises.writeFile("data", "1");
        } catch (error) {
          failed.push(`${n % 2 === 0 ? "sync" : "async"} ${error.code} ${error.syscall}`);
        }
      }
      return failed;
    };
    const faults = { "disk.writeError": 0.2 };
    const { result, outcome } = await resultOf(steps, { faults });
    expect([...new Set(result)]).to.have.members([
      "sync EIO open",
      "sync EIO write",
      "async EIO open",
      "async EIO write",
    ]);
    expect(outcome.decisions).to.have.length(result.length);
    const replayed = await resultOf(steps, { faults, request: { decisions: outcome.decisions.slice(0, 3) } });
    expect(replayed.result).to.deep.equal(result.slice(0, 3));
  });

  it("lose the data of a failed sync, although a later sync succeeds", async () => {
    const steps = (fs) => {
      const fd = fs.openSync("data", "r+");
      const codes = [];
      fs.writeSync(fd, "2");
      for (;;) {
        try {
          fs.fsyncSync(fd);
          return [codes[0], fs.readFileSync("data", "utf8")];
        } catch (error) {
          codes.push(error.code);
        }
      }
    };
    const hosts = { a: host(steps, { files: { data: "1" } }) };
    const outcome = passed(
      await run({ hosts, client: crashing("power", ["a"]), faults: { "disk.syncError": 0.95 } }),
    );
    expect(valuesOf(outcome, "a")).to.deep.equal([{ data: "1" }, ["EIO", "2"], { data: "1" }]);
  });

  it("include a full disk: a short write, then ENOSPC", async () => {
    const steps = async (fs) => {
      const fd = fs.openSync("data", "w");
      const written = fs.writeSync(fd, Buffer.alloc(10_000, 1));
      const { code } = await fs.promises.appendFile("data", "x").catch((error) => error);
      const full = fs.statfsSync(".").bavail;
      fs.unlinkSync("data");
      return [written, code, full, fs.statfsSync(".").bavail];
    };
    const { result } = await resultOf(steps, { faults: { "disk.capacityBytes": 8_192 } });
    expect(result).to.deep.equal([8_192, "ENOSPC", 0, 2]);
  });
});

describe("a mounted directory @slow", () => {
  let root: string;
  let project: string;
  const real = () => realFs.readdirSync(root, { recursive: true }).sort();

  before(() => {
    root = realFs.realpathSync(realFs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-mount-")));
    project = path.join(root, "project");
    realFs.mkdirSync(path.join(project, "lib"), { recursive: true });
    realFs.mkdirSync(path.join(root, "outside"));
    for (const name of ["project/changed", "project/removed", "project/lib/renamed", "outside/linked"])
      realFs.writeFileSync(path.join(root, name), "real");
    realFs.symlinkSync("lib", path.join(project, "inner"));
    realFs.symlinkSync("../outside", path.join(project, "outer"));
  });
  after(() => realFs.rmSync(root, { recursive: true }));

  it("is copied on write, with the durability of any other directory", async () => {
    const steps = (fs, sync) => {
      fs.appendFileSync("changed", "!", { flush: true });
      fs.unlinkSync("removed");
      fs.renameSync("inner/renamed", "moved");
      fs.writeFileSync("new", "1", { flush: true });
      sync(".");
      sync("lib");
      fs.writeFileSync("outer/linked", "unsynced");
      return [fs.existsSync("../outside/linked"), fs.statSync("moved").mtime];
    };
    const before = real();
    const hosts = { a: host(steps, { cwd: project }) };
    const outcome = passed(
      await run({ hosts, client: crashing("power", ["a"]), mounts: [programs, project] }),
    );
    const links = { inner: "-> lib", outer: { linked: "real" } };
    expect(valuesOf(outcome, "a")).to.deep.equal([
      { changed: "real", removed: "real", lib: { renamed: "real" }, ...links },
      [false, "2020-01-01T00:00:00.000Z"],
      { changed: "real!", moved: "real", new: "1", lib: {}, ...links },
    ]);
    expect(real()).to.deep.equal(before);
    for (const name of ["changed", "outer/linked"])
      expect(realFs.readFileSync(path.join(project, name), "utf8")).to.equal("real");
  });

  it("is read without injected errors, and missing system files are reported", async () => {
    const steps = async (fs) => [
      await fs.promises.readFile(fs.realpathSync("inner/renamed"), "utf8"),
      fs.readFileSync("/etc/hostname", "utf8"),
      ["/etc/app.conf", "/tmp/none", "none", "/var/app/lock"].some((name) => fs.existsSync(name)),
      fs.mkdirSync("/var/app", { recursive: true }),
      fs.existsSync("/var/app/data"),
    ];
    const hosts = { a: host(steps, { cwd: project }) };
    const { result, outcome } = await resultOf(steps, {
      hosts,
      mounts: [programs, project],
      faults: { "disk.readError": 1 },
    });
    expect(result).to.deep.equal(["real", "a\n", false, "/var", false]);
    expect(outcome.missingPaths).to.deep.equal(["a: /etc/app.conf"]);
  });
});
