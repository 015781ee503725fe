import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { projectRoot } from "../support/sources.ts";
import { codeBlocks as blocks, expectExcerpt } from "./support/manuals.ts";
import { isFull } from "./support/scale.js";

const read = (file) => fs.readFileSync(path.join(projectRoot, file), "utf8");
const [server, test, fixedSave] = blocks("examples/simulate/README.md", "js");
const fixed = server
  .replace("readFile,", "open, readFile,")
  .replace(/async function save.*?\n}\n/s, fixedSave);

const runners = {
  "node:test": { command: ["--test"], header: 'import { test } from "node:test";' },
  mocha: { command: [path.join(projectRoot, "node_modules/mocha/bin/mocha.js")], header: "const test = it;" },
  Vitest: {
    command: [path.join(projectRoot, "test/simulate/packages/node_modules/vitest/vitest.mjs"), "run"],
    header: 'import { test } from "vitest";',
  },
};

describe("the tutorial", () => {
  let project = "";

  before(() => {
    project = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-tutorial-"));
    const installed = path.join(project, "node_modules/quorumlog");
    // A copy, as in an installation: Vitest would transform a linked package.
    const filter = (file) => !/\.(map|d\.ts)$/.test(file);
    for (const name of ["package.json", "dist"])
      fs.cpSync(path.join(projectRoot, name), path.join(installed, name), { recursive: true, filter });
    fs.symlinkSync(path.join(projectRoot, "node_modules"), path.join(installed, "node_modules"));
    fs.writeFileSync(path.join(project, "package.json"), '{ "type": "module" }');
  });

  after(() => fs.rmSync(project, { recursive: true }));

  function run(runner, source, seeds = 20) {
    const { command, header } = runners[runner];
    fs.writeFileSync(path.join(project, "server.js"), source);
    const text = test
      .replace(runners["node:test"].header, header)
      .replace("hosts:", `seeds: ${seeds}, hosts:`);
    fs.writeFileSync(path.join(project, "server.test.js"), text);
    const options = { cwd: project, encoding: "utf8", env: { NO_COLOR: "1" } } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, [...command, "server.test.js"], options);
    return { status, output: stdout + stderr };
  }

  it("shows the files of the example", () => {
    expect(server).to.equal(read("examples/simulate/server.js"));
    expect(test).to.equal(read("examples/simulate/server.test.js"));
  });

  it("fails with the output that it shows", () => {
    const { status, output } = run("node:test", server);
    expect(status).to.equal(1);
    expectExcerpt(output, blocks("examples/simulate/README.md", "text").join(""));
  });

  for (const runner of Object.keys(runners))
    it(`passes under ${runner} once it is fixed`, () => {
      const { status, output } = run(runner, fixed, isFull ? 20 : 1);
      expect(status, output).to.equal(0);
    });

  it("leads to a manual whose example and commands work", () => {
    const [forgetful, example] = blocks("docs/simulate/services.md", "js");
    fs.writeFileSync(path.join(project, "server.js"), forgetful);
    fs.writeFileSync(path.join(project, "example.js"), example);
    const lost = spawnSync(process.execPath, ["example.js"], { cwd: project, env: {} });
    expect(`${lost.stdout}`).to.include("an acknowledged write was lost");
    const options = /simulate\((\{.*\})\)\);/s.exec(example)[1];
    const files = {
      "server.js": read("test/simulate/services/list.js"),
      "notes.sim.js": `export default ${options};`,
    };
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(project, name), text);
    const commands = blocks("docs/simulate/services.md", "sh")
      .join("")
      .replaceAll("npx quorumlog", "node_modules/quorumlog/dist/cli/quorumlog.js")
      .replace("1..500 --jobs 4", "1..2 --jobs 1")
      .trim()
      .split("\n");
    for (const args of [["example.js"], ...commands.map((line) => line.split(" "))]) {
      const env = { QUORUMLOG_SEED: args.includes("example.js") ? "1" : undefined };
      const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: project, env });
      expect(status, `${stdout}${stderr}`).to.equal(0);
    }
  });

  if (isFull)
    for (const sync of [", { flush: true }", ".sync()"])
      it(`fails again without ${sync}`, () => {
        const source = fixed.replace(sync, sync === ".sync()" ? ".stat()" : "");
        expect(run("node:test", source).output).to.include("an acknowledged write was lost");
      });
});
