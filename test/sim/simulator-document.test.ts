import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { formatKnob, knobPaths, knobs } from "#sim/faults/settings";
import { projectRoot } from "../support/sources.ts";

describe("docs/reference/simulator.md", () => {
  const document = fs.readFileSync(path.join(projectRoot, "docs/reference/simulator.md"), "utf8");

  // `--settings` describes the others; see test/cli/sim.
  it("has a row for every setting of the machines, with its default and its meaning", () => {
    for (const name of knobPaths.filter((name) => /^(network|disk|clock|process|client)\./.test(name))) {
      expect(document).to.contain(
        `| \`${name}\` | ${formatKnob(name, knobs[name].calm)} | ${knobs[name].about} |`,
      );
    }
  });
});
