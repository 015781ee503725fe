import * as readline from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { shortLivedJvm } from "#harness/java";
import { spawnOwned, stopOwned } from "#harness/processes";
import { word } from "#harness/servers/stream-cluster";
import { LockClient } from "#prod/index";
import { startCluster } from "#prod/testing/start-cluster";
import { failure, lockSuite } from "../../prod/clients/locks/lock.suite.ts";
import { Relay } from "../../prod/support/relay.ts";
import { freePort } from "../../support/free-ports.ts";
import { requireJava } from "../support/java.ts";
import { ApacheServer } from "./apache-zookeeper.ts";

describe("interop: LockClient", () => {
  const zookeeper = requireJava("bench/peers/zookeeper");
  const curator = requireJava("test/interop/acceptance/curator", ["test/interop/acceptance/Harness.java"]);

  async function excludesCurator(zkServers: string): Promise<void> {
    const args = [...shortLivedJvm, "-cp", curator(), "CuratorMutex", zkServers, "/locks/shared"];
    const child = spawnOwned("java", args, "pipe");
    child.stderr.resume();
    const lines = readline.createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const java = async (command: number | "release"): Promise<string> => {
      child.stdin.write(`${command}\n`);
      return (await lines.next()).value;
    };
    await using locks = new LockClient({ zkServers });
    try {
      expect(await java(60_000)).to.equal("held");
      expect(await failure(locks.acquire("shared", { timeoutMs: 1_000 }))).to.match(
        /timeout: .* position 1 /,
      );
      const waiting = locks.acquire("shared");
      expect(await Promise.race([waiting, sleep(500, "waits")])).to.equal("waits");
      expect(await java("release")).to.equal("not held");
      const lock = await waiting;
      expect(await java(1_000)).to.equal("not held");
      const queued = java(60_000);
      expect(await Promise.race([queued, sleep(500, "waits")])).to.equal("waits");
      await lock.release();
      expect(await queued).to.equal("held");
    } finally {
      await stopOwned(child);
    }
  }

  it("and Curator's InterProcessMutex exclude each other on our server", async () => {
    await using cluster = await startCluster({ services: ["metadata"] });
    await excludesCurator(cluster.metadata);
  });

  describe("on Apache ZooKeeper", () => {
    let server: ApacheServer;
    before(async () => {
      server = await ApacheServer.start(zookeeper(), ["maxSessionTimeout=2000"]);
    });
    after(() => server?.stop());

    lockSuite(() => server.hosts);
    it("and Curator's InterProcessMutex exclude each other", () => excludesCurator(server.hosts));
  });

  it("aborts before a successor while an Apache follower answers it without a leader @slow", async () => {
    const members = [];
    for (const id of [1, 2, 3]) {
      const port = await freePort();
      members.push({ id, port, election: await freePort(), relay: await new Relay(port).listen() });
    }
    // The first server reaches its leader through a relay, and takes a minute to notice that it is cut.
    const start = (myid: number): Promise<ApacheServer> => {
      const lines = members.map(
        ({ id, port, election, relay }) =>
          `server.${id}=127.0.0.1:${myid === 1 && id !== 1 ? relay.port : port}:${election}`,
      );
      return ApacheServer.start(zookeeper(), ["initLimit=120", "syncLimit=120", ...lines], myid);
    };
    const servers = await Promise.all([start(2), start(3)]);
    try {
      const follower = await start(1);
      servers.push(follower);
      await using holder = new LockClient({ zkServers: follower.hosts, zkTimeoutMs: 4_000 });
      await using rival = new LockClient({ zkServers: servers[0].hosts });
      const lock = await holder.acquire("leader");
      const successor = rival.acquire("leader").then(() => lock.signal.aborted);
      expect(await Promise.race([successor, sleep(5_000, "waits")])).to.equal("waits");
      expect(lock.signal.aborted).to.equal(false);
      for (const { relay } of members) relay.isCut = true;
      expect(await successor).to.equal(true);
      expect(await word(Number(follower.hosts.split(":")[1]), "srvr", 5_000)).to.contain("Mode: follower");
    } finally {
      for (const { relay } of members) relay.close();
      await Promise.all(servers.map((server) => server.stop()));
    }
  });
});
