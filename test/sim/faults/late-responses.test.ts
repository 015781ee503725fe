import { expect } from "chai";
import { second } from "#core/base/units";
import type { NodeCount, RunResult, Scenario } from "#sim/engine/scenario";
import type { NemesisPlan } from "#sim/faults/plan";
import { runSeed } from "#sim/run-seed";
import { calm } from "../support/calm.ts";

/** Runs a healthy cluster with a single kind of fault. */
function simulate(disturbances: NemesisPlan, nodes: NodeCount): RunResult {
  const scenario: Scenario = {
    ...calm,
    name: "late",
    summary: "one fault alone",
    nodes: [nodes],
    duration: 20 * second,
    disturbances,
  };
  return runSeed(scenario, 1);
}

describe("late responses and session storms", () => {
  it("pauses leaders while their heartbeat responses are in flight", () => {
    const { verdict, violation, faults, elections } = simulate(
      { delayHeartbeatResponses: { min: 2 * second, max: 4 * second } },
      3,
    );
    expect(verdict, violation?.message).to.equal("pass");
    expect(faults["pause"]).to.be.greaterThan(3);
    expect(faults["clog"]).to.be.greaterThan(6);
    expect(elections).to.be.greaterThan(3);
  });

  it("re-elects an old leader before the responses from its former term arrive @slow", () => {
    const { verdict, violation, faults } = simulate(
      { staleTermResponses: { min: 2 * second, max: 4 * second } },
      5,
    );
    expect(verdict, violation?.message).to.equal("pass");
    // The last step of the sequence: its entries are delayed on their way to too many followers.
    expect(faults["clog-bulk"]).to.be.greaterThan(0);
  });

  it("skips groups in which two nodes are not a minority", () => {
    const { faults } = simulate({ staleTermResponses: { min: 2 * second, max: 4 * second } }, 3);
    expect(faults).not.to.have.any.keys("cut", "clog-control", "crash");
  });

  it("sends a new leader more new clients than its session limit @slow", () => {
    const { verdict, violation, faults, situations } = simulate(
      { sessionStorm: { min: 3 * second, max: 6 * second } },
      3,
    );
    expect(verdict, violation?.message).to.equal("pass");
    expect(faults["crowd"]).to.be.greaterThan(2);
    expect(situations["session-evicted"]).to.be.greaterThan(20);
  });
});
