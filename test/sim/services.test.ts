import { expect } from "chai";
import { killLeader } from "#scenarios/kill-leader";
import { swarm } from "#scenarios/swarm";
import { scenarioOf } from "#sim/engine/effective";
import type { CreateNode, Scenario } from "#sim/engine/scenario";
import { SimRun } from "#sim/run";
import { runSeed } from "#sim/run-seed";

describe("a scenario with services", () => {
  const drawn = (seed: number) => scenarioOf(swarm, seed);

  it("runs one of them with every fourth seed, under its own name, and each of them in turn", () => {
    const kinds = new Set<unknown>();
    for (let seed = 1; seed <= 64; seed++) {
      expect(drawn(seed).name).to.equal("swarm");
      if (seed % 4 === 0) kinds.add(drawn(seed).summary);
      else expect(drawn(seed)).to.equal(swarm);
    }
    expect(kinds).to.have.members((swarm.services ?? []).map(({ summary }) => summary));
  });

  it("simulates the log whenever a node count is given", () => {
    expect(scenarioOf(swarm, 4, 3)).to.equal(swarm);
    expect(new SimRun(swarm, 4, { nodes: 3 }).result().nodes).to.equal(3);
  });

  it("enables a fault in only some runs", () => {
    const [service] = swarm.services ?? [];
    const crashes = [...Array(64).keys()].map(
      (i) => new SimRun(swarm, 4 * (swarm.services?.length ?? 1) * i),
    );
    const taking = crashes.filter(({ settings }) => settings["nemesis.crashNode"] > 0).length;
    expect(service?.disturbances?.crashNode).to.not.equal(undefined);
    expect(taking).to.be.within(10, 54);
  });
});

describe("runSeed", () => {
  it("refuses a service that uses promises, and names the API that can run it", () => {
    const scenario: Scenario = { ...killLeader, budget: "unrestricted", duration: 1_000_000 };
    const createNode: CreateNode = (_spec, { clock }) => ({
      async start(done) {
        await Promise.resolve(clock.monotonic());
        done();
      },
      stop: (done) => done(),
    });
    expect(() => runSeed(scenario, 1, { createNode })).to.throw(TypeError, "SimRun");
    expect(runSeed(scenario, 1).verdict, "one without").to.equal("pass");
  });
});
