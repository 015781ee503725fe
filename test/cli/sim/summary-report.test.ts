import { expect } from "chai";
import { findScenario } from "#cli/sim/catalogue";
import { parseSimArguments, type SimArguments } from "#cli/sim/sim-args";
import { Summary } from "#cli/sim/sim-summary";
import { summaryReport } from "#cli/sim/summary-report";
import { second } from "#core/base/units";
import type { RunResult, RunViolation } from "#sim/engine/scenario";
import { situations } from "#sim/engine/situations";
import { faultDescriptions } from "#sim/faults/catalogue";
import { passedRun } from "../../sim/support/run-result.ts";

function result(seed: number, violation?: RunViolation): RunResult {
  return {
    ...passedRun,
    seed,
    verdict: violation === undefined ? "pass" : "safety",
    simulatedMicros: 61 * second,
    acked: 10,
    ...(violation === undefined ? {} : { violation }),
  };
}

const broken = (checker: string, message: string, seconds: number): RunViolation => ({
  checker,
  message,
  explanation: "So it was.",
  atMicros: seconds * second,
});

describe("the report of many seeds", () => {
  let args: SimArguments;
  before(async () => {
    args = await parseSimArguments({ seeds: "1..5", checkDeterminism: true });
  });

  function report(...results: readonly RunResult[]): string {
    const summary = new Summary(findScenario("failover"));
    for (const one of results) summary.add(one);
    return summaryReport(summary, summary.verdict, args, 1_000);
  }

  it("groups failures by property, whichever check found them, and shows the seed that fails soonest", () => {
    const text = report(
      result(1),
      result(2, broken("vote-durability", "n1 voted twice in term 9 of g0", 40)),
      result(3, broken("assertion", "a vote is never changed within its term (§5.2)", 7)),
      result(4, broken("log-matching", "two logs of g0 differ", 50)),
    );
    expect(text.match(/^Violated: /gm)).to.have.length(2);
    const first = text.slice(text.indexOf("Violated: A node votes"), text.indexOf("Violated: Logs"));
    expect(first).to.contain("(2 seeds)").and.to.contain("--seed 3 --scenario failover");
    expect(first).to.contain("also seed 2").and.to.not.contain("--seed 2 ");
  });

  it("reports that each seed ran twice, and the next command when all passed", () => {
    const text = report(result(1), result(2));
    expect(text).to.contain("2 of 2 passed").and.to.contain("Every seed ran twice");
    expect(text).to.match(/^Next: [^\n]+\n {2}npm run sim -- --seed 1 /m);
    expect(text).to.not.contain("Rare situations");
  });

  it("describes and counts every rare situation and every fault with --settings", () => {
    const thrice = (described: object) => Object.fromEntries(Object.keys(described).map((name) => [name, 3]));
    const summary = new Summary(findScenario("failover"));
    summary.add({ ...result(1), situations: thrice(situations), disturbances: thrice(faultDescriptions) });
    const text = summaryReport(summary, summary.verdict, { ...args, settings: true }, 1_000).replace(
      / +/g,
      " ",
    );
    for (const [name, meaning] of [...Object.entries(situations), ...Object.entries(faultDescriptions)])
      expect(text).to.contain(`${name} 3 100.0% ${meaning}`);
  });
});
