import * as fs from "node:fs";
import * as path from "node:path";
import { failuresDirectory, formatDecisionFile } from "../../explain/decision-file.ts";
import { propertyOf } from "../../explain/story/properties.ts";
import { program } from "../../prod/platform/process/invocation.ts";
import type { RunResult } from "../../sim/engine/scenario.ts";
import type { SimPlan } from "./sim-args.ts";
import { isModule } from "./simulation.ts";

export interface ShrunkFiles {
  /** For `--replay`. */
  readonly decisions: string;
  /** For mocha. */
  readonly test: string;
}

/**
 * Writes the files that reproduce a failure: its decision list, and a test that fails until the bug is fixed.
 */
export function writeShrunk(
  result: RunResult,
  { plan, durationMicros }: { readonly plan: SimPlan; readonly durationMicros: number },
): ShrunkFiles {
  const { scenario } = plan;
  const name = `${path.parse(scenario).name}-${result.seed}`;
  const files = {
    decisions: path.join(failuresDirectory, `${name}.json`),
    test: path.join(failuresDirectory, `${name}.test.mjs`),
  };
  const relativeScenario = isModule(scenario) ? path.relative(failuresDirectory, scenario) : scenario;
  fs.mkdirSync(failuresDirectory, { recursive: true });
  fs.writeFileSync(
    files.decisions,
    formatDecisionFile(result, { scenario: relativeScenario, durationMicros }),
  );
  fs.writeFileSync(files.test, testText(result, name, plan.assertions));
  return files;
}

function testText({ scenario, seed, violation }: RunResult, name: string, assertions: boolean): string {
  const title = violation === undefined ? "It passes." : propertyOf(violation).sentence;
  const simulator = path.relative(failuresDirectory, program).split(path.sep).join("/");
  const options = ["--no-shrink", ...(assertions ? [] : ["--no-assertions"])];
  return `import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const here = (name) => fileURLToPath(new URL(name, import.meta.url));

it(${JSON.stringify(`${title.replace(/\.$/, "")} (${scenario}, seed ${seed})`)}, function () {
  this.timeout(60_000);
  const run = [here(${JSON.stringify(simulator)}), "sim", "--replay", here(${JSON.stringify(`./${name}.json`)}), ...${JSON.stringify(options)}];
  const { status, stdout, stderr } = spawnSync(process.execPath, run, { encoding: "utf8" });
  assert.equal(status, 0, stdout + stderr);
});
`;
}
