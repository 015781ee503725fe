import { spawn, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { needsUnix } from "../../support/skip.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const entry = path.join(root, "dist/cli/quorumlog.js");

interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

function quorumlog(args: readonly string[], nodeArgs: readonly string[] = []): Ran {
  const { status, stdout, stderr } = spawnSync(process.execPath, [...nodeArgs, entry, ...args], {
    cwd: root,
    encoding: "utf8",
  });
  return { code: status, stdout, stderr };
}

const sim = (...args: readonly string[]): Ran => quorumlog(["sim", ...args]);
const short = ["--scenario", "kill-leader", "--duration", "2s", "--override", "disk.syncMax=1ms"];

describe("quorumlog sim", () => {
  const directory = temporaryDirectory("sim");

  for (const seeds of [
    ["--seed", "1"],
    ["--seeds", "1..2"],
  ])
    it(`fails with 6 if a requested fault is never injected, with ${seeds[0]} @slow`, () => {
      const args = [...short, ...seeds, "--override", "nemesis.pause=1h"];
      const { code, stdout, stderr } = sim(...args);
      expect(code).to.equal(6);
      expect(stdout).to.include("FAIL (untested)").and.not.include("PASS");
      expect(stderr).to.include("nemesis.pause was never injected");
      expect(JSON.parse(sim(...args, "--json").stdout).verdict).to.equal("untested");
      expect(sim(...args, "--no-strict").code).to.equal(0);
    });

  it("passes a scenario without faults, and says that none was injected @slow", () => {
    const { code, stdout } = sim("--scenario", "latency");
    expect(code).to.equal(0);
    expect(stdout).to.include("No fault was injected.");
  });

  it("reports one run in less than a screen: leaders, faults, the verdict and the next command", () => {
    const { code, stdout, stderr } = sim("--seed", "42", ...short);
    expect(code).to.equal(0);
    expect(stderr).to.equal("");
    for (const text of [
      "kill-leader, seed 42, 3 nodes: the leader is killed once under load",
      "n0 leads, in term 1",
      "PASS  ",
      "s simulated in",
      "trace hash ",
      "Next:",
      "--list",
    ])
      expect(stdout).to.contain(text);
    expect(stdout, "a setting").to.not.contain("disk.syncMax");
    const lines = stdout.split("\n");
    expect(lines.length).to.be.below(25);
    expect(Math.max(...lines.map((line) => line.length))).to.be.below(80);
  });

  it("lists the settings in effect with --settings, without the disabled faults", () => {
    // The column width depends on the longest name.
    const stdout = sim("--seed", "42", "--settings", ...short).stdout.replace(/ +/g, " ");
    expect(stdout).to.contain("disk.syncMax 1ms").and.to.contain("nemesis.crashLeader 25s");
    expect(stdout).to.not.contain("nemesis.wipe");
  });

  it("prints one object on one line with --json, the same but for wall time in any process @slow", () => {
    const one = sim("--seed", "42", "--json", ...short);
    const other = quorumlog(
      ["sim", "--seed", "42", "--json", ...short],
      ["--random-seed=7", "--hash-seed=11"],
    );
    expect(one.stdout.split("\n")).to.have.length(2);
    const [a, b] = [JSON.parse(one.stdout), JSON.parse(other.stdout)];
    expect(Object.keys(a)).to.deep.equal([
      "scenario",
      "seed",
      "verdict",
      "simulatedMs",
      "wallMs",
      "events",
      "eventsPerSecond",
      "acked",
      "elections",
      "faults",
      "traceHash",
      "violation",
    ]);
    expect(a).to.include({ scenario: "kill-leader", seed: 42, verdict: "pass", violation: null });
    expect(a.traceHash).to.match(/^[0-9a-f]{16}$/);
    expect(a.simulatedMs).to.be.at.least(2_000);
    for (const result of [a, b]) {
      delete result.wallMs;
      delete result.eventsPerSecond;
    }
    expect(b).to.deep.equal(a);
  });

  it("summarizes many seeds, with the same result in workers @slow", function () {
    this.timeout(90_000);
    const alone = JSON.parse(sim("--seeds", "1..4", "--json", ...short).stdout);
    const shared = JSON.parse(sim("--seeds", "1..4", "--jobs", "2", "--json", ...short).stdout);
    expect(alone).to.include({ seeds: 4, passed: 4 });
    expect(alone.failed).to.deep.equal([]);
    expect(alone.acked).to.be.greaterThan(0);
    for (const field of ["acked", "faults", "events", "simulatedMs", "seeds", "passed"]) {
      expect(shared[field], field).to.deep.equal(alone[field]);
    }
  });

  it("writes a trace that is equal byte for byte, its first event the run itself @slow", () => {
    const files = ["a", "b"].map((name) => path.join(directory, `${name}.ndjson`));
    for (const file of files) sim("--seed", "5", "--json", "--trace", file, ...short);
    const [a, b] = files.map((file) => fs.readFileSync(file, "utf8")) as [string, string];
    expect(b).to.equal(a);
    const lines = a
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(lines[0]).to.include({ kind: "run", scenario: "kill-leader", seed: 5 });
    expect(lines[0].topology.nodes).to.deep.equal(["n0", "n1", "n2"]);
    expect(lines[0].settings["disk.syncMax"]).to.equal(1_000);
    expect(lines.at(-1)).to.include({ kind: "end", verdict: "pass" });
    expect(new Set(lines.map((line) => line.kind))).to.include("commit");
  });

  it("replays written decisions to the same hash, and omits a decision whose line is deleted @slow", () => {
    const file = path.join(directory, "decisions.json");
    const lossy = ["--scenario", "failover", "--duration", "3s", "--override", "network.loss=0.02", "--json"];
    const recorded = JSON.parse(sim("--seed", "9", "--decisions", file, ...lossy).stdout);
    const replayed = JSON.parse(sim("--replay", file, "--json").stdout);
    expect(replayed.traceHash).to.equal(recorded.traceHash);
    expect(replayed.faults).to.deep.equal(recorded.faults);
    const lines = fs.readFileSync(file, "utf8").split("\n");
    const losses = lines.filter((line) => line.includes('"kind":"loss"'));
    fs.writeFileSync(file, lines.filter((line) => line !== losses[losses.length - 1]).join("\n"));
    const edited = JSON.parse(sim("--replay", file, "--json").stdout);
    expect(edited.faults.loss).to.be.lessThan(recorded.faults.loss);
  });

  it("runs twice and compares with --check-determinism @slow", () => {
    const plain = JSON.parse(sim("--seed", "3", "--json", ...short).stdout);
    const { code, stdout } = sim("--seed", "3", "--check-determinism", ...short);
    expect(code).to.equal(0);
    expect(stdout).to.contain(`trace hash ${plain.traceHash}`);
    expect(stdout).to.match(/Ran twice: both runs were identical in all [\d,]+ events/);
  });

  it("keeps its help within 80 columns and 40 lines", () => {
    const lines = sim("--help").stdout.split("\n");
    expect(lines.length).to.be.below(40);
    expect(Math.max(...lines.map((line) => line.length))).to.be.at.most(80);
  });

  it("lists the scenarios, for people and as one object", () => {
    const listed = sim("--list").stdout;
    expect(listed).to.match(/^failover +\S/m);
    expect(listed).to.match(/^prod-log +\S/m);
    expect(Math.max(...listed.split("\n").map((line) => line.length))).to.be.at.most(80);
    const { stdout } = sim("--list", "--json");
    expect(stdout.split("\n")).to.have.length(2);
    const names = JSON.parse(stdout).scenarios.map(({ name }: { name: string }) => name);
    expect(names).to.include.members(["kill-leader", "failover", "partition", "power-loss"]);
  });

  const wrong: readonly (readonly [string, readonly string[], string])[] = [
    ["an unknown scenario", ["--scenario", "failovr"], "Did you mean failover?"],
    ["an unknown option", ["--scenari", "failover"], "Did you mean --scenario?"],
    ["an unknown setting", ["--override", "network.los=0.1"], "Did you mean network.loss?"],
    ["a setting out of range", ["--override", "network.loss=1.5"], "a probability from 0 to 1"],
    ["a setting without a value", ["--override", "network.loss"], "as network.loss=0.1"],
    ["a seed that is no number", ["--seed", "x"], "a whole number"],
    ["a negative seed", ["--seed=-1"], "a whole number"],
    ["a range backwards", ["--seeds", "5..1"], "Did you mean 1..5?"],
    ["a range that is none", ["--seeds", "5"], "1..1000"],
    ["a size that no group has", ["--nodes", "4"], "1, 2, 3, 5, 7"],
    ["a duration without a unit", ["--duration", "60"], "Did you mean 60s?"],
    ["no jobs", ["--jobs", "0"], "from 1 to"],
    ["one seed and many", ["--seed", "1", "--seeds", "1..2"], "cannot be used together"],
    ["a trace of many seeds", ["--seeds", "1..2", "--trace", "x"], "--trace requires a single --seed"],
    ["a replay file that is missing", ["--replay", "/nowhere/x.json"], "--replay /nowhere/x.json"],
    ["a word too many", ["failover"], "too many arguments"],
  ];
  for (const [what, args, hint] of wrong) {
    it(`exits 2 for ${what}, with a hint`, () => {
      const { code, stdout, stderr } = sim(...args);
      expect(stderr).to.contain(hint);
      expect(code).to.equal(2);
      expect(stdout).to.equal("");
    });
  }

  it("exits 130 soon after Ctrl-C (sent twice under npm), with or without workers, and reports partial results @slow", async () => {
    const interrupted = async (jobs: string, afterMs: number): Promise<[number | null, string]> => {
      const child = spawn(
        process.execPath,
        [entry, "sim", "--scenario", "failover", "--seeds", "1..100000", "--jobs", jobs, "--json"],
        { cwd: root, stdio: ["ignore", "pipe", "pipe"] },
      );
      let stdout = "";
      child.stdout.on("data", (chunk) => {
        stdout += String(chunk);
      });
      setTimeout(() => {
        for (let n = 0; n < 2; n++) child.kill("SIGINT");
      }, afterMs);
      return [await new Promise((resolve) => child.on("close", resolve)), stdout];
    };
    for (const jobs of ["1", "2"]) {
      let [code, stdout] = await interrupted(jobs, 1_500);
      // On a busy machine it has not started by then, and the signal's default action kills it.
      for (let afterMs = 3_000; code === null && afterMs < 15_000; afterMs *= 2)
        [code, stdout] = await interrupted(jobs, afterMs);
      expect(code).to.equal(130);
      const { seeds, passed, interrupted: isInterrupted } = JSON.parse(stdout);
      expect({ isInterrupted, passed }).to.deep.equal({ isInterrupted: true, passed: seeds });
    }
  }).timeout(60_000);

  it("exits quietly when its output pipe is closed", async function () {
    needsUnix(this, "sh");
    const child = spawn("sh", ["-c", `"${process.execPath}" "${entry}" sim --list | true`], {
      cwd: root,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let stderr = "";
    child.stderr.on("data", (chunk) => {
      stderr += String(chunk);
    });
    const code = await new Promise((resolve) => child.on("close", resolve));
    expect(stderr).to.equal("");
    expect(code).to.equal(0);
  });
});

describe("quorumlog", () => {
  it("exits 64 for an unknown or missing command, with a suggestion", () => {
    expect(quorumlog([]).code).to.equal(64);
    const { code, stderr } = quorumlog(["simm"]);
    expect(code).to.equal(64);
    expect(stderr).to.contain("Did you mean sim?");
    for (const [typed, meant] of [
      [["transfer"], "log transfer"],
      [["apend", "--data", "x"], "log append"],
      [["log", "dump"], "dump"],
    ] as const)
      expect(quorumlog([...typed]).stderr).to.contain(`Did you mean \`quorumlog ${meant}\`?`);
  });

  it("prints its version and its commands", () => {
    const { version } = JSON.parse(fs.readFileSync(path.join(root, "package.json"), "utf8"));
    const { commit } = JSON.parse(fs.readFileSync(path.join(root, "dist/version.json"), "utf8"));
    expect(quorumlog(["--version"]).stdout).to.equal(`${version}${commit && `+${commit}`}\n`);
    const { stdout, code } = quorumlog(["--help"]);
    expect(code).to.equal(0);
    for (const name of ["sim", "start", "log"]) expect(stdout).to.match(new RegExp(`^ +${name} `, "m"));
  });
});
