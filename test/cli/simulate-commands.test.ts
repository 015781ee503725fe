import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { createProject } from "../support/simulate-project.ts";
import { projectRoot } from "../support/sources.ts";

const options = `{
  hosts: { a: "./counter.cjs" }, client: "./client.mjs", seconds: 2, seeds: 2, shrink: 3, faults: { crashNode: "1s" },
  check({ acked, count }) { if (count < acked) throw new Error("lost an addition"); },
}`;
const tests = `import { simulate } from "quorumlog/simulate";
const it = globalThis.it ?? (await import("node:test")).it;
it("is another test", () => simulate({ ...${options}, seeds: 1, faults: {} }));
it("doesn't lose (any) additions", () => simulate(${options}));`;

describe("the commands that run and replay simulate @slow", function () {
  this.timeout(120_000);
  let root: string;
  before(() => {
    root = createProject({ "kv.test.mjs": tests, "kv.sim.mjs": `export default ${options};` });
    fs.mkdirSync(path.join(root, "node_modules/.bin"));
    fs.symlinkSync(
      path.join(projectRoot, "node_modules/.bin/mocha"),
      path.join(root, "node_modules/.bin/mocha"),
    );
  });
  after(() => fs.rmSync(root, { recursive: true }));

  const shell = (command: string) => {
    const env = {
      PATH: `${root}/node_modules/.bin:${path.dirname(process.execPath)}:${process.env["PATH"]}`,
    };
    // npx would only add its start-up time.
    const { status, stdout, stderr } = spawnSync(command.replace("npx ", ""), {
      cwd: root,
      env,
      shell: true,
      encoding: "utf8",
    });
    return { status, text: stdout + stderr };
  };
  const replayOf = (text: string): string => /Replay: (.*)/.exec(text)?.[1] ?? "no replay command";
  const headOf = (text: string): string | undefined => /[\d.]+ s {2}! the run fails/.exec(text)?.[0];
  const sim = (args: string) =>
    shell(`node node_modules/quorumlog/dist/cli/quorumlog.js sim --scenario kv.sim.mjs ${args}`);

  for (const [runner, counts] of [
    ["mocha", /0 passing.*\n\s*1 failing/],
    ["node --test", /pass 1\n.*fail 1/],
  ] as const) {
    it(`prints a command that replays only the failed call under ${runner}`, () => {
      const { text } = shell(`${runner} kv.test.mjs`);
      expect(replayOf(text), text).to.match(/^QUORUMLOG_REPLAY=failures\/kv-\w+-1\.json /);
      const again = shell(replayOf(text)).text;
      expect(again).to.match(counts).and.include(headOf(text)).and.not.include("Before shrinking");
    });
  }

  it("raises mocha's default timeout in hooks, and in every file of a parallel worker", () => {
    const test = `import { simulate } from "quorumlog/simulate";
      async function raised() {
        await simulate({}).catch(() => {});
        if (this.test.timeout() <= 2000) throw new Error("not raised");
      }
      before(raised);
      it("is a test", raised);`;
    for (const name of ["a", "b", "c"]) fs.writeFileSync(path.join(root, `${name}.hook.mjs`), test);
    expect(shell("mocha --parallel --jobs 2 *.hook.mjs").text).to.include("3 passing");
  });

  it("runs a module on the command line, and replays its failure", () => {
    // A test's saved failure, whose hash happens to have only digits.
    const ofTest = /failures\S+json/.exec(replayOf(shell("mocha kv.test.mjs").text))[0];
    fs.renameSync(path.join(root, ofTest), path.join(root, "failures/kv-123456-1.json"));
    const { status, text } = sim("--report page.html");
    expect(status, text).to.equal(1);
    expect(fs.readFileSync(path.join(root, "page.html"), "utf8")).to.include("lost an addition");
    const again = shell(replayOf(text));
    expect(again.status).to.equal(1);
    expect(again.text).to.include(headOf(text));
    const file = path.join(root, /--replay (\S+)/.exec(text)[1]);
    fs.writeFileSync(file, JSON.stringify({ ...JSON.parse(fs.readFileSync(file, "utf8")), decisions: [] }));
    expect(shell(replayOf(text)).text).to.include("passed, but differs from the recorded one");
  });

  it("applies the command line's options, and refuses those that do not apply", () => {
    const { text } = sim("--seeds 4..5 --duration 500ms --override crashNode=0 --check-determinism --json");
    const { verdict, passed } = JSON.parse(text);
    expect(verdict).to.equal("pass");
    expect(passed.map(({ seed }: { seed: number }) => seed)).to.deep.equal([4, 5]);
    expect(passed[0].simulatedSeconds).to.be.within(0.5, 1.5);
    const refused = sim("--nodes 3");
    expect(refused.status).to.equal(2);
    expect(refused.text).to.include("--nodes does not apply to kv.sim.mjs");
  });
});
