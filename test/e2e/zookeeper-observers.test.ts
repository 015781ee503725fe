import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { promisify } from "node:util";
import { expect } from "chai";
import zookeeper from "node-zookeeper-client";
import { compiledProgram } from "#harness/project";
import { word } from "#harness/servers/stream-cluster";
import { freePorts } from "../support/free-ports.ts";
import { eventually } from "./support/cluster.ts";
import { type TestEnsemble, testEnsemble } from "./support/ensemble.ts";

describe("two participants and an observer, listed in a dynamic configuration file", () => {
  let ensemble: TestEnsemble;
  let client: zookeeper.Client;
  let lines: string[];
  const call = (method: string, ...args: unknown[]) => promisify(client[method]).call(client, ...args);
  const until = (port: number, text: string, wanted: string): Promise<unknown> =>
    eventually(`${text} shows ${wanted}`, async () => (await word(port, text)).includes(wanted) || undefined);

  before(async () => {
    ensemble = await testEnsemble(3, ["jute.maxbuffer=0x400000", "reconfigEnabled=true"]);
    const ports = await freePorts(3);
    lines = ensemble.servers.map(({ port }, at) => {
      return `server.${at + 1}=127.0.0.1:${ports[at]}:3888:${at === 2 ? "observer" : "participant"};127.0.0.1:${port}`;
    });
    const dynamic = path.join(ensemble.root, "zoo.cfg.dynamic");
    fs.writeFileSync(dynamic, [...lines, "version=100000000"].join("\n"));
    for (const { config } of ensemble.servers) {
      const others = fs.readFileSync(config, "utf8").replace(/^(server\.|clientPort).*\n/gm, "");
      fs.writeFileSync(config, `${others}dynamicConfigFile=${dynamic}\n`);
    }
    await ensemble.startAll();
    await until(ensemble.servers[2].port, "srvr", "Mode: observer");
    client = zookeeper.createClient(`127.0.0.1:${ensemble.servers[2].port}`);
    client.connect();
  });
  after(async () => {
    client?.close();
    await ensemble?.dispose();
  });

  it("show all three in /zookeeper/config and in the leader's mntr", async () => {
    const config = String(await call("getData", "/zookeeper/config"));
    expect(config.split("\n").slice(0, -1)).to.deep.equal(lines);
    expect(config).to.match(/\nversion=[1-9a-f][\da-f]*$/);
    const { port } = await ensemble.leader();
    await until(port, "mntr", "zk_synced_followers\t1\nzk_synced_observers\t1\n");
    expect(await word(port, "conf"))
      .to.contain(`clientPort=${port}\n`)
      .and.contain(`membership: \n${config}`);
    expect(await word(port, "dirs")).to.match(/^datadir_size: [1-9]/);
  });

  it("store 3 MiB through the observer, which has it after it lost its disk", async () => {
    const [, , observer] = ensemble.servers;
    // The client library refuses more than 1 MiB of data, but not a long path.
    const name = "x".repeat(3 << 20);
    await call("create", `/${name}`);
    await observer.kill();
    fs.rmSync(path.join(observer.data, "quorumlog"), { recursive: true });
    await observer.start();
    await until(observer.port, "srvr", "Mode: observer\nNode count: 5");
    expect(fs.readFileSync(observer.logFile, "utf8")).to.contain("reconfigEnabled has no effect");
  });

  it("keep the observer while their files list it", () => {
    const peer = /=([\d.]+:\d+)/.exec(lines[0])?.[1] ?? "";
    const args = ["log", "remove", "zk3", "--group", "metadata", "--peers", peer];
    const { status, stderr } = spawnSync(process.execPath, [compiledProgram("quorumlog"), ...args]);
    expect(status).to.not.equal(0);
    expect(String(stderr)).to.contain("lists zk3 as an observer");
  });

  it("refuse the appends and trims of a log client", () => {
    const peer = /=([\d.]+:\d+)/.exec(lines[0])?.[1] ?? "";
    for (const command of [
      ["append", "--data", "hello"],
      ["trim", "--yes", "--before", "1"],
    ]) {
      const args = ["log", ...command, "--group", "metadata", "--peers", peer];
      const { stderr } = spawnSync(process.execPath, [compiledProgram("quorumlog"), ...args]);
      expect(String(stderr)).to.contain("log clients cannot append to it or trim it");
    }
  });

  it("have no quorum without one participant, although the observer runs", async () => {
    const leader = await ensemble.leader();
    await ensemble.servers[leader.id === "zk1" ? 1 : 0].kill();
    await until(leader.port, "srvr", "not currently serving");
    await until(ensemble.servers[2].port, "isro", "null");
  });

  it("move a vote when their file does, and log the difference meanwhile", async () => {
    const [, second, third] = ensemble.servers;
    for (const server of ensemble.servers) await server.kill();
    const moved = [
      lines[0],
      lines[1].replace("participant", "observer"),
      lines[2].replace("observer", "participant"),
    ];
    fs.writeFileSync(path.join(ensemble.root, "zoo.cfg.dynamic"), moved.join("\n"));
    await ensemble.startAll();
    await until(second.port, "srvr", "Mode: observer");
    await until(third.port, "conf", moved.join("\n"));
    expect(fs.readFileSync(second.logFile, "utf8")).to.contain(
      "zk2 is configured as an observer, but the log lists it as a voter",
    );
  });
});
