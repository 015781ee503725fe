import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { Server } from "#harness/servers/server";
import { LogClient } from "#prod/clients/log/log-client";
import { withBackup } from "#prod/maintenance/backup/directory";
import { backUpLog } from "#prod/maintenance/backup/log-backup";
import { restoreLog } from "#prod/maintenance/backup/log-restore";
import { eventually } from "./support/cluster.ts";
import { type TestEnsemble, testEnsemble } from "./support/ensemble.ts";
import { quorumlog } from "./support/run.ts";
import { call, connected } from "./support/zookeeper.ts";

describe("e2e: a backup of a metadata server", () => {
  let ensemble: TestEnsemble;
  before(async () => {
    ensemble = await testEnsemble(1);
    await ensemble.startAll();
  });
  after(() => ensemble.dispose());

  it("is taken while the server runs, and contains the tree and its sessions", async () => {
    const [server] = ensemble.servers as readonly [Server];
    const data = ensemble.servers[0].data;
    const backup = path.join(ensemble.root, "backup");
    const client = await connected(ensemble.hosts);
    await call<string>((done) => client.create("/kept", Buffer.from("data"), done));
    await call<string>((done) => client.create("/here", Buffer.from(""), 1 /* ephemeral */, done));
    const made = await quorumlog(["dump", "--data", data, "--out", backup]);
    expect(made.code, made.stderr).to.equal(0);
    await server.kill();
    fs.rmSync(path.join(data, "quorumlog"), { recursive: true });

    const restored = await quorumlog(["recover", "--from", backup, "--data", data, "--yes"]);
    expect(restored.code, restored.stderr).to.equal(0);
    // The session is in the backup, so its client reconnects and keeps its ephemeral znode.
    const back = new Promise<void>((resolve) => client.once("connected", resolve));
    await server.start();
    await back;
    expect((await call<Buffer>((done) => client.getData("/kept", done))).toString()).to.equal("data");
    const names = await call<string[]>((done) => client.getChildren("/", done));
    expect(names).to.have.members(["zookeeper", "kept", "here"]);
    client.close();

    const other = path.join(ensemble.root, "other");
    fs.mkdirSync(other);
    fs.writeFileSync(path.join(other, "myid"), "2\n");
    const plan = (await quorumlog(["recover", "--from", backup, "--data", other, "--yes"])).stdout.toString();
    expect(plan, "the server that myid names").to.include("first node, zk2");
    const sizes = fs
      .readdirSync(other, { recursive: true, encoding: "utf8" })
      .map((name) => fs.statSync(path.join(other, name)).size);
    const announced = Number(/needs up to (\d+) MiB/.exec(plan)?.[1]) * 2 ** 20;
    expect(sizes.reduce((sum, size) => sum + size)).to.be.at.most(announced);
  });

  it("is restored on another server only if that one is named", async () => {
    const [backup, data] = [path.join(ensemble.root, "incremental"), path.join(ensemble.root, "second")];
    await backUpLog(ensemble.servers[0].data, backup, () => undefined, { allowStale: true });
    fs.mkdirSync(data);
    fs.writeFileSync(path.join(data, "myid"), "2\n");
    const restore = (id?: string) =>
      withBackup(
        backup,
        () => undefined,
        (found) => restoreLog(found, data, id),
      ).catch(String);
    expect(await restore()).to.contain("Restore only one server");
    expect(await restore("2")).to.contain("server.N has the id zkN");
    expect(await restore("zk2")).to.equal("zk2");
  });
});

describe("e2e: a metadata server that lost its disk", () => {
  let ensemble: TestEnsemble;
  before(async () => {
    ensemble = await testEnsemble(3);
    await ensemble.startAll();
  });
  after(() => ensemble.dispose());

  it("becomes a voter again, so the ensemble survives another loss", async () => {
    const leader = await ensemble.leader();
    const [lost, other] = ensemble.servers.filter((server) => server !== leader) as [Server, Server];
    const client = await connected(`127.0.0.1:${leader.port}`);
    await call<string>((done) => client.create("/kept", Buffer.from("data"), done));
    // Operators access the group's log like any other, on the servers' peer port.
    const [, peer] = /^server\.1=(\S+):\d+$/m.exec(fs.readFileSync(leader.config, "utf8")) ?? [];
    const operator = new LogClient({ group: "metadata", peers: peer ?? "" });
    const added = await quorumlog(["log", "add", "4=127.0.0.1:1", "--group", "metadata", "--peers", peer]);
    expect(added.stderr).to.contain("server.N has the id zkN");
    const before = (await operator.members()).find(({ node }) => node === lost.id)?.directory;
    await lost.kill();
    fs.rmSync(path.join(lost.data, "quorumlog"), { recursive: true });
    await lost.start();
    await eventually("three votes", async () => {
      const members = await operator.members();
      return (
        members.every((one) => !["", before].includes(one.directory) && one.directory === one.answers) ||
        undefined
      );
    });
    await operator.close();
    await other.kill();
    await call<string>((done) => client.create("/later", Buffer.from("data"), done));
    client.close();
  });
});
