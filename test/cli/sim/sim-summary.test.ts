import { expect } from "chai";
import { findScenario } from "#cli/sim/catalogue";
import { Summary } from "#cli/sim/sim-summary";
import { second } from "#core/base/units";
import type { RunResult, Scenario } from "#sim/engine/scenario";
import { calmSettings } from "#sim/faults/settings";
import { passedRun } from "../../sim/support/run-result.ts";

const scenario: Scenario = {
  ...findScenario("kill-leader"),
  reaches: ["split-vote"],
  floor: { simulated: 60 * second, acked: 1_000, faults: 15 },
};

function result(seed: number, change: Partial<RunResult> = {}): RunResult {
  return {
    ...passedRun,
    scenario: scenario.name,
    seed,
    simulatedMicros: 61 * second,
    acked: 1_200,
    faults: { cut: 9, crash: 8, late: 400 },
    situations: { "split-vote": 1 },
    disturbances: { crashLeader: 1 },
    ...change,
  };
}

function summed(seeds: number, change: (seed: number) => Partial<RunResult> = () => ({})): Summary {
  const summary = new Summary(scenario);
  for (let seed = 1; seed <= seeds; seed++) summary.add(result(seed, change(seed)));
  return summary;
}

describe("a summary of many seeds", () => {
  it("reports medians, unaffected by outliers", () => {
    const summary = summed(5, (seed) => ({ acked: [0, 10, 1_000_000, 30, 20][seed - 1] ?? 0 }));
    expect(summary.json(1)).to.deep.include({ medians: { simulatedMs: 61_000, acked: 20, faults: 17 } });
  });

  it("has low coverage below the scenario's floor, but not for fewer than 500 seeds", () => {
    const tame = (seed: number): Partial<RunResult> =>
      seed % 10 < 6 ? { acked: 999, faults: { late: 400 } } : {};
    expect(summed(500).hasLowCoverage).to.equal(false);
    expect(summed(499, tame).hasLowCoverage).to.equal(false);
    const below = summed(500, tame);
    expect(below.hasLowCoverage).to.equal(true);
    expect(below.belowFloor).to.deep.equal(["999 acknowledged appends, not 1000", "0 faults, not 15"]);
    expect(summed(500, () => ({ simulatedMicros: 59 * second })).hasLowCoverage).to.equal(true);
  });

  it("has low coverage when a required situation was never reached in 500 seeds", () => {
    const never = (): Partial<RunResult> => ({ situations: { "two-leaders": 3 } });
    expect(summed(499, never).hasLowCoverage).to.equal(false);
    expect(summed(500, never)).to.include({ hasLowCoverage: true });
    expect(summed(500, never).json(1)).to.deep.include({
      missed: ["split-vote"],
      situations: { "split-vote": 0, "two-leaders": 1_500 },
    });
  });

  it("has low coverage when an enabled fault was never injected in 500 seeds", () => {
    const settings = { ...calmSettings(), "nemesis.sessionStorm": 5 * second };
    expect(summed(499, () => ({ settings })).hasLowCoverage).to.equal(false);
    const idle = summed(500, () => ({ settings }));
    expect(idle).to.include({ hasLowCoverage: true });
    expect(idle.missed).to.deep.equal(["sessionStorm"]);
    expect(
      summed(500, (seed) => (seed === 9 ? { settings, disturbances: { sessionStorm: 1 } } : {}))
        .hasLowCoverage,
    ).to.equal(false);
  });

  it("gives a violation precedence", () => {
    expect(summed(500, (seed) => (seed === 7 ? { verdict: "safety", acked: 0 } : {})).verdict).to.equal(
      "safety",
    );
  });
});
