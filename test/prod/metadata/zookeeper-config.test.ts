import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import type { ZookeeperConfig } from "#prod/metadata/zookeeper-config";
import { loadZookeeperConfig } from "#prod/metadata/zookeeper-config";
import { projectRoot } from "../../support/sources.ts";

describe("ZooKeeper's configuration", () => {
  let directory: string;
  before(() => {
    directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-zoo-"));
  });
  after(() => fs.rmSync(directory, { recursive: true, force: true }));

  function load(lines: readonly string[], myid?: string): ZookeeperConfig {
    const data = path.join(directory, "data");
    fs.rmSync(data, { recursive: true, force: true });
    fs.mkdirSync(data);
    if (myid !== undefined) fs.writeFileSync(path.join(data, "myid"), myid);
    const file = path.join(directory, "zoo.cfg");
    fs.writeFileSync(file, [`dataDir=${data}`, ...lines].join("\n"));
    return loadZookeeperConfig(file);
  }

  it("accepts a typical file, and lists the keys that have no effect once", () => {
    const config = load(
      [
        "# The number of milliseconds of each tick",
        "tickTime=3000",
        "initLimit=10",
        "syncLimit = 4",
        "clientPort=2182",
        "maxClientCnxns=7",
        "autopurge.snapRetainCount=3",
        "admin.enableServer=false",
        "4lw.commands.whitelist=stat, ruok",
      ],
      "3\n",
    );
    expect(config.listeners).to.deep.equal([{ address: "127.0.0.1:2182", secure: false }]);
    expect(config).to.include({ tickMs: 3_000, syncLimit: 4, connectionsPerAddressMax: 7, serverId: 3 });
    expect([config.sessionTimeoutMsMin, config.sessionTimeoutMsMax]).to.deep.equal([6_000, 60_000]);
    expect([...config.words]).to.deep.equal(["stat", "ruok"]);
    expect(config.warnings).to.have.length(1);
    expect(config.warnings[0]).to.contain("autopurge.snapRetainCount, admin.enableServer");
  });

  it("reads the servers of an ensemble, with their first ports", () => {
    const servers = ["server.2=127.0.0.1:2889:3889", "server.1=127.0.0.1:2888:3888:participant;2181"];
    const config = load([...servers, "server.10=[::1]:2890:3890"], "10");
    expect(config.servers.map(({ node, address }) => `${node} ${address}`)).to.deep.equal([
      "zk1 127.0.0.1:2888",
      "zk2 127.0.0.1:2889",
      "zk10 [::1]:2890",
    ]);
    expect(config.serverId).to.equal(10);
  });

  for (const [what, lines, myid, problem] of [
    ["a port that is none", ["clientPort=70000"], undefined, "clientPort is"],
    ["an ensemble without myid", threeServers(), undefined, "N of its server.N line"],
    ["a number that no server has", threeServers(), "7", "there is no line server.7"],
    ["a myid that is no number", [], "zk-1", "allowed: a number from 1 to 255"],
    ["an address that others reach", ["clientPortAddress=0.0.0.0"], undefined, "allowInsecure=true"],
    ["servers that others reach", threeServers("zk.example"), "1", "allowInsecure=true"],
    ["a secure port without certificates", ["secureClientPort=2281"], undefined, "tlsCert"],
    ["two servers", threeServers().slice(1), "2", "there are 2 server.N lines"],
  ] as const)
    it(`refuses ${what}, and reports what is allowed`, () => {
      expect(() => load(lines, myid)).to.throw(problem);
    });

  it("listens on a non-loopback address with allowInsecure, and warns", () => {
    const config = load(["clientPortAddress=0.0.0.0", "allowInsecure=true"]);
    expect(config.listeners[0]?.address).to.equal("0.0.0.0:2181");
    expect(config.warnings.join()).to.contain("without encryption");
  });

  it("reads the template", () => {
    const template = path.join(projectRoot, "conf/zookeeper.conf.template");
    const config = loadZookeeperConfig(template);
    expect(config.dataDir).to.equal("/tmp/data/zookeeper");
    expect(config.dataLogDir).to.equal("/tmp/data/zookeeper/txlog");
    expect(config.warnings).to.deep.equal([]);
  });
});

function threeServers(host = "127.0.0.1"): readonly string[] {
  return [1, 2, 3].map((id) => `server.${id}=${host}:${2_887 + id}:${3_887 + id}`);
}
