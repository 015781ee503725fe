import * as fs from "node:fs";
import { expect } from "chai";
import { ConfigBench, refusal } from "../../support/config-bench.ts";

describe("configuration files of the Apache servers", () => {
  let bench: ConfigBench;
  beforeEach(() => {
    bench = new ConfigBench();
  });
  afterEach(() => bench.dispose());
  const refused = (...args: Parameters<ConfigBench["load"]>): string => refusal(() => bench.load(...args));

  it("only warn of an invalid logLevel, which earlier releases ignored", () => {
    for (const server of ["metadata", "bookie", "proxy", "broker"] as const) {
      const settings = bench.load(server, "logLevel=loud");
      expect(settings).to.include({ logLevel: "info" });
      expect(settings.warnings.join("\n")).to.match(
        /logLevel is "loud" \(.*\) and is ignored; allowed: trace/,
      );
    }
  });

  it("suggest the key that was meant", () => {
    for (const [server, typed, meant] of [
      ["proxy", "logSegmentRetentionHour", "logSegmentRetentionHours"],
      ["proxy", "retention_size", "retention-size"],
      ["proxy", "bkc.ensemblePlacementPolcy", "bkc.ensemblePlacementPolicy"],
      ["bookie", "ledgerDirectory", "ledgerDirectories"],
      ["broker", "dLedgerPeers", "dLegerPeers"],
      ["broker", "aclEnabled", "aclEnable"],
      ["metadata", "server2", "server.N"],
      ["metadata", "zookeeper.dataLogDir", "dataLogDir"],
      ["metadata", "SSL.keyStore.location", "ssl.keyStore.location"],
    ] as const)
      expect(refused(server, `${typed}=1`)).to.equal(
        `unknown key ${typed} (${bench.file}:1); did you mean ${meant}?`,
      );
  });

  it("refuse a key however its line is written, and never show a password", () => {
    for (const line of ["useTLS true", "useTLS: true", "12 useTLS=true", "-DuseTLS=true"])
      expect(refused("broker", line), line).to.contain("is not supported");
    for (const line of ["aclEnable true", "aclEnable: true", "12 aclEnable=true", "-DaclEnable=true"])
      expect(refused("broker", line), line).to.match(/access control is enabled|did you mean aclEnable/);
    expect(refused("metadata", "ssl.keyStore.password=hunter2"))
      .to.contain("tlsCert")
      .and.not.contain("hunter2");
    expect(refused("broker", "aclEnable=true", "aclEnable=false", "//aclEnable=true")).to.equal("accepted");
  });

  it("take the last of two lines, and the newer of two names", () => {
    const hours = ({ streams }) => streams.retention.span / 3_600_000_000;
    expect(hours(bench.load("proxy", "retention-size=0", "retention-size=100"))).to.equal(100);
    const both = bench.load("proxy", "logSegmentRetentionHours=80", "retention-size=100");
    expect(hours(both)).to.equal(80);
    expect(both.warnings.join()).to.match(
      /retention-size is "100" .* is overridden by logSegmentRetentionHours/,
    );
  });

  it("refuse a path with a comment, quotes or a variable, unless data may be there already", () => {
    const { root } = bench;
    for (const typed of [
      `${root}/a # fast disk`,
      '"/srv/a"',
      `${root}/a;`,
      "~/a",
      "$HOME/a",
      process.platform === "win32" ? "data\\new" : "C:\\data\\new",
    ])
      for (const [server, key] of [
        ["metadata", "dataDir"],
        ["bookie", "journalDirectories"],
        ["broker", "storePathRootDir"],
      ] as const)
        expect(refused(server, `${key}=${typed}`), typed).to.contain(`${key} is`);
    fs.mkdirSync(`${root}/a # fast disk`);
    const { dataDir, warnings } = bench.load("metadata", `dataDir=${root}/a # fast disk`);
    expect(dataDir).to.equal(`${root}/a # fast disk`);
    expect(warnings.join()).to.contain("because it exists");
  });

  it("may be JSON for the gRPC proxy, and for no other server", () => {
    const json = (settings: object): string => JSON.stringify(settings, undefined, 2);
    const stock = { rocketMQClusterName: "DefaultCluster", namesrvAddr: "a:1", grpcServerPort: 9_081 };
    expect(bench.load("endpoint", json(stock))).to.deep.include({ nameServers: ["a:1"], port: 9_081 });
    expect(refused("endpoint", json({ ...stock, authenticationEnabled: true }))).to.contain(
      `authenticationEnabled=true (${bench.file}:5) is not supported`,
    );
    expect(refused("endpoint", '{"namesrvAddr": "a:1",}')).to.contain("not valid JSON");
    expect(refused("endpoint", "// mine", json(stock))).to.contain("not valid JSON");
    expect(refused("nameServer", json(stock))).to.contain("it is JSON");
  });

  it("take the client port from the server's own line", () => {
    bench.write(`${bench.root}/zk/myid`, "2");
    const members = (client: string) =>
      [1, 2, 3].map((n) => `server.${n}=127.0.0.1:288${n}:388${n}${client}${n}`);
    const door = (...lines: string[]) => bench.load("metadata", ...lines).listeners[0]?.address;
    expect(door(...members(";218"), "standaloneEnabled=false")).to.equal("127.0.0.1:2182");
    expect(door(...members(":participant;127.0.0.5:218"))).to.equal("127.0.0.5:2182");
    expect(door(...members(";0.0.0.0:218"))).to.equal("127.0.0.1:2182");
    expect(door(...members(";0.0.0.0:218"), "allowInsecure=true")).to.equal("0.0.0.0:2182");
    expect(refused("metadata", ...members(";10.0.0.1:218"))).to.contain("Refusing to listen on 10.0.0.1");
    expect(refused("metadata", ...members(";218"), "clientPort=2181")).to.contain("names port 2182");
    expect(refused("metadata", ...members(";127.0.0.5:218"), "clientPortAddress=::1")).to.contain(
      "127.0.0.5",
    );
    expect(refused("metadata", ...members(":observer;218"))).to.contain("there are 0 participants");
  });

  it("accept master/slave keys where the Raft group gives what they ask for", () => {
    const group = "dLegerPeers=n0-127.0.0.1:1;n1-127.0.0.1:2;n2-127.0.0.1:3";
    const lines = ["brokerRole=SLAVE", "brokerId=1", "totalReplicas=3", "inSyncReplicas=2"];
    expect(refused("broker", group, ...lines)).to.equal("accepted");
    expect(refused("broker", group, "inSyncReplicas=3")).to.contain("2 of 3 members");
    expect(refused("broker", group, "enableDLegerCommitLog=false")).to.contain("always replicate");
  });

  it("refuse a retention-size that would delete what an earlier release kept", () => {
    expect(refused("proxy", "retention-size=4")).to.contain("logSegmentRetentionHours=4");
    expect(bench.load("proxy", "logSegmentRetentionHours=4").streams.retention.span).to.equal(4 * 3_600e6);
  });

  describe("and the environment", () => {
    it("refuse safety keys among the options of a JVM", () => {
      bench.environment = {
        SERVER_JVMFLAGS: "-Xmx1g -Dzookeeper.enforceQuota=true -Dzookeeper.maxCnxns=5",
        JAVA_OPT_EXT: "-Dtls.server.mode=enforcing",
      };
      expect(refused("metadata"))
        .to.contain("zookeeper.enforceQuota=true (variable SERVER_JVMFLAGS) is not supported")
        .and.to.contain("Set maxCnxns in");
      for (const server of ["broker", "nameServer", "endpoint"] as const)
        expect(refused(server)).to.contain("tls.server.mode=enforcing (variable JAVA_OPT_EXT)");
      bench.environment = { JVMFLAGS: "-Xmx1g -Dzookeeper.snapCount=5 -Dfile.encoding=UTF-8" };
      expect(refused("metadata")).to.equal("accepted");
    });

    it("take name servers from NAMESRV_ADDR unless the file names them", () => {
      bench.environment = { NAMESRV_ADDR: "a:1;b:2" };
      expect(bench.load("broker").nameServers).to.deep.equal(["a:1", "b:2"]);
      expect(bench.load("endpoint").nameServers).to.deep.equal(["a:1", "b:2"]);
      expect(bench.load("broker", "namesrvAddr=c:3").nameServers).to.deep.equal(["c:3"]);
      bench.environment = { NAMESRV_ADDR: "http://a" };
      expect(refused("broker")).to.contain("NAMESRV_ADDR is");
    });

    it("refuse a misspelt variable of the write proxy", () => {
      bench.environment = { WP_CONFFILE: "/a", WP_HOME: "/b" };
      expect(refused("proxy")).to.equal("unknown variable WP_CONFFILE; did you mean WP_CONF_FILE?");
    });
  });
});
