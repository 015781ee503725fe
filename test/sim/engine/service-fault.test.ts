import { expect } from "chai";
import { second } from "#core/base/units";
import { noWorkload, type RunOptions, type Scenario } from "#sim/engine/scenario";
import { ServiceFault } from "#sim/engine/service-fault";
import { runSeed } from "#sim/run-seed";
import { isNemesisFault } from "#sim/shrink/shrink";

/** One fault has an interval, and the other 400 opportunities. */
const scenario: Scenario = {
  name: "service-faults",
  summary: "",
  nodes: [],
  roles: {},
  duration: 20 * second,
  budget: "unrestricted",
  workload: noWorkload,
  faults: {},
  disturbances: { salvage: { every: second }, lostLock: { oneIn: 4 } },
  createService: (world) => ({
    roles: {},
    acked: 0,
    start: () => {
      const periodic = new ServiceFault(world, "salvage", () => world.now() >= 20 * second);
      periodic.repeat(({ choose }) => choose(["a", "b"]) && periodic.struck());
      const occasional = new ServiceFault(world, "lostLock");
      for (let n = 0; n < 400; n++) occasional.strikes();
    },
    finish: () => undefined,
  }),
};
const injected = (options: RunOptions) => runSeed(scenario, 1, options).disturbances;

describe("a fault that a service injects", () => {
  it("occurs at the scenario's rate, unless it is overridden", () => {
    expect(injected({}).salvage).to.be.within(14, 26);
    expect(injected({}).lostLock).to.be.within(70, 130);
    const overrides = { "nemesis.salvage": "0", "nemesis.lostLock": "1" };
    expect(injected({ overrides })).to.deep.equal({ lostLock: 400 });
  });

  it("can be removed from a replay like any fault of the nemesis", () => {
    const all = runSeed(scenario, 1, { decisions: "record" }).decisions.filter(isNemesisFault);
    const decisions = [all[0], all.at(-1)];
    expect(injected({ decisions })).to.deep.equal({ lostLock: 1, salvage: 1 });
  });
});
