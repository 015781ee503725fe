import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";

const main = path.join(projectRoot, "dist/tools/check/main.js");
const imports = 'import * as fs from "node:fs"; import * as cp from "node:child_process";';
const test = (body: string): string => `${imports} it("works", async function () { ${body} });`;

describe("the commands check and hunt, in a small project @slow", function () {
  this.timeout(120_000);
  let root = "";

  function write(files: Record<string, string>): void {
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
      fs.writeFileSync(path.join(root, name), text);
    }
  }

  function run(command: string, ...args: string[]) {
    const result = spawnSync(process.execPath, [main, command, "--jobs", "1", ...args], {
      cwd: root,
      encoding: "utf8",
    });
    return { ...result, last: result.stdout.trim().split("\n").at(-1) };
  }

  function commit(): void {
    const settings = ["-c", "user.name=a", "-c", "user.email=a@example.org", "-c", "commit.gpgsign=false"];
    for (const args of [["init"], ["add", "."], [...settings, "commit", "-m", "Start"]])
      execFileSync("git", args, { cwd: root, stdio: "ignore" });
  }

  const due = (group = "quick", ...args: string[]): string[] =>
    JSON.parse(run("check", group, "--json", ...args).stdout).due.map(({ name }) =>
      path.basename(name, ".test.js"),
    );

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog project-"));
    write({
      "package.json": '{ "type": "module" }',
      ".gitignore": ".cache\ndist\nnode_modules",
      "scripts/build.mjs": "",
    });
    for (const suite of ["quick", "slow", "simulate", "e2e", "interop", "backends"]) {
      const config = { spec: [`test/${suite}/*.test.js`], "node-option": [], require: [], timeout: 100_000 };
      write({ [`test/suites/${suite}.cjs`]: `module.exports = ${JSON.stringify(config)};` });
    }
    commit();
  });

  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  it("repeats a test for each file that it or its processes have used", () => {
    const files = {
      "src/server.ts": "1;",
      "dist/server.js": 'process.kill(process.pid, "SIGKILL");',
      "dist/main.js": 'await import("./server.js");',
      "test/golden/data": "1",
      "test/fixture.js": `${imports} fs.readFileSync("test/golden/data");`,
      "test/quick/async.test.js": test(
        'await new Promise((done) => cp.fork("dist/main.js", { env: {} }).on("exit", done));',
      ),
      "test/quick/lists.test.js": test('fs.readdirSync("src");'),
      "test/quick/shares-1.test.js": `import "../fixture.js"; ${test("")}`,
      "test/quick/shares-2.test.js": `import "../fixture.js"; ${test("")}`,
      "test/quick/spawns.test.js": test('cp.spawnSync(process.execPath, ["dist/main.js"], { env: {} });'),
      "test/quick/text.test.js": test('await fs.promises.readFile("src/server.ts");'),
    };
    write(files);
    expect(run("check", "quick")).to.include({ status: 0, last: "7 passed, 0 failed" });
    expect(run("check", "quick").stdout).to.match(/Ran 0 of 0 steps.*\n7 passed, 0 failed/);
    write({ "src/server.ts": "1; // Why." });
    expect(due()).to.deep.equal(["text"]);
    write({ "src/server.ts": "2;" });
    expect(due()).to.deep.equal(["async", "spawns", "text"]);
    write({ ...files, "src/new.ts": "" });
    expect(due()).to.deep.equal(["lists"]);
    write({ "test/golden/data": "2" });
    expect(due()).to.include.members(["shares-1", "shares-2"]).and.not.include("async");
  });

  it("remembers no test that failed, or whose input was edited while it ran", () => {
    write({
      data: "1",
      "test/quick/edited.test.js": test('fs.writeFileSync("data", "2"); fs.readFileSync("data");'),
      "test/quick/exits.test.js": test("process.exit(0);"),
      "test/quick/fails.test.js": test('throw new Error("wrong result");'),
      "test/quick/invalid.test.js": "(",
      "test/quick/passes.test.js": test(""),
      "test/quick/rejects.test.js": test(
        "Promise.reject(new Error()); await new Promise((done) => setTimeout(done, 10_000));",
      ),
    });
    const { status, stdout, last } = run("check", "quick");
    expect([status, last], stdout).to.deep.equal([1, "3 passed, 4 failed"]);
    expect(stdout).to.contain("wrong result").and.contain("npx mocha test/quick/fails.test.js");
    write({ data: "1" });
    expect(due()).to.deep.equal(["edited", "exits", "fails", "invalid", "rejects"]);
    expect(run("check", "quik").status).to.equal(64);
  });

  it("accepts a path as a filter, and suggests a name for a misspelt one", () => {
    write({ "test/quick/first.test.js": test(""), "test/quick/other.test.js": test("") });
    const file = "test/quick/first.test.js";
    for (const filter of [`./${file}`, ".\\test\\quick\\first", path.join(fs.realpathSync(root), file)])
      expect(run("check", "--list", filter).stdout).to.equal(`quick:${file}  (it has not run yet)\n`);
    expect(run("check", "test/quick/frist.test.js").stderr).to.contain(`Did you mean ${file}?`);
  });

  it("repeats a step whose record is corrupt", () => {
    write({ "test/quick/a.test.js": test("") });
    expect(run("check", "quick").status).to.equal(0);
    const record = fs.readdirSync(path.join(root, ".cache/check")).find((name) => name.startsWith("step"));
    for (const text of ["[{", "{}", "[null]"]) {
      write({ [`.cache/check/${record}`]: text });
      expect(due(), text).to.deep.equal(["a"]);
    }
  });

  it("fails for an unexpected skip with --all, even a remembered one", () => {
    write({ "test/quick/skips.test.js": test("this.skip();") });
    expect(run("check", "quick").status).to.equal(0);
    expect(run("check", "quick", "--all")).to.include({ status: 1, last: "1 passed, 1 failed" });
    write({ ".ci/allowed-skips": "# Why.\n\n^SKIPPED works" });
    expect(run("check", "quick", "--all").status).to.equal(0);
  });

  it("cleans up after Ctrl-C, and continues with the interrupted test", async () => {
    const waits = test('fs.writeFileSync("started", ""); await new Promise(() => {});');
    write({
      "test/quick/a.test.js": test(""),
      "test/quick/b.test.js": `${waits} after(() => fs.rmSync("started"));`,
      "test/quick/c.test.js": test(""),
    });
    const child = spawn(process.execPath, [main, "check", "quick", "--jobs", "1"], { cwd: root });
    const exit = once(child, "exit");
    while (child.exitCode === null && !fs.existsSync(path.join(root, "started"))) await sleep(20);
    child.kill("SIGINT");
    expect(await exit).to.deep.equal([130, null]);
    expect(fs.readdirSync(root)).to.not.include("started");
    expect(due()).to.deep.equal(["b", "c"]);
  });

  /** A program whose trace hash is a function of the seed, and in which the checker `safe` finds the mutant. */
  const simulator = (hash: string) => ({
    "scripts/build.mjs": `${imports} for (const to of ["cli/quorumlog", "tools/mutants/main"]) fs.cpSync("src/sim/run.ts", "dist/" + to + ".js");`,
    "src/sim/run.ts": `const seed = process.argv[process.argv.indexOf("--seed") + 1];
      const mutants = [{ name: "bug", found: true, checker: \`safe\`, cpuSeconds: 7 }];
      console.log(JSON.stringify({ scenarios: [{ name: "a" }], verdict: "pass", traceHash: ${hash}, mutants }));`,
    "src/sim/checker.ts": 'const name = "safe";',
    "test/mutants/bug.json": "{}",
  });

  it("compares traces with those of a commit, and then omits the tests that they replace", () => {
    const reads = (file: string): string => test(`fs.readFileSync("${file}");`);
    write({
      ...simulator("seed"),
      "test/quick/sim.test.js": reads("src/sim/run.ts"),
      "test/e2e/sim.test.js": reads("src/sim/run.ts"),
      "test/e2e/prod.test.js": reads("src/prod/a.ts"),
      "src/prod/a.ts": "",
    });
    commit();
    expect(run("check", "test.js", "--force").status).to.equal(0);
    write({ ...simulator('seed === "2" ? "other" : seed'), "src/prod/a.ts": "1;" });
    const different = run("check", "test.js", "--same-traces", "HEAD");
    expect(different.status).to.equal(1);
    expect(different.stdout.match(/DIFFERS.*/g)).to.deep.equal([
      "DIFFERS a seed 2: pass 2 before, pass other now",
    ]);
    write(simulator("String(seed)"));
    const { status, stdout, stderr } = run("check", "test.js", "--same-traces", "HEAD");
    expect([status, stderr.match(/Tracing 3 runs/g).length]).to.deep.equal([0, 1]);
    expect(stdout).to.contain("proves nothing about changed checkers");
    expect(stderr.match(/\w+:test\S+/g)).to.deep.equal([
      "quick:test/quick/sim.test.js",
      "e2e:test/e2e/prod.test.js",
    ]);
  });

  it("runs a mutant that is new since the previous release, and again when the checker that found it changes", () => {
    const release = ["--release", "--base", "HEAD"];
    write(simulator("1"));
    expect(run("check", "mutant", "--release").stderr).to.contain("--release needs --base");
    expect(run("check", "mutant", ...release).stdout).to.contain("7.0 s  bug");
    commit();
    write({ ...simulator("2"), "src/core/other.ts": "" });
    expect(due("mutant", ...release)).to.deep.equal([]);
    write({ "src/sim/checker.ts": "" });
    for (const args of [[], release, ["--same-traces", "HEAD"]])
      expect(due("mutant", ...args)).to.deep.equal(["mutant:bug"]);
  });

  it("runs soak tests one at a time, and repeats one only for what it loads", () => {
    const alone = `${imports} fs.mkdirSync("busy"); setTimeout(() => fs.rmdirSync("busy"), 500);`;
    write({
      "dist/soak/main.js": 'await import("./" + process.argv[2] + ".js");',
      "dist/soak/a.js": `${alone} cp.fork("dist/server.js");`,
      "dist/soak/b.js": `${alone} cp.spawnSync(process.execPath, ["dist/tsc"]);`,
      ...{ "test/soak/a.ts": "", "test/soak/b.ts": "", "src/server.ts": "", "dist/server.js": "" },
      "dist/tsc": "",
    });
    expect(run("check", "soak", "--jobs", "2").last).to.equal("3 passed, 0 failed");
    write({ "src/sim/models/a.ts": "1;", "src/server.ts": "1;" });
    expect(due("soak")).to.deep.equal(["soak:a"]);
  });

  it("hunts with the seed of each round, and repeats a failure until its seed passes", () => {
    write({
      "node_modules/fast-check/index.js": "",
      "test/quick/a.test.js": `import "fast-check"; ${test('if (process.env.PROPERTY_SEED === "77") throw new Error();')}`,
    });
    const { status, stdout, last } = run("hunt", "quick", "--minutes", "0.03", "--seed", "77");
    expect(status).to.equal(1);
    expect(stdout).to.contain("PROPERTY_SEED=77 npx mocha test/quick/a.test.js");
    expect(last).to.match(/^\d+ passed, 1 failed$/);
    const count = /^ +[1-9]\d* runs of quick:.*$/m.exec(stdout)[0];
    expect(run("hunt", "quick", "--minutes", "0").last).to.equal("0 passed, 1 failed");
    write({ "test/quick/a.test.js": `import "fast-check"; ${test("")}` });
    const fixed = run("hunt", "quick", "--minutes", "0");
    expect(fixed.last).to.equal("1 passed, 0 failed");
    expect(fixed.stdout).to.contain(count).and.contain("have not passed since: 0.");
  });
});
