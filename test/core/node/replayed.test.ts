import { expect } from "chai";
import { groupId, type NodeId } from "#core/base/brand";
import type { Trace } from "#core/io/trace";
import type { Node } from "#core/node/node";
import type { Cluster } from "#sim/models/log/cluster";
import { coreNode } from "#sim/models/log/core-node";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const second = 1_000_000;
const group = groupId("g0");

/** Three nodes whose trace has gaps, as in production. */
function trio(): { cluster: Cluster; nodes: Map<NodeId, Node>; run(seconds: number): void } {
  const world = seededWorld(3);
  const nodes = new Map<NodeId, Node>();
  const cluster = clusterOf(world, group, 3, (spec, ports) => {
    const trace: Trace = { detailed: true, emit: (event) => ports.trace.emit(event) };
    const node = coreNode(spec, { ...ports, trace }) as Node;
    nodes.set(spec.node, node);
    return node;
  });
  for (const node of cluster.nodes) cluster.start(node);
  return { cluster, nodes, run: (seconds) => world.scheduler.run(world.scheduler.now + seconds * second) };
}

describe("a node that restarts", () => {
  it("applies what its directory records as committed before it hears from any peer", () => {
    const { cluster, nodes, run } = trio();
    run(5);
    // Each full restart elects a new leader, which appends its no-op.
    for (let n = 0; n < 4; n++) {
      for (const node of cluster.nodes) cluster.crash(node, "kill");
      for (const node of cluster.nodes) cluster.start(node);
      run(5);
    }
    const [alone] = cluster.nodes;
    if (alone === undefined) throw new Error("there are three");
    const applied = (): number | undefined => nodes.get(alone)?.groups.get(group)?.status().appliedIndex;
    const before = applied();
    expect(before).to.be.at.least(4);
    for (const node of cluster.nodes) cluster.crash(node, "power");
    cluster.start(alone);
    run(1);
    expect(applied()).to.equal(before);
    expect(nodes.get(alone)?.groups.get(group)?.status()).to.include({ leader: "", lag: 0 });
  });
});
