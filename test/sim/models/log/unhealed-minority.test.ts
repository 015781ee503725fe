import { expect } from "chai";
import { second } from "#core/base/units";
import type { RunOptions, RunResult, Scenario } from "#sim/engine/scenario";
import { runSeed } from "#sim/run-seed";
import type { Decision } from "#sim/world/decisions";
import { calm } from "../../support/calm.ts";

const scenario: Scenario = {
  ...calm,
  name: "missing",
  summary: "nothing happens until the end",
  nodes: [5],
  duration: second,
  faults: { "operator.majorityFirst": 1 },
};

/** The faults that the seed leaves unhealed; "" if there are none. */
function leftBroken({ decisions = [] }: RunResult): string {
  return String(decisions.find(({ kind }) => kind === "missing")?.value ?? "");
}

const run = (seed: number, options: RunOptions = {}): RunResult =>
  runSeed(scenario, seed, { decisions: "record", ...options });

describe("a majority that is healed first", () => {
  const seeds = Array.from({ length: 40 }, (_, i) => i + 1);
  const results = (): string[] => seeds.map((seed) => leftBroken(run(seed)));

  it("makes progress despite any faults of a minority, or despite read-only nodes @slow", () => {
    const all = results();
    for (const value of all.filter((one) => one !== "")) {
      const gone = value.split(", ").filter((one) => !one.endsWith("read-only"));
      expect(gone.length, value).to.be.at.most(2);
    }
    for (const ill of ["down", "paused", "apart", "mute", "deaf", "read-only"])
      expect(all.join(", "), ill).to.contain(ill);
  }).timeout(60_000);

  it("is one decision, which can be replayed, edited and removed @slow", () => {
    const replay = (value: string): RunResult => {
      const decisions: Decision[] = value === "" ? [] : [{ kind: "missing", key: "missing", value }];
      return run(3, { decisions });
    };
    for (const value of ["", "n0 down, n3 paused", "n1 apart", "n9 down", "n1 bored"]) {
      const { verdict, faults } = replay(value);
      expect(verdict, value).to.equal("pass");
      expect(faults["missing"], value).to.equal(/^n[0-4] (down|apart)/.test(value) ? 1 : undefined);
    }
  });

  it("fails when the remaining nodes are not a quorum", () => {
    const decisions: Decision[] = [
      { kind: "missing", key: "missing", value: "n0 down, n1 paused, n2 apart" },
    ];
    const { verdict, violation } = run(3, { decisions });
    expect(verdict).to.equal("liveness");
    expect(violation.checker).to.equal("majority-makes-progress");
  });
});
