// Runs ranges of seeds of every scenario: `node .ci/seeds.mjs 1..1 500..509`. The last line is `N passed, N failed`.
// One process runs them all, because the first run in a process takes several times as long as the others.
import { tuneCompiler } from "../dist/cli/sim/engine.js";
import { scenarios } from "../dist/scenarios/index.js";
import { runSeed } from "../dist/sim/run-seed.js";

const ranges = process.argv.slice(2).map((range) => range.split("..").map(Number));
if (ranges.length === 0 || !ranges.every(([first, last]) => first <= last))
  throw new Error("expected ranges of seeds, such as 1..10");

tuneCompiler(ranges.reduce((seeds, [first, last]) => seeds + last - first + 1, 0));
const counts = { passed: 0, failed: 0 };
for (const scenario of scenarios)
  for (const [first, last] of ranges)
    for (let seed = first; seed <= last; seed++) {
      const { verdict, violation } = runSeed(scenario, seed);
      counts[verdict === "pass" ? "passed" : "failed"] += 1;
      if (verdict === "pass") continue;
      console.log(`FAILED (${verdict}): npm run sim -- --seed ${seed} --scenario ${scenario.name}`);
      console.log(JSON.stringify(violation));
    }
console.log(`${counts.passed} passed, ${counts.failed} failed`);
