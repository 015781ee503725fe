import { expect } from "chai";
import { type NodeId, nodeId } from "#core/base/brand";
import { FaultBudget } from "#sim/engine/fault-budget";
import type { RunResult } from "#sim/engine/scenario";
import type { FaultControls } from "#sim/faults/fault-controls";
import { clockJump } from "#sim/faults/machine/clock-jump";
import { clog } from "#sim/faults/machine/clog";
import { crashNode } from "#sim/faults/machine/crash-node";
import { laneLag } from "#sim/faults/machine/lane-lag";
import { type PartitionKind, partition } from "#sim/faults/machine/partition";
import { pause } from "#sim/faults/machine/pause";
import { powerLoss } from "#sim/faults/machine/power-loss";
import { slowDisk } from "#sim/faults/machine/slow-disk";
import { runSeed } from "#sim/run-seed";
import type { TimedTraceEvent } from "#sim/world/trace-sink";
import { noLoad, toyNodes, toyScenario } from "../support/toy.ts";

interface Simulated {
  readonly result: RunResult;
  readonly events: readonly TimedTraceEvent[];
}

function simulate(nemesis: (world: FaultControls) => void, nodes = 5, seed = 1): Simulated {
  const events: TimedTraceEvent[] = [];
  const scenario = { ...toyScenario, duration: 20_000_000, faults: {}, nemesis };
  const result = runSeed(scenario, seed, {
    createNode: toyNodes(),
    createWorkload: noLoad,
    nodes,
    decisions: "record",
    listener: (event) => events.push(event),
  });
  return { result, events };
}

const second = 1_000_000;
const every = { min: second, max: 2 * second };
const faultsOf = ({ events }: Simulated, fault: string) =>
  events.flatMap(({ at, event }) =>
    event.kind === "fault" && event.fault === fault ? [{ at, ...event }] : [],
  );

