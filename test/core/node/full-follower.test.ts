import { expect } from "chai";
import type { GroupId, NodeId } from "#core/base/brand";
import { LogError } from "#core/base/errors";
import type { Node } from "#core/node/node";
import { coreNode } from "#sim/models/log/core-node";
import { SimRun } from "#sim/run";
import { calm, second } from "../../sim/support/calm.ts";

describe("a follower whose full disk accepts no new entries", () => {
  it("sends waiting readers elsewhere until it has disk space again @slow", () => {
    const nodes = new Map<NodeId, Node>();
    let leader: NodeId | "" = "";
    const run = new SimRun(calm, 3, {
      createNode: (spec, ports) => {
        const node = coreNode(spec, ports) as Node;
        nodes.set(spec.node, node);
        return node;
      },
      listener: ({ event }) => {
        if (event.kind === "role" && event.role === "leader") leader = event.node;
      },
    });
    while (run.now < 4 * second) run.advance(200);
    const follower = [...nodes.keys()].find((node) => node !== leader) as NodeId;
    const group = nodes.get(follower)?.groups.get("g0" as GroupId);
    if (group === undefined) throw new Error("a follower has the group");
    const tail = (): string => {
      const heard: string[] = [];
      const from = group.status().commitIndex + 1_000;
      run.world.scheduler.call(run.now + 1, () =>
        group.tail({ from, entriesMax: 1, bytesMax: 1, wait: 100_000, linearizable: false }, (error) => {
          heard.push(error instanceof LogError ? error.code : "nothing yet");
        }),
      );
      const { now } = run;
      while (run.now < now + second) run.advance(50);
      return heard.join();
    };
    expect(tail()).to.equal("nothing yet");
    run.cluster.fillDisk(follower, 0);
    // The preallocated space is used up first.
    while (run.now < 30 * second) run.advance(200);
    expect(tail()).to.equal("unavailable");
    run.cluster.fillDisk(follower, Number.POSITIVE_INFINITY);
    while (run.now < 35 * second) run.advance(200);
    expect(tail()).to.equal("nothing yet");
  });
});
