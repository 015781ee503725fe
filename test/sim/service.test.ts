import { expect } from "chai";
import { groupId } from "#core/base/brand";
import { failover } from "#scenarios/failover";
import type { RunResult, Scenario } from "#sim/engine/scenario";
import type { CreateService } from "#sim/engine/service";
import { coreNode } from "#sim/models/log/core-node";
import { runSeed } from "#sim/run-seed";
import type { TimedTraceEvent } from "#sim/world/trace-sink";
import { keepers } from "./support/keepers.ts";
import { registry } from "./support/registry.ts";

const second = 1_000_000;

const beside = (createService: CreateService): Scenario => ({
  ...failover,
  nodes: [3],
  roles: { keeper: 4 },
  createService,
  duration: 12 * second,
  disturbances: {
    ...failover.disturbances,
    crashNode: { min: 1 * second, max: 3 * second },
    powerLoss: { min: 4 * second, max: 8 * second },
    partition: { min: 2 * second, max: 6 * second },
    corruptLog: { min: 1 * second, max: 4 * second },
    wipe: { min: 2 * second, max: 5 * second },
  },
});

/** @returns the result, the machines that each kind of fault hit, and each set of machines that lacked data at one time. */
function simulate(
  scenario: Scenario,
  seed: number,
): { result: RunResult; struck: (fault: string) => string[]; harmed: string[][] } {
  const faults: { fault: string; node: string }[] = [];
  const lacking = new Set<string>();
  const harmed: string[][] = [];
  const listener = ({ event }: TimedTraceEvent): void => {
    // A log node that is a voter again has all data, so another may lose its own.
    if (event.kind === "standing" && event.standing === "member") lacking.delete(event.node);
    if (event.kind !== "fault") return;
    faults.push(event);
    if (["wipe", "flipped-bit"].includes(event.fault)) harmed.push([...lacking.add(event.node)]);
  };
  const result = runSeed(scenario, seed, { listener });
  const struck = (fault: string): string[] =>
    [...new Set(faults.filter((one) => one.fault === fault).map(({ node }) => node))].sort();
  return { result, struck, harmed };
}

const ofKind = (kind: string, nodes: readonly string[]): number =>
  nodes.filter((node) => node.replace(/\d+$/, "") === kind).length;

/** A group on a service's own machines has no log clients: its entries come only from their programs. */
const alone: Scenario = {
  ...beside(() => {
    throw new Error("each test brings its own");
  }),
  nodes: [],
  duration: 8 * second,
  roles: { keeper: 4, metadata: [3, 5] },
};

describe("a service alongside the log", () => {
  it("gets faults like the log, each within its own budget, and both keep what they acknowledged @slow", () => {
    const wiped = { n: 0, keeper: 0 };
    for (let seed = 1; seed <= 5; seed++) {
      const { result, struck, harmed } = simulate(beside(keepers()), seed);
      expect(result.violation, `seed ${seed}: ${result.violation?.message}`).to.equal(undefined);
      expect(result.verdict).to.equal("pass");
      expect(result.elections).to.be.greaterThan(0);
      for (const kind of ["n", "keeper"] as const) {
        expect(ofKind(kind, struck("crash")), `crashes of ${kind}, seed ${seed}`).to.be.greaterThan(0);
        for (const nodes of harmed)
          expect(ofKind(kind, nodes), `harmed disks of ${kind}, seed ${seed}`).to.be.at.most(1);
        wiped[kind] += ofKind(kind, struck("wipe"));
      }
    }
    expect(wiped.n, "emptied disks of the log").to.be.greaterThan(0);
    expect(wiped.keeper, "emptied disks of keepers").to.be.greaterThan(0);
  }).timeout(60_000);

  it("is caught when it acknowledges data that is not yet on disk @slow", () => {
    const found = [1, 2, 3, 4, 5, 6].some(
      (seed) => simulate(beside(keepers({ hasty: true })), seed).result.violation?.checker === "kept",
    );
    expect(found).to.equal(true);
  }).timeout(60_000);
});

describe("a service without the log", () => {
  it("may run Raft groups on its own machines, monitored by all the log's checkers @slow", () => {
    const group = groupId("tree");
    const createService: CreateService = (world) => {
      const service = keepers()(world);
      const metadata = { createNode: coreNode, groups: [group] };
      return Object.assign(service, { roles: { ...service.roles, metadata } });
    };
    const sizes = new Set<number>();
    const harmed = new Set<string>();
    for (let seed = 1; seed <= 5; seed++) {
      const { result, struck } = simulate({ ...alone, createService }, seed);
      expect(result.violation, `seed ${seed}: ${result.violation?.message}`).to.equal(undefined);
      expect(result.elections).to.be.greaterThan(0);
      expect(ofKind("metadata", struck("crash"))).to.be.greaterThan(0);
      for (const fault of ["damage", "wipe"]) if (ofKind("metadata", struck(fault)) > 0) harmed.add(fault);
      expect(struck("crash").filter((node) => /^n\d/.test(node))).to.deep.equal([]);
      const voters = result.atEnd.filter((member) => member.group === group);
      expect(new Set(voters.map(({ commitIndex }) => commitIndex)).size, "all came to the same end").to.equal(
        1,
      );
      sizes.add(voters.length);
    }
    expect([...sizes].sort()).to.deep.equal([3, 5]);
    expect([...harmed].sort(), "their logs rot, and are lost").to.deep.equal(["damage", "wipe"]);
  }).timeout(60_000);

  it("may share metadata that is simulated without machines", () => {
    const scenario = { ...alone, roles: { worker: 3 }, createService: registry };
    for (let seed = 1; seed <= 3; seed++) {
      const { result, struck } = simulate(scenario, seed);
      expect(result.violation, `seed ${seed}: ${result.violation?.explanation}`).to.equal(undefined);
      expect(struck("crash")).to.include("worker0");
    }
  });

  it("is refused when the scenario asks for machines that it does not have", () => {
    const strangers = { ...alone, roles: { broker: 2 }, createService: keepers() };
    expect(() => runSeed(strangers, 1)).to.throw(RangeError, "no machines called broker");
  });
});
