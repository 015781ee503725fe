import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { crashes, office } from "./hasty-office.ts";

const program = path.join(projectRoot, "dist/cli/quorumlog.js");
describe("quorumlog sim --shrink", () => {
  const directory = temporaryDirectory("shrink");

  const run = (...args: readonly string[]) =>
    spawnSync(process.execPath, args, { cwd: directory, encoding: "utf8" });

  it("minimizes a failing run, and writes a replay file and a failing test @slow", function () {
    this.timeout(90_000);
    const args = [
      "sim",
      "--scenario",
      office,
      "--seed",
      String(crashes.seed),
      ...crashes.options,
      "--shrink",
    ];
    const { status, stdout } = run(program, ...args, "--json", "--decisions", "whole.json");
    expect(status).to.equal(1);
    const { seed, violation, shrunk } = JSON.parse(stdout);
    expect(seed, "the run that was asked for").to.equal(crashes.seed);
    const whole = JSON.parse(fs.readFileSync(path.join(directory, "whole.json"), "utf8"));
    expect(shrunk.faults).to.be.lessThan(whole.decisions.length / 4);
    expect(whole).to.include({ seed: crashes.seed });

    const again = run(program, "sim", "--replay", shrunk.decisions, "--json");
    expect(again.status).to.equal(1);
    expect(JSON.parse(again.stdout).violation.checker).to.equal(violation.checker);
    const mocha = run(path.join(projectRoot, "node_modules/mocha/bin/mocha.js"), shrunk.test);
    expect(mocha.status, "one test fails").to.equal(1);
    expect(mocha.stdout).to.contain(violation.checker);
  });

  it("ends although one of its runs loops @slow", function () {
    this.timeout(120_000);
    fs.writeFileSync(
      path.join(directory, "looping.mjs"),
      `import * as office from ${JSON.stringify(pathToFileURL(office).href)};
      export const { scenario, createNode } = office;
      let runs = 0;
      export function createWorkload(...args) {
        if (++runs === 3) for (;;);
        return office.createWorkload(...args);
      }`,
    );
    const seed = ["--seed", String(crashes.seed), ...crashes.options];
    const { status, stdout, stderr } = run(
      program,
      "sim",
      "--scenario",
      "./looping.mjs",
      ...seed,
      "--shrink-runs",
      "5",
      "--json",
    );
    expect(stderr).to.include("Shrinking continues without it");
    expect(status).to.equal(1);
    expect(JSON.parse(stdout).shrunk.runs).to.be.above(2);
  });

  it("leaves a run that passes as it is, and writes nothing for it @slow", () => {
    const args = ["sim", "--scenario", "kill-leader", "--duration", "1s", "--shrink", "--json"];
    const { status, stdout } = run(program, ...args);
    expect(status).to.equal(0);
    expect(JSON.parse(stdout)).to.not.have.property("shrunk");
    expect(fs.readdirSync(directory)).to.not.include("kill-leader-1.json");
  });
});
