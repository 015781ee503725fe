import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import type { MutantsReport } from "#mutants/result";
import { run } from "../../e2e/support/run.ts";
import { projectRoot } from "../../support/sources.ts";

/** Runs the compiled command, as `npm run mutants` does after its build. */
async function mutants(...args: readonly string[]) {
  const result = await run(process.execPath, ["dist/tools/mutants/main.js", ...args], {
    cwd: projectRoot,
    timeoutMs: 120_000,
  });
  return { ...result, stdout: result.stdout.toString() };
}

const harmless = {
  file: "src/core/raft/commit.ts",
  find: "  if (index <= s.commitIndex) return false;",
  replace: "  if (!(index > s.commitIndex)) return false;",
  breaks: "Nothing.",
  source: "This test.",
};

describe("the mutants command", function () {
  this.timeout(120_000);
  let folder = "";

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-mutants-"));
  });

  afterEach(() => {
    fs.rmSync(folder, { recursive: true, force: true });
  });

  function plant(name: string, change: Readonly<Record<string, unknown>> | string): void {
    const text = typeof change === "string" ? change : JSON.stringify({ name, ...harmless, ...change });
    fs.writeFileSync(path.join(folder, `${name}.json`), text);
  }

  it("distinguishes a detection, a harmless edit and invalid edits, and leaves the sources unchanged @slow", async () => {
    const before = fs.readFileSync(path.join(projectRoot, harmless.file), "utf8");
    plant("a-bug", {
      file: "src/core/base/quorum.ts",
      find: "Math.floor(voters / 2) + 1",
      replace: "Math.ceil(voters / 2) - 1",
      scenario: "failover",
    });
    plant("b-harmless", { scenario: "kill-leader", seeds: 2 });
    plant("c-matches-nothing", { find: "no such text" });
    plant("d-does-not-compile", { replace: "  if (index <= s.commitIndex.length) return false;" });
    plant("e-unknown-scenario", { scenario: "kill-leadr" });
    plant("f-no-json", "{");
    plant("g-does-not-parse", { replace: "  if (index <= ) return false;" });
    const { code, stdout, stderr } = await mutants(...["--dir", folder, "--jobs", "2", "--json"]);
    expect(code, stderr).to.equal(1);
    expect(stdout.split("\n")).to.have.length(2);
    const report = JSON.parse(stdout) as MutantsReport;
    const reported = report.mutants.map(({ name, found, verdict }) => `${name} ${found} ${verdict}`);
    expect(reported.slice(1)).to.deep.equal([
      "b-harmless false survived",
      "c-matches-nothing false invalid",
      "d-does-not-compile false invalid",
      "e-unknown-scenario false invalid",
      "f-no-json false invalid",
      "g-does-not-parse false invalid",
    ]);
    const [bug, survivor] = report.mutants;
    expect(bug).to.include({
      name: "a-bug",
      found: true,
      scenario: "failover",
      seeds: 1,
      verdict: "safety",
    });
    expect(bug?.checker).to.be.a("string");
    expect(bug?.seconds).to.be.greaterThan(0);
    expect(survivor).to.include({ scenario: null, checker: null, seeds: 2 });
    expect(report).to.include({ found: 1, survived: 6 });
    expect(stderr).to.contain("matches 0 times");
    expect(stderr).to.contain("does not compile");
    expect(fs.readFileSync(path.join(projectRoot, harmless.file), "utf8")).to.equal(before);
  });

  it("counts only the checker that a mutant names, even if another fires first @slow", async () => {
    const bug = { file: "src/core/base/quorum.ts", find: "Math.floor(voters / 2) + 1", scenario: "failover" };
    for (const checker of ["election-safety", "lock-tokens"])
      plant(checker, { ...bug, replace: "Math.ceil(voters / 2) - 1", checker, seeds: 2 });
    const { stdout } = await mutants("--dir", folder, "--jobs", "2", "--json");
    const found = (JSON.parse(stdout) as MutantsReport).mutants.map(({ checker }) => checker);
    expect(found).to.eql(["election-safety", null]);
  });

  it("exits 2 with a suggestion when the command line is wrong @slow", async () => {
    plant("a-bug", {});
    const wrong: readonly (readonly [readonly string[], string])[] = [
      [["--sedes", "1"], "--seeds"],
      [["--seeds", "0"], "from 1"],
      [["--jobs", "many"], "from 1"],
      [["--dir", path.join(folder, "nowhere")], "no such directory"],
      [["--dir", folder, "--only", "a-bag"], "Did you mean a-bug?"],
      [["--dir", folder, "--scenario", "failovr"], "Did you mean failover?"],
    ];
    for (const [args, output] of wrong) {
      const { code, stdout, stderr } = await mutants(...args);
      expect(code, args.join(" ")).to.equal(2);
      expect(stdout).to.equal("");
      expect(stderr, args.join(" ")).to.contain(output);
    }
  });
});
