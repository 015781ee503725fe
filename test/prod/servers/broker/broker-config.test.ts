import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { thisMachine } from "#prod/runtime/config/machine";
import { loadBrokerSettings } from "#prod/servers/broker/broker-config";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("the configuration of a broker", () => {
  const directory = temporaryDirectory("broker-config");
  const load = (...lines: readonly string[]) => {
    const file = path.join(directory, "broker.conf");
    fs.writeFileSync(file, lines.join("\n"));
    return loadBrokerSettings(file);
  };
  /** DLedger's deployment guide, section 1.1. */
  const guide = [
    ...["brokerClusterName = RaftCluster", "brokerName=RaftNode00", "listenPort=30911"],
    ...["namesrvAddr=127.0.0.1:9876", "storePathRootDir=/tmp/rmqstore/node00"],
    ...["storePathCommitLog=/tmp/rmqstore/node00/commitlog", "enableDLegerCommitLog=true"],
    "dLegerGroup=RaftNode00",
    "dLegerPeers=n0-127.0.0.1:40911;n1-127.0.0.1:40912;n2-127.0.0.1:40913",
    ...["## must be unique", "dLegerSelfId=n0", "sendMessageThreadPoolNums=16"],
  ];

  it("accepts the guide's file, and names its one key that has no effect", () => {
    const { warnings, peers, commitLog, port, cluster } = load(...guide);
    expect(warnings.filter((text) => !text.includes("temporary directory"))).to.deep.equal([
      "these keys have no effect here: sendMessageThreadPoolNums",
    ]);
    expect([peers.length, commitLog, port, cluster]).to.deep.equal([
      3,
      "/tmp/rmqstore/node00/commitlog",
      30_911,
      "RaftCluster",
    ]);
  });

  it("takes drainSeconds from the file, or else from the environment", () => {
    const withVariable = (QUORUMLOG_DRAIN_SECONDS: string) =>
      loadBrokerSettings(path.join(directory, "broker.conf"), {
        ...thisMachine(),
        environment: { QUORUMLOG_DRAIN_SECONDS },
      }).drainSeconds;
    expect([load(...guide).drainSeconds, withVariable("35")]).to.deep.equal([5, 35]);
    expect(() => withVariable("long")).to.throw("QUORUMLOG_DRAIN_SECONDS");
    expect([load(...guide, "drainSeconds=0").drainSeconds, withVariable("35")]).to.deep.equal([0, 0]);
  });

  it("reports ignored keys and inconsistent settings", () => {
    expect(load(...guide, "flushDiskType=ASYNC_FLUSH", "dLegerGroup=Other").warnings.join("\n"))
      .to.contain("have no effect here: sendMessageThreadPoolNums, flushDiskType")
      .and.to.contain("dLegerGroup is Other");
    expect(() => load(...guide, "dLegerSelfId=n7")).to.throw(
      "dLegerSelfId is n7; allowed: one of dLegerPeers",
    );
    expect(() => load(...guide, "listenPort=many")).to.throw(
      /listenPort is "many" .*a whole number from 1 to 65535/,
    );
  });

  it("listens on a non-loopback address only if explicitly allowed, on each of its ports", () => {
    const beyond = "dLegerPeers=n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911";
    expect(() => load(...guide, beyond)).to.throw(/^dLegerPeers is .*Refusing to listen on 10\.0\.0\.1 /);
    expect(() => load(...guide, "brokerIP1=10.0.0.1")).to.throw(
      /^brokerIP1 is .*Refusing to listen on 10\.0\.0\.1 /,
    );
    const { warnings } = load(
      ...guide,
      beyond,
      "brokerIP1=10.0.0.1",
      "allowInsecure=true",
      "storePathRootDir=/store",
      "storePathCommitLog=",
    );
    expect(warnings.filter((one) => one.includes("without encryption"))).to.have.length(2);
  });
});
