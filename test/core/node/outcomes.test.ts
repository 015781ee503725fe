import { expect } from "chai";
import * as fc from "fast-check";
import { groupId, type NodeId } from "#core/base/brand";
import { Client } from "#core/client/client";
import { clientConfig } from "#core/client/client-config";
import type { Application, Command } from "#core/commitlog/application";
import type { Node } from "#core/node/node";
import type { Cluster } from "#sim/models/log/cluster";
import { coreNode } from "#sim/models/log/core-node";
import type { World } from "#sim/world/world";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const second = 1_000_000;
const group = groupId("g0");

/** Returns each command's ordinal number as its outcome. */
class Counter implements Application {
  readonly places = new Map<number, number>();

  apply({ index }: Command): Uint8Array {
    this.places.set(index, this.places.size + 1);
    return new TextEncoder().encode(String(this.places.size));
  }

  snapshot(): Iterator<Uint8Array> {
    return [][Symbol.iterator]();
  }

  restore(): void {}
}

/** Clients append to three nodes whose leader crashes repeatedly. */
class Counting {
  readonly counters = new Map<NodeId, Counter>();
  /** The outcomes that clients received, by index. */
  readonly told = new Map<number, string>();
  retried = 0;
  private readonly nodes = new Map<NodeId, Node>();
  private readonly world: World;
  private readonly cluster: Cluster;

  constructor(seed: number, loss: number) {
    this.world = seededWorld(seed, { "network.loss": [loss, loss] });
    this.cluster = clusterOf(this.world, group, 3, (spec, ports) => {
      const counter = new Counter();
      this.counters.set(spec.node, counter);
      const node = coreNode(spec, ports, () => counter);
      this.nodes.set(spec.node, node);
      return node;
    });
    this.world.trace.add({ kinds: ["duplicate"], onEvent: () => (this.retried += 1) });
    for (const node of this.cluster.nodes) this.cluster.start(node);
  }

  run(micros: number): void {
    this.world.scheduler.run(this.world.scheduler.now + micros);
  }

  begin(clients: number): void {
    for (let n = 0; n < clients; n++) {
      const host = this.cluster.client();
      const config = clientConfig({ group, peers: this.cluster.addresses, name: host.name });
      const client = new Client(config, host);
      const next = (): void => {
        client.append([Uint8Array.of(n)], { timeout: 20 * second }, (error, { indexes, outcomes }) => {
          if (error === undefined)
            this.told.set(indexes[0] as number, new TextDecoder().decode(outcomes?.[0]));
          host.clock.at(host.clock.monotonic() + 40_000, next);
        });
      };
      next();
    }
  }

  crashLeader(): void {
    const leader = this.cluster.nodes.find(
      (node) => this.cluster.isUp(node) && this.nodes.get(node)?.groups.get(group)?.leader === node,
    );
    if (leader === undefined) return;
    this.cluster.crash(leader, "power");
    this.run(second / 2);
    this.cluster.start(leader);
  }
}

describe("the outcome of a command", () => {
  it("is that of its first attempt, whichever leader answers its retry @slow", async () => {
    let retried = 0;
    await fc.assert(
      fc.property(
        fc.nat(1_000),
        fc.array(fc.integer({ min: 50_000, max: 900_000 }), { minLength: 2, maxLength: 4 }),
        (seed, pauses) => {
          const counting = new Counting(seed, 0.02);
          counting.run(2 * second);
          counting.begin(4);
          for (const pause of pauses) {
            counting.run(pause);
            counting.crashLeader();
          }
          counting.run(3 * second);
          retried += counting.retried;
          const places = [...counting.counters.values()].reduce((a, b) =>
            a.places.size > b.places.size ? a : b,
          ).places;
          expect(counting.told.size).to.be.greaterThan(20);
          for (const [index, outcome] of counting.told) expect(outcome).to.equal(String(places.get(index)));
        },
      ),
      { numRuns: 4 },
    );
    expect(retried, "no append was sent again").to.be.greaterThan(0);
  }).timeout(60_000);
});
