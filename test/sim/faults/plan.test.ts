import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import type { RunResult, Scenario } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import { faultNames, isServiceFault } from "#sim/faults/catalogue";
import type { FaultControls } from "#sim/faults/fault-controls";
import { machineFaults } from "#sim/faults/machine/all";
import { drawIntervals, type NemesisPlan } from "#sim/faults/plan";
import { logFaults } from "#sim/models/log/faults/all";
import { churningLoad } from "#sim/models/log/workload/loads";
import { runSeed } from "#sim/run-seed";
import { SeededRandom } from "#sim/world/random";
import { noLoad, toyNodes } from "../support/toy.ts";

const calm: Scenario = {
  name: "calm",
  summary: "nothing but what the plan says",
  nodes: [3],
  duration: 40 * second,
  budget: "unrestricted",
  workload: noWorkload,
  faults: {},
};

function simulate(
  disturbances: NemesisPlan,
  overrides: Readonly<Record<string, string>> = {},
  nodes = 3,
): RunResult {
  const toys = { createNode: toyNodes(), createWorkload: noLoad };
  return runSeed({ ...calm, disturbances }, 1, { ...toys, overrides, nodes });
}

const crashes = (result: RunResult): number => result.faults["crash"] ?? 0;

describe("a nemesis plan", () => {
  it("can start each fault of the catalogue in exactly one way", () => {
    expect([...Object.keys(machineFaults), ...Object.keys(logFaults(undefined, undefined))]).to.have.members(
      faultNames.filter((name) => !isServiceFault(name)),
    );
  });

  it("is printed as the mean interval of each fault", () => {
    const { settings } = simulate({ crashNode: { min: 1 * second, max: 3 * second } });
    expect(settings["nemesis.crashNode"]).to.equal(2 * second);
    expect(settings["nemesis.pause"]).to.equal(0);
  });

  it("obeys overrides that disable a fault, make it more frequent, or add one @slow", () => {
    const plan: NemesisPlan = { crashNode: { min: 3 * second, max: 5 * second } };
    const often = crashes(simulate(plan, { "nemesis.crashNode": "1s" }));
    expect(crashes(simulate(plan))).to.be.within(6, 13);
    expect(often).to.be.within(24, 50);
    expect(simulate(plan, { "nemesis.crashNode": "0" }).faults).to.deep.equal({});
    expect(simulate({}, { "nemesis.partition": "2s" }).faults["cut"]).to.be.greaterThan(10);
  });

  it("skips a fault that does not apply to the group, and counts the injections of the others", () => {
    const plan: NemesisPlan = {
      partition: { min: 1 * second, max: 2 * second },
      crashNode: { min: 1 * second, max: 3 * second },
    };
    const struck = (nodes: 1 | 3): readonly string[] =>
      Object.keys(simulate(plan, {}, nodes).disturbances).sort();
    expect(struck(3)).to.deep.equal(["crashNode", "partition"]);
    expect(struck(1)).to.deep.equal(["crashNode"]);
  });

  it("does not count the preparation of a fault as an injection", () => {
    // Toy nodes have no log to truncate or corrupt.
    const plan: NemesisPlan = {
      crashDuringTruncation: { min: 1 * second, max: 2 * second },
      corruptLog: { min: 1 * second, max: 2 * second },
    };
    expect(simulate(plan).disturbances).to.deep.equal({});
  });

  it("leaves transfers and client churn to the workload, whose rate is a setting too @slow", () => {
    const asked = (overrides: Readonly<Record<string, string>>): number =>
      runSeed({ ...calm, duration: 20 * second, workload: churningLoad }, 1, { overrides }).elections;
    expect(asked({}), "leadership moves").to.be.greaterThan(2);
    expect(asked({ "load.transferEvery": "0" })).to.equal(1);
  });

  it("lets a seed disable an optional fault, and picks its interval", () => {
    const plan: NemesisPlan = { wipe: { about: 10 * second }, clog: { about: 10 * second } };
    const paces = Array.from({ length: 200 }, (_, seed) => drawIntervals(plan, new SeededRandom(seed)));
    const wipes = paces.map((pace) => pace["nemesis.wipe"] ?? -1);
    expect(wipes.filter((pace) => pace === 0).length).to.be.within(60, 140);
    for (const pace of wipes) if (pace !== 0) expect(pace).to.be.within(5 * second, 20 * second);
    expect(
      paces.some((pace) => (pace["nemesis.wipe"] === 0) !== (pace["nemesis.clog"] === 0)),
      "each by itself",
    ).to.equal(true);
  });
});

describe("the leader that a nemesis targets", () => {
  const led = (groups: number, seed = 1): Set<NodeId | undefined>[] => {
    const seen: Set<NodeId | undefined>[] = [];
    const nemesis = (world: FaultControls): void =>
      world.repeat("look", { min: second, max: second }, (n) => {
        const leaders = world.groups.map((group) => world.leaderOf(group));
        const drawn = Array.from({ length: 20 }, (_, i) => world.leader({ stream: "look", key: n * 20 + i }));
        expect(world.leader()).to.equal(leaders[0]);
        for (const leader of drawn) expect(leaders).to.include(leader);
        seen.push(new Set(drawn));
      });
    runSeed({ ...calm, duration: 10 * second, groups, nemesis }, seed);
    return seen;
  };

  it("is the leader of a random group when there are two @slow", () => {
    const seen = [1, 2, 3].flatMap((seed) => led(2, seed));
    expect(Math.max(...seen.map(({ size }) => size))).to.equal(2);
    expect(Math.max(...led(1).map(({ size }) => size))).to.equal(1);
  });
});
