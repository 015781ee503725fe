import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";

const sim = (...args: readonly string[]) =>
  spawnSync(process.execPath, [path.join(projectRoot, "dist/cli/quorumlog.js"), "sim", ...args], {
    encoding: "utf8",
  });

describe("quorumlog sim --coverage", () => {
  it("reports the source lines and functions that a run did not execute @slow", function () {
    this.timeout(90_000);
    const { status, stdout } = sim("--coverage", "--scenario", "kill-leader", "--duration", "1s", "--json");
    expect(status).to.equal(0);
    const { runs, folders, unexecuted } = JSON.parse(stdout);
    const share = (name: string): number => {
      const { lines } = folders.find(({ folder }) => folder === name);
      return lines.executed / lines.of;
    };
    expect(runs).to.equal(1);
    expect(share("raft")).to.be.within(0.5, 0.95);
    expect(share("broker")).to.be.lessThan(0.3);
    const file = "src/core/raft/transfer.ts";
    const { lines, functions } = unexecuted.find((one) => one.file === file);
    expect(functions).to.include("beginTransfer");
    const source = fs.readFileSync(path.join(projectRoot, file), "utf8").split("\n");
    const declared = source.findIndex((line) => line.includes("function beginTransfer")) + 1;
    const covers = (range: string): boolean => {
      const [from, to = from] = range.split("-").map(Number);
      return from <= declared + 1 && declared + 1 <= to;
    };
    expect(lines.some(covers), lines.join()).to.equal(true);
  });

  it("refuses an unknown folder before it runs anything @slow", function () {
    this.timeout(30_000);
    const { status, stderr } = sim("--coverage", "brokerz");
    expect(status).to.equal(2);
    expect(stderr).to.contain("src/core has no such folder");
  });
});
