import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import { second } from "#core/base/units";
import { Ensemble } from "./support/simulated-ensemble.ts";

describe("three metadata servers in the simulator", () => {
  for (let seed = 1; seed <= 4; seed++)
    it(`a leader crash loses no session, no ephemeral and no acknowledged write: seed ${seed}`, () => {
      const ensemble = new Ensemble(seed);
      ensemble.run(5);
      const { leader, cluster } = ensemble;
      const other = cluster.nodes.find((node) => node !== leader) as NodeId;
      const first = ensemble.client(leader);
      const session = first.session();
      first.create("/held", "", 1);
      first.create("/count", "0");
      ensemble.run(1);
      expect([first.reply().err, first.reply().err]).to.deep.equal([0, 0]);
      const writer = ensemble.client(other);
      writer.session();
      cluster.crash(leader, "power");
      // These writes arrive while there is no leader and the log client searches for the next one.
      for (let i = 1; i <= 20; i++) writer.set("/count", String(i), i - 1);
      ensemble.run(6);
      expect(Array.from({ length: 20 }, () => writer.reply().err)).to.deep.equal(new Array(20).fill(0));
      cluster.start(leader);
      const again = ensemble.client(other, session);
      expect(again.session().sessionId).to.equal(session.sessionId);
      again.exists("/held");
      ensemble.run(5);
      expect(again.stat()?.ephemeralOwner).to.equal(session.sessionId);
      for (const node of cluster.nodes) expect(ensemble.data(node, "/count")).to.equal("20");
    });
});

describe("a standalone metadata server in the simulator", () => {
  it("restarts from a snapshot, with its sessions, after the prefix of its log is deleted @slow", () => {
    const ensemble = new Ensemble(7, 1, { bytesMax: 200_000, snapshotBytes: 20_000, interval: second });
    ensemble.run(5);
    const [node] = ensemble.cluster.nodes as [NodeId];
    const client = ensemble.client(node);
    const session = client.session();
    client.create("/held", "", 1);
    client.create("/count", "0");
    for (let i = 0; i < 40; i++) {
      for (let j = 0; j < 50; j++) client.set("/count", `${i} ${"x".repeat(200)}`);
      ensemble.run(1);
    }
    expect(ensemble.filesOf(node)).to.not.include("segment-0000000000");
    const before = ensemble.data(node, "/count");
    ensemble.cluster.crash(node, "power");
    ensemble.cluster.start(node);
    ensemble.run(5);
    expect(ensemble.data(node, "/count")).to.equal(before);
    const again = ensemble.client(node, session);
    expect(again.session().sessionId).to.equal(session.sessionId);
    again.exists("/held");
    ensemble.run(1);
    expect(again.stat()?.ephemeralOwner).to.equal(session.sessionId);
  });
});

describe("three metadata servers whose logs are trimmed", () => {
  it("continue from directories that have the whole log, and catch up a server after a long absence @slow", () => {
    const ensemble = new Ensemble(8);
    const { cluster } = ensemble;
    ensemble.run(5);
    const client = ensemble.client(ensemble.leader);
    const session = client.session();
    client.create("/held", "", 1);
    client.create("/count", "0");
    ensemble.run(1);
    // Replace the servers one by one, as in a rolling upgrade.
    ensemble.keeping = { bytesMax: 100_000, snapshotBytes: 20_000, interval: second };
    for (const node of cluster.nodes) {
      cluster.crash(node, "kill");
      cluster.start(node);
      ensemble.run(2);
    }
    const writer = ensemble.client(ensemble.leader, session);
    expect(writer.session().sessionId).to.equal(session.sessionId);
    ensemble.run(3);
    const away = cluster.nodes.find((node) => node !== ensemble.leader) as NodeId;
    const others = cluster.nodes.filter((node) => node !== away);
    cluster.crash(away, "power");
    for (let i = 0; i < 40; i++) {
      for (let j = 0; j < 50; j++) writer.set("/count", `${i} ${"x".repeat(200)}`);
      ensemble.run(1);
    }
    for (const node of others) expect(ensemble.filesOf(node)).to.not.include("segment-0000000000");
    cluster.start(away);
    ensemble.run(5);
    expect(ensemble.filesOf(away).some((name) => name.startsWith("snapshot-"))).to.equal(true);
    const again = ensemble.client(away, session);
    expect(again.session().sessionId).to.equal(session.sessionId);
    again.exists("/held");
    again.set("/count", "again");
    ensemble.run(5);
    expect(again.stat()?.ephemeralOwner).to.equal(session.sessionId);
    for (const node of cluster.nodes) expect(ensemble.data(node, "/count")).to.equal("again");
  });
});
