import { expect } from "chai";
import * as fc from "fast-check";
import type { MetadataFault, SessionState } from "#core/io/metadata";
import { openAcl } from "#core/metadata/acl";
import { faultFreeEnsemble, SimEnsemble } from "#sim/models/metadata/ensemble";
import { SimMetadata } from "#sim/models/metadata/sim-metadata";
import type { World } from "#sim/world/world";
import { seededWorld } from "../../support/unrestricted-cluster.ts";

const second = 1_000_000;
const nothing = new Uint8Array(0);

function worldOf(seed: number, breakEvery: number): { world: World; ensemble: SimEnsemble } {
  const world = seededWorld(seed);
  return { world, ensemble: new SimEnsemble(world, { ...faultFreeEnsemble, breakEvery }) };
}

describe("the simulated ensemble", () => {
  it("shows a lagging client an ACL exactly from the transaction that has set it", () => {
    const { ensemble } = worldOf(1, 0);
    ensemble.lagBy(second);
    const acl = [...openAcl, { perms: 1, id: { scheme: "ip", id: "10.1.1.1" } }];
    ensemble.write(0n, { op: "create", path: "/n", data: nothing, acl: openAcl, flags: 0 });
    ensemble.write(0n, { op: "setACL", path: "/n", acl, version: 0 });
    const zxid = ensemble.lastZxid;
    ensemble.write(0n, { op: "setData", path: "/n", data: nothing, version: 0 });
    const seen = [zxid - 1, zxid].map((seenZxid) => ensemble.viewAfter(seenZxid).view("/n").znode.acl);
    expect(seen).to.deep.equal([openAcl, acl]);
  });

  it("loses responses to writes that did and did not take effect, and nothing else", async () => {
    const seen = { applied: 0, dropped: 0 };
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 1_000 }), (seed) => {
        const { world, ensemble } = worldOf(seed, 5);
        const process = world.process("c0");
        world.begin(process);
        const client = new SimMetadata(ensemble, process, world.clock(process));
        const reported: string[] = [];
        client.create("/n", nothing, "persistent", () => undefined);
        for (let n = 0; n < 20; n++)
          client.create("/n/s-", nothing, "persistent-sequential", (error, path) =>
            reported.push(error === undefined ? path : (error as MetadataFault).code),
          );
        world.scheduler.run(20 * second);
        expect(reported).to.have.length(20);
        const made = reported.filter((one) => one.startsWith("/"));
        const there = [...ensemble.tree.childrenOf("/n")].map((name) => `/n/${name}`);
        expect(there).to.include.members(made);
        expect(there.length).to.be.at.most(20);
        seen.applied += there.length - made.length;
        seen.dropped += 20 - there.length;
      }),
      { numRuns: 50 },
    );
    expect(seen.applied, "written, and the answer lost").to.be.above(10);
    expect(seen.dropped, "lost on the way").to.be.above(10);
  });

  it("gives a connected client one new session after its own has ended, even if it calls at once", () => {
    const { world, ensemble } = worldOf(1, 0);
    const process = world.process("c0");
    world.begin(process);
    const client = new SimMetadata(ensemble, process, world.clock(process));
    const states: SessionState[] = [];
    client.onSession((state) => {
      states.push(state);
      if (state === "expired") client.sync("/", () => undefined);
    });
    client.create("/e", nothing, "ephemeral", () => undefined);
    world.scheduler.run(second / 2);
    ensemble.end(ensemble.tree.get("/e").owner);
    world.scheduler.run(3 * second);
    expect(states).to.deep.equal(["connected", "expired", "connected"]);
  });

  it("expires a partitioned client's session only after its lease, and the client finds out later", () => {
    const { world, ensemble } = worldOf(1, 0);
    const process = world.process("c0");
    world.begin(process);
    const clock = world.clock(process);
    const client = new SimMetadata(ensemble, process, clock);
    const states: SessionState[] = [];
    client.onSession((state) => states.push(state));
    client.create("/e", nothing, "ephemeral", () => undefined);
    world.scheduler.run(5 * second);
    expect(ensemble.tree.get("/e")?.owner).to.not.equal(undefined);
    client.partitioned = true;
    let endedAt = 0;
    ensemble.watch("data", "/e", () => {
      endedAt = clock.monotonic();
    });
    world.scheduler.run(30 * second);
    expect(endedAt).to.be.above(0);
    expect(client.leaseUntil()).to.be.at.most(endedAt);
    client.partitioned = false;
    world.scheduler.run(60 * second);
    expect(states.filter((state) => state !== "suspended")).to.deep.equal([
      "connected",
      "expired",
      "connected",
    ]);
    expect(states).to.include("suspended");
  });
});
