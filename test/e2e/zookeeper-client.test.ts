import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { compiledProgram } from "#harness/project";
import { type TestEnsemble, testEnsemble } from "./support/ensemble.ts";
import { call, connected } from "./support/zookeeper.ts";

describe("e2e: node-zookeeper-client against a metadata server", () => {
  let ensemble: TestEnsemble;
  before(async () => {
    ensemble = await testEnsemble(1);
    await ensemble.startAll();
  });
  after(() => ensemble.dispose());

  it("creates and reads a znode, which survives a restart", async () => {
    const [server] = ensemble.servers;
    if (server === undefined) throw new Error("there is one server");
    const client = await connected(ensemble.hosts);
    const path = await call<string>((done) => client.create("/kept", Buffer.from("data"), done));
    expect(path).to.equal("/kept");
    expect(await server.stop()).to.equal(0);
    const back = new Promise<void>((resolve) => client.once("connected", resolve));
    await server.start();
    await back;
    const data = await call<Buffer>((done) => client.getData("/kept", done));
    expect(data.toString()).to.equal("data");
    const names = await call<string[]>((done) => client.getChildren("/", done));
    expect(names).to.have.members(["zookeeper", "kept"]);
    client.close();
  });

  it("a second server on the same port reports the conflict and exits", () => {
    const config = path.join(ensemble.root, "second.cfg");
    const [server] = ensemble.servers;
    fs.writeFileSync(config, `dataDir=${path.join(ensemble.root, "second")}\nclientPort=${server?.port}\n`);
    const { status, stderr } = spawnSync(process.execPath, [compiledProgram("dlog"), "zookeeper", config], {
      timeout: 50_000,
    });
    expect(status).to.equal(69);
    expect(stderr.toString()).to.contain("another process is listening there");
  });
});
