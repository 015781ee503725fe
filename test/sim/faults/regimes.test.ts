import { expect } from "chai";
import { millisecond, second } from "#core/base/units";
import { streamFailover } from "#scenarios/stream-failover";
import { limitsVariation } from "#sim/engine/unequal-limits";
import { drawRegimes, regimeNames } from "#sim/faults/regimes";
import { calmSettings } from "#sim/faults/settings";
import { standardLoad } from "#sim/models/log/workload/loads";
import { runSeed } from "#sim/run-seed";
import { SeededRandom } from "#sim/world/random";
import { World } from "#sim/world/world";

function traceOf(scenario, options) {
  const trace = [];
  const { violation } = runSeed(scenario, 1, {
    ...options,
    listener: ({ at, event }) => trace.push({ at, ...event }),
  });
  expect(violation).to.equal(undefined);
  return trace;
}

describe("regimes", function () {
  this.timeout(120_000);

  it("are each picked by about one seed in ten, and only if the scenario allows them", () => {
    const seeds = Array.from({ length: 500 }, (_, seed) => new SeededRandom(seed));
    const picking = (regimes) =>
      seeds.filter(
        (random) => Object.keys(drawRegimes({ name: "a", duration: second, regimes }, random)).length > 0,
      );
    for (const name of regimeNames) expect(picking([name]), name).to.have.length.within(25, 80);
    expect(picking(undefined)).to.have.length(0);
  });

  it("give servers different values of the named limits only", () => {
    const world = new World({ seed: 1, settings: { ...calmSettings(), "process.limitsSpread": 2 } });
    const limits = Array.from({ length: 40 }, (_, n) =>
      limitsVariation(world, { id: `n${n}`, life: 1 })({ local: 8, shared: 8 }, ["local"]),
    );
    expect([...new Set(limits.map(({ local, shared }) => `${local} ${shared}`))]).to.have.members([
      "2 8",
      "4 8",
      "8 8",
    ]);
  });

  it("repeat an I/O error for the length of a burst @slow", () => {
    const repeats = (burst) => {
      const faults = { "disk.readError": 0.1, "disk.errorBurst": burst };
      const log = {
        name: "a",
        nodes: [3],
        duration: 8 * second,
        budget: "recoverable",
        workload: standardLoad,
        faults,
      };
      const trace = traceOf(log, {});
      const count = (name) => trace.filter(({ fault }) => fault === name).length;
      return count("io-failed") - count("read-error");
    };
    expect(repeats(0)).to.be.at.most(0);
    expect(repeats(200 * millisecond)).to.be.above(0);
  });

  it("keep the clients of a service idle @slow", () => {
    const disturbances = { idleClients: { min: 2 * second, max: 2 * second } };
    const decisions = [{ kind: "lull", key: "lull#0", value: "all" }];
    const trace = traceOf(
      { ...streamFailover, regimes: [], disturbances },
      { decisions, duration: 4 * second },
    );
    const { at: idleAt } = trace.find(({ fault }) => fault === "lull");
    const writesBefore = (end) =>
      trace.filter(({ at, action }) => action === "writes" && at > end - second / 2 && at < end);
    expect(writesBefore(idleAt)).to.have.length.above(0);
    expect(writesBefore(idleAt + second)).to.have.length(0);
  });
});
