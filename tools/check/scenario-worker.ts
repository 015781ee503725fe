/** The process that runs one seed of a scenario per message. */

import type { Scenario } from "#sim/engine/scenario";
import { runSeed } from "#sim/run-seed";
import type { Counts, ScenarioAction } from "./step.ts";

process.on("message", async ({ scenario: name, seed }: ScenarioAction) => {
  const exported: Scenario[] = Object.values(await import(`#scenarios/${name}`));
  const scenario = exported.find((candidate) => candidate.name === name);
  if (scenario === undefined) throw new Error(`scenarios/${name}.ts exports no scenario of that name`);
  const { verdict, violation } = runSeed(scenario, seed);
  const failed = verdict === "pass" ? 0 : 1;
  if (violation) console.log(`${verdict}: ${violation.checker}: ${violation.message}`);
  process.send?.({ passed: 1 - failed, failed, skipped: [] } satisfies Counts);
});
