import { expect } from "chai";
import { type NodeId, nodeId } from "#core/base/brand";
import { LogError } from "#core/base/errors";
import type { SimNode } from "#sim/engine/scenario";
import { coreNode } from "#sim/models/log/core-node";
import { SimRun } from "#sim/run";
import { calm, second } from "../../sim/support/calm.ts";

describe("a node that is asked to stop again during its leadership transfer", () => {
  it("notifies both callers when it has stopped, and neither earlier", () => {
    const nodes = new Map<NodeId, SimNode>();
    let leader: NodeId | undefined;
    const run = new SimRun(calm, 3, {
      createNode: (spec, ports) => {
        const node = coreNode(spec, ports);
        nodes.set(spec.node, node);
        return node;
      },
      listener: ({ event }) => {
        if (event.kind === "role" && event.role === "leader") leader = event.node;
      },
    });
    while (run.now < 4 * second) run.advance(200);
    const node = nodes.get(leader as NodeId);
    if (node === undefined) throw new Error("somebody leads");
    const ended: number[] = [];
    const asked = run.now;
    const { scheduler } = run.world;
    for (const n of [1, 2, 3]) {
      const wait = n === 3 ? 3 * second : n;
      scheduler.call(asked + wait, () => node.stop(() => ended.push(n)));
    }
    while (run.now < asked + second) run.advance(50);
    expect(ended).to.deep.equal([1, 2]);
    while (run.now < asked + 4 * second) run.advance(200);
    expect(ended).to.deep.equal([1, 2, 3]);
  });
});

describe("a node that is asked to stop while it starts", () => {
  for (const after of [0, 20, 200, 1_000]) {
    it(`fails its start, and only then reports that it has stopped: after ${after} us`, () => {
      const heard: string[] = [];
      let lives = 0;
      const run = new SimRun(calm, 3, {
        createNode: (spec, ports) => {
          const node = coreNode(spec, ports);
          if (spec.node !== "n0" || ++lives !== 2) return node;
          const start = (): void => {
            node.start((error) => heard.push(error instanceof LogError ? error.code : "started"));
            ports.clock.at(ports.clock.monotonic() + after, () => node.stop(() => heard.push("stopped")));
          };
          return { start, stop: (done) => node.stop(done) };
        },
        listener: ({ event }) => {
          if (event.kind === "recovered" && event.node === "n0") heard.push("recovered");
        },
      });
      while (run.now < 4 * second) run.advance(200);
      run.cluster.crash(nodeId("n0"), "kill");
      run.cluster.start(nodeId("n0"));
      while (run.now < 6 * second) run.advance(200);
      expect(heard).to.deep.equal(["recovered", "stopping", "stopped"]);
    });
  }

  it("cannot be started once it was stopped", () => {
    const heard: string[] = [];
    const run = new SimRun(calm, 3, {
      createNode: (spec, ports) => {
        const node = coreNode(spec, ports);
        const start = (): void =>
          node.stop(() => {
            node.start((error) => heard.push(error instanceof LogError ? error.code : "started"));
          });
        return spec.node === "n0" ? { start, stop: (done) => node.stop(done) } : node;
      },
    });
    while (run.now < second) run.advance(200);
    expect(heard).to.deep.equal(["stopping"]);
  });
});
