import { expect } from "chai";
import { groupId, type NodeId } from "#core/base/brand";
import { type Application, type Command, noOutcome } from "#core/commitlog/application";
import { Node } from "#core/node/node";
import { simulatedLimits } from "#sim/models/log/core-node";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const second = 1_000_000;
const group = groupId("g0");

/** Records the commands that it applied, as text. */
class Memory implements Application {
  readonly heard: string[] = [];

  apply({ index, body }: Command): Uint8Array {
    this.heard.push(`${index}:${String.fromCharCode(...body)}`);
    return noOutcome;
  }

  snapshot(): Iterator<Uint8Array> {
    return [][Symbol.iterator]();
  }

  restore(): void {}
}

describe("a program on a group", () => {
  it("receives the same commands in the same order on every node, and again after a restart", () => {
    const world = seededWorld(3);
    const nodes = new Map<NodeId, { node: Node; memory: Memory }>();
    const cluster = clusterOf(world, group, 3, (spec, ports) => {
      const memory = new Memory();
      const node = new Node(
        {
          self: spec.node,
          processId: 0,
          listen: spec.address,
          groups: [
            { group, peers: spec.peers, directory: group, forceBootstrap: false, application: memory },
          ],
          readOnly: false,
          limits: simulatedLimits,
        },
        ports,
      );
      nodes.set(spec.node, { node, memory });
      return node;
    });
    for (const node of cluster.nodes) cluster.start(node);
    const run = (seconds: number): void => world.scheduler.run(world.scheduler.now + seconds * second);
    run(5);
    const appended: string[] = [];
    for (const text of ["a", "b", "c"]) {
      const leader = [...nodes.values()].find(
        ({ node }) => node.groups.get(group)?.leader === node.config.self,
      );
      const body = Uint8Array.of(text.charCodeAt(0));
      leader?.node.groups
        .get(group)
        ?.append({ session: 0, firstSequence: 0, bodies: [body] }, (error, { indexes }) => {
          if (error === undefined) appended.push(`${indexes[0]}:${text}`);
        });
      run(1);
    }
    expect(appended).to.have.length(3);
    const everyone = (): string[][] => [...nodes.values()].map(({ memory }) => memory.heard);
    for (const heard of everyone()) expect(heard).to.deep.equal(appended);
    for (const node of cluster.nodes) cluster.crash(node, "power");
    for (const node of cluster.nodes) cluster.start(node);
    run(5);
    for (const heard of everyone()) expect(heard).to.deep.equal(appended);
  });
});