describe("nemesis", () => {
  it("restarts every crashed node exactly once, however many turns precede the crash", () => {
    const simulated = simulate((world) => {
      crashNode(world, { min: 100_000, max: 500_000 });
      powerLoss(world, every);
    });
    const down = new Set<string>();
    let crashes = 0;
    for (const { event } of simulated.events) {
      if (event.kind !== "fault") continue;
      if (event.fault === "crash") {
        expect(down.has(event.node)).to.equal(false);
        down.add(event.node);
        crashes += 1;
      } else if (event.fault === "restart") expect(down.delete(event.node)).to.equal(true);
    }
    expect(crashes).to.be.greaterThan(20);
    expect(down.size).to.equal(0);
  });

  for (const kind of ["halves", "one-way", "deaf", "ring"] as const satisfies PartitionKind[]) {
    it(`partitions and heals: ${kind}`, () => {
      const last = { min: 200_000, max: 800_000 };
      const simulated = simulate((world) => partition(world, every, { last, kinds: [kind] }));
      const cuts = faultsOf(simulated, "cut");
      expect(cuts.length).to.be.greaterThan(5);
      expect(faultsOf(simulated, "heal").length).to.equal(cuts.length);
      for (const { kind: decided, value } of simulated.result.decisions ?? []) {
        expect(decided).to.equal("partition");
        const [what, sides = ""] = String(value).split(" ");
        expect(what).to.equal(kind);
        expect([...new Set(sides.split(/[|,]/))].sort()).to.deep.equal(["n0", "n1", "n2", "n3", "n4"]);
        if (kind === "halves") expect((sides.split("|")[0] as string).split(",").length).to.be.within(1, 2);
      }
    });
  }

  it("partitions a two-node group", () => {
    const last = { min: 200_000, max: 800_000 };
    const act = (world: FaultControls): void => partition(world, every, { last, kinds: ["halves"] });
    expect(simulate(act, 2).result.faults["cut"]).to.be.greaterThan(5);
  });

  it("pauses, slows and clogs temporarily, and never beyond the fault phase", () => {
    const simulated = simulate((world) => {
      pause(world, every);
      slowDisk(world, every);
      clog(world, every, { last: { min: 100_000, max: 300_000 } });
    });
    const { faults } = simulated.result;
    for (const fault of ["pause", "slow-disk", "clog"]) expect(faults[fault], fault).to.be.greaterThan(4);
    expect(faultsOf(simulated, "resume").length).to.equal(faults["pause"]);
    const slow = faultsOf(simulated, "slow-disk").at(-1);
    expect(slow?.detail, "the last word on a disk is that it is itself again").to.equal("1");
    for (const fault of ["pause", "clog", "cut"]) {
      for (const { at } of faultsOf(simulated, fault)) expect(at).to.be.lessThan(20 * second);
    }
  });

  it("delays entries while votes and heartbeats pass, and occasionally the reverse", () => {
    const simulated = simulate((world) => laneLag(world, every));
    const { faults } = simulated.result;
    for (const fault of ["clog-bulk", "clog-control"]) expect(faults[fault], fault).to.be.greaterThan(0);
    expect(faults["clog-bulk"]).to.be.greaterThan(faults["clog-control"] as number);
    expect(simulate((world) => laneLag(world, every), 1).result.faults).to.deep.equal({});
  });

  it("wipes only the disks of nodes that are down, and makes wall clocks jump", () => {
    const wiped: boolean[] = [];
    const simulated = simulate((world) => {
      const [node] = world.nodes as [NodeId];
      world.after(second, () => world.jumpClock(node, -3_600 * second));
      world.after(2 * second, () => wiped.push(world.wipe(node)));
      world.after(3 * second, () => world.crash(node, { how: "kill" }));
      world.after(4 * second, () => wiped.push(world.wipe(node)));
    });
    expect(wiped).to.deep.equal([false, true]);
    expect(simulated.result.faults).to.deep.equal({ "clock-jump": 1, crash: 1, wipe: 1 });
  });

  it("lets wall clocks jump both ways, by no more than the knob", () => {
    const events: number[] = [];
    const scenario = {
      ...toyScenario,
      duration: 20 * second,
      faults: { "clock.jumpMax": 5 * second },
      nemesis: (world: FaultControls) => clockJump(world, { min: 100_000, max: 300_000 }),
    };
    runSeed(scenario, 1, {
      createNode: toyNodes(),
      createWorkload: noLoad,
      listener: ({ event }) => {
        if (event.kind === "fault" && event.fault === "clock-jump") events.push(Number(event.detail));
      },
    });
    expect(events.length).to.be.greaterThan(50);
    expect(Math.max(...events)).to.be.within(3 * second, 5 * second);
    expect(Math.min(...events)).to.be.within(-5 * second, -3 * second);
  });

  it("corrupts at most a minority of voters at a time in a recoverable run, and any in an unrestricted one", () => {
    const names: NodeId[] = ["n0", "n1", "n2", "n3", "n4"].map(nodeId);
    const allowed = (kind: "recoverable" | "unrestricted"): number => {
      const budget = new FaultBudget(kind, names.length);
      return names.filter((name) => budget.mayCorrupt(name)).length;
    };
    expect(allowed("recoverable")).to.equal(2);
    expect(allowed("unrestricted")).to.equal(5);
    const [n1, n2] = [nodeId("n1"), nodeId("n2")];
    const again = new FaultBudget("recoverable", 3);
    expect([n1, n2, n1].map((name) => again.mayCorrupt(name))).to.deep.equal([true, false, true]);
  });

  it("releases the budget of a repaired voter, but never that of one that lost its disk", () => {
    const whole = new Set<NodeId>();
    const [n0, n1, n2] = ["n0", "n1", "n2"].map(nodeId) as [NodeId, NodeId, NodeId];
    const budget = new FaultBudget("recoverable", 3, (node) => whole.has(node));
    expect(budget.mayCorrupt(n0)).to.equal(true);
    expect(budget.allows(n1)).to.equal(false);
    whole.add(n0);
    expect(budget.mayLose(n1)).to.equal(true);
    whole.add(n1);
    expect([n0, n2].map((node) => budget.mayCorrupt(node) || budget.mayLose(node))).to.deep.equal([
      false,
      false,
    ]);
    expect(budget.mayCorrupt(n1), "what is lost may be harmed").to.equal(true);
    expect(budget.allows(n2)).to.equal(false);
  });
});
