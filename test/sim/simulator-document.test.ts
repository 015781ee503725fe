import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { formatKnob, isNemesisKnob, knobPaths, knobs } from "#sim/settings";
import { projectRoot } from "../support/sources.ts";

describe("docs/SIMULATOR.md", () => {
  const document = fs.readFileSync(path.join(projectRoot, "docs/SIMULATOR.md"), "utf8");

  // `--settings` describes the faults of the nemesis; see test/cli/sim/summary-report.test.ts.
  it("has a row for every setting but those of the nemesis, with its default and its meaning", () => {
    for (const name of knobPaths.filter((name) => !isNemesisKnob(name))) {
      expect(document).to.contain(
        `| \`${name}\` | ${formatKnob(name, knobs[name].calm)} | ${knobs[name].about} |`,
      );
    }
  });
});
