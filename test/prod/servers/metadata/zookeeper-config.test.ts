import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { loadZookeeperConfig, type ZookeeperConfig } from "#prod/servers/metadata/zookeeper-config";
import { projectRoot } from "../../../support/sources.ts";
import { durableDirectory } from "../../../support/temporary-directory.ts";

describe("ZooKeeper's configuration", () => {
  const directory = durableDirectory("zoo");

  function load(lines: readonly string[], myid?: string, environment = {}): ZookeeperConfig {
    const data = path.join(directory, "data");
    fs.rmSync(data, { recursive: true, force: true });
    fs.mkdirSync(data);
    if (myid !== undefined) fs.writeFileSync(path.join(data, "myid"), myid);
    const file = path.join(directory, "zoo.cfg");
    fs.writeFileSync(file, [`dataDir=${data}`, ...lines].join("\n"));
    return loadZookeeperConfig(file, environment);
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
    expect([...config.words]).to.deep.equal(["stat", "ruok", "srvr"]);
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
    ["a myid that is no number", [], "zk-1", "allowed: a number from 0 to 255"],
    ["an address that others reach", ["clientPortAddress=0.0.0.0"], undefined, "allowInsecure=true"],
    ["servers that others reach", threeServers("zk.example"), "1", "allowInsecure=true"],
    ["a secure port without certificates", ["secureClientPort=2281"], undefined, "tlsCert"],
    ["only observers", ["server.1=127.0.0.1:2888:3888:observer"], "1", "there are 0 participants"],
    ["a request size with a unit", ["jute.maxbuffer=4M"], undefined, "a number of bytes"],
    ["enforced quotas", ["enforceQuota=true"], undefined, "enforceQuota"],
    ["a weight", [...threeServers(), "weight.1=2"], "1", "weight.1"],
  ] as const)
    it(`refuses ${what}, and reports what is allowed`, () => {
      expect(() => load(lines, myid)).to.throw(problem);
    });

  it("accepts server.0, observers and an even number of participants, with a warning", () => {
    const more = ["server.0=127.0.0.1:2800:3800", "server.9=127.0.0.1:2809:3809:OBSERVER;2189"];
    const config = load([...threeServers(), ...more, "peerType=observer"], "9");
    expect(config.servers.map(({ isObserver }) => isObserver)).to.deep.equal([
      false,
      false,
      false,
      false,
      true,
    ]);
    expect(config.listeners[0]?.address).to.equal("127.0.0.1:2189");
    expect(config.warnings).to.deep.equal([
      "4 participants tolerate no more failures than 3: an odd number is better",
    ]);
  });

  function loadDynamic(text: string, more: readonly string[] = []): ZookeeperConfig {
    const file = path.join(directory, "zoo.cfg.dynamic");
    fs.writeFileSync(file, text);
    return load([`dynamicConfigFile=${file}`, "standaloneEnabled=false", ...more], "1");
  }

  it("reads the same servers from a dynamic file, however it is spelt", () => {
    const text = [...threeServers(), "version=100000000"].join("\n");
    const spellings = [
      `\ufeff${text}`,
      text.replaceAll("\n", " \r\n"),
      text.replaceAll(":", "\\:"),
      text.replaceAll("=", " = "),
    ];
    for (const one of [text, `# members\n${text}\n\n`, ...spellings])
      expect(loadDynamic(one).servers, one).to.deep.equal(load(threeServers(), "1").servers);
  });

  for (const [what, text, more, problem] of [
    ["no servers", "version=1", [], "would run alone"],
    ["weights", `${threeServers().join("\n")}\nweight.1=2`, [], "weight.1 ("],
    ["another key", `${threeServers().join("\n")}\nsever.4=a:1:2`, [], "zoo.cfg.dynamic:4) is not supported"],
    ["servers that the main file lists too", threeServers().join("\n"), threeServers(), "in one file"],
  ] as const)
    it(`refuses a dynamic file with ${what}`, () => {
      expect(() => loadDynamic(text, more)).to.throw(problem);
    });

  it("reads jute.maxbuffer as Java does, also from the JVM's options, up to what the log can store", () => {
    for (const text of ["2097152", "0x200000", "0X200000", "#200000", "010000000", "+2097152"])
      expect(load([`jute.maxbuffer=${text}`]).requestBytesMax, text).to.equal(2_097_152);
    const environment = { SERVER_JVMFLAGS: "-Xmx1g -Djute.maxbuffer=3000000" };
    expect(load([], undefined, environment).requestBytesMax).to.equal(3_000_000);
    expect(load(["jute.maxbuffer=2000"], undefined, environment).requestBytesMax).to.equal(2_000);
    const large = load(["jute.maxbuffer=50000000"]);
    expect(large.requestBytesMax).to.equal(4_063_232);
    expect(large.warnings.join()).to.contain("limited to 4063232 bytes");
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
    expect(config.warnings.filter((text) => !text.includes("temporary directory"))).to.deep.equal([]);
  });
});

function threeServers(host = "127.0.0.1"): readonly string[] {
  return [1, 2, 3].map((id) => `server.${id}=${host}:${2_887 + id}:${3_887 + id}`);
}
