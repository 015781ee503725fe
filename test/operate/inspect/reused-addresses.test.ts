import { expect } from "chai";
import { collectBrokers } from "#operate/inspect/collect/broker-services";
import { Collector } from "#operate/inspect/collect/collector";
import { outcomeOf } from "#operate/inspect/collect/stream-services";
import { overviewOf } from "#operate/inspect/diagnose/overview";
import { plainAccess } from "#prod/clients/common/cluster-access";
import { down, groupOf, serverAt, withRaft } from "./snapshots.ts";

/** Responds from a table of reports by address, without a network. */
const askIn = (reports: object) => async (protocol: string, address: string) => ({
  protocol,
  address,
  ...(reports[address] ? { report: reports[address] } : { failure: down }),
});

describe("status at a reused address", () => {
  it("neither counts nor follows the nodes of another log, and tells them from a split group", async () => {
    const { servers } = groupOf(["voter", "voter", "voter"]);
    const reports = Object.fromEntries(servers.map(({ addresses, report }) => [addresses[0], report]));
    const seeds = [{ address: "h0:1", protocol: "grpc", isOptional: false }];
    const collector = new Collector({ seeds, paths: [], credentials: { access: plainAccess }, timeoutMs: 1 });
    collector.prober.askAgain = askIn(reports);
    expect(overviewOf(await collector.collect()).health).to.equal("healthy");
    for (const n of [1, 2]) reports[`h${n}:1`] = withRaft(servers[n], { cluster: "other" }).report;
    const { services, problems } = overviewOf(await collector.collect());
    expect(services).to.have.length(1);
    expect(problems.map(({ code }) => code)).to.deep.equal(["no-quorum", "down", "down"]);
    expect(problems[1].text).to.contain("another server responds at its address");
    reports["h1:1"] = withRaft(servers[1], {
      cluster: "other",
      role: "leader",
      leader: servers[1].node,
    }).report;
    const codes = async () => overviewOf(await collector.collect()).problems.map(({ code }) => code);
    expect(await codes()).to.deep.equal(["no-quorum", "split-group", "down"]);
    reports["h2:1"].raft.standing = "failed";
    expect(overviewOf(await collector.collect()).problems[2].text).to.contain(
      "a directory of the former group",
    );
    reports["h1:1"].raft.members = reports["h1:1"].raft.members.slice(1);
    expect(await codes()).to.deep.equal(["no-quorum", "down", "down"]);
    reports["h1:1"] = withRaft(servers[1], {
      cluster: "other",
      role: "leader",
      leader: servers[1].node,
    }).report;
    Object.assign(reports["h0:1"].raft, { role: "follower", leader: "", standing: "failed" });
    expect(await codes()).to.include("split-group");
  });

  it("accepts a bookie or write proxy only from the cluster that lists it", () => {
    const codeOf = (role: string, facts: object, bookieId?: string) =>
      outcomeOf(serverAt(role, "a:1", facts), role, { bookieId, clusterId: "ours" }).failure?.code;
    expect(codeOf("bookie", { bookie: { id: "a:1" }, clusterId: "theirs" }, "a:1")).to.equal("other-server");
    expect(codeOf("bookie", { bookie: { id: "b" }, clusterId: "ours" }, "a")).to.equal("other-server");
    expect(codeOf("write-proxy", { clusterId: "theirs" })).to.equal("other-server");
    for (const clusterId of ["ours", undefined])
      expect(codeOf("write-proxy", { clusterId })).to.equal(undefined);
  });

  it("accepts only the broker and the gRPC proxy that a name server lists", async () => {
    const ask = askIn({
      "b:1": serverAt("broker", "b:1", { broker: { group: "theirs" }, nameServers: ["theirs:1"] }).report,
      "p:1": serverAt("broker-proxy", "p:1", { nameServers: ["theirs:1"] }).report,
    });
    const { report } = serverAt("name-server", "n:1", { proxies: ["p:1"], proxyInstances: ["ours"] });
    const brokers = [{ group: "ours", address: "b:1", isLeader: true }];
    const found = await collectBrokers(
      { ask },
      [{ protocol: "name-server", address: "n:1", report, brokers }],
      [],
    );
    expect(found.nameServers).to.have.length(1);
    for (const { failure } of [found.groups[0].servers[0], found.brokerProxies[0]])
      expect(failure.code).to.equal("other-server");
  });
});
