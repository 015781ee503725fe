import { expect } from "chai";
import { overviewText } from "#cli/status/render";
import { encodeAvailability } from "#core/ledger/protocol/availability";
import { checkCopies } from "#operate/inspect/collect/copy-check";
import { observed } from "#operate/inspect/collect/observations";
import { overviewOf } from "#operate/inspect/diagnose/overview";
import { verdictOf } from "#operate/inspect/verdict";
import { bookieOf, clusterOf, failed, groupOf, serverAt, snapshotOf, withRaft } from "./snapshots.ts";

const group = groupOf(["voter", "voter", "voter"]);
const withServers = (servers) => snapshotOf({ groups: [{ ...group, servers }] });
const reporting = (server, report) => ({ ...server, report: { ...server.report, ...report } });
const old = (server, more = {}) => ({
  ...server,
  report: undefined,
  failure: observed({ role: server.role, ...more }),
});

describe("servers of release 0.2", () => {
  const [leader, second, third] = group.servers.map((server, n) => old(server, { isLeader: n === 0 }));

  it("are healthy, and may stop while a majority is seen to serve", () => {
    const snapshot = withServers([leader, second, third]);
    expect(overviewOf(snapshot).problems).to.deep.equal([]);
    expect(verdictOf(snapshot, ["n1"]).safe).to.equal(true);
    expect(verdictOf(snapshot, ["n1"]).assumptions.join()).to.contain("only the 3 members");
    expect(verdictOf(snapshot, ["n1", "n2"]).safe).to.equal(false);
    expect(verdictOf(withServers([leader, second, group.servers[2]]), ["n1"]).safe).to.equal(true);
  });

  it("are not replaced by a server that is down, unchecked, listed twice, of another role or without their leader", () => {
    for (const other of [
      failed(third),
      failed(third, "no-report"),
      { ...third, node: "n1" },
      old(third, { role: "write-proxy" }),
      old(third, { isLeader: true }),
      withRaft(group.servers[2], { leader: "" }),
    ])
      expect(verdictOf(withServers([leader, second, other]), ["n1"]).safe, JSON.stringify(other)).to.equal(
        false,
      );
  });

  it("replace each other as proxies", () => {
    const [a, b] = ["a:1", "b:1"].map((address) => old(serverAt("broker-proxy", address)));
    expect(verdictOf(snapshotOf({ brokerProxies: [a, b] }), ["a:1"]).safe).to.equal(true);
    expect(verdictOf(snapshotOf({ brokerProxies: [a, failed(b)] }), ["a:1"]).safe).to.equal(false);
  });

  it("count as a copy after a disk was replaced only once the bookie lists its entries", async () => {
    const servers = [0, 1, 2].map((n) => old(bookieOf(n)));
    const bookies = servers.map(({ name }) => name);
    const quorums = { ensembleSize: 3, writeQuorumSize: 2, ackQuorumSize: 2 };
    const isSafe = async (cookieZxid: bigint, listed: number[], state = "CLOSED") => {
      const metadata = { ...quorums, state, lastEntryId: 3, fragments: [{ firstEntryId: 0, bookies }] };
      const sources = {
        cookieZxids: new Map(bookies.map((name, n) => [name, n === 1 ? cookieZxid : 1n])),
        listEntries: async (name) => encodeAvailability(name === bookies[1] ? listed : [0, 1, 2, 3]),
      };
      const { doubtful } = await checkCopies(sources, 7n, { metadata, createdIn: 10n, modifiedIn: 20n }, 0);
      const placement = { ...quorums, bookies, doubtful, state: "settled", ledgerId: "7" };
      return verdictOf(snapshotOf({ bookieClusters: [clusterOf(servers, [placement])] }), [bookies[0]]).safe;
    };
    expect(await isSafe(1n, [0, 1, 3])).to.equal(true);
    expect(await isSafe(30n, [0, 1])).to.equal(false);
    expect(await isSafe(30n, [0, 1, 3])).to.equal(true);
    expect(await isSafe(30n, [0, 1, 3], "OPEN")).to.equal(false);
  });
});

describe("the status of an upgrade", () => {
  const [leader, second, third] = group.servers;

  it("names the releases, which all call themselves 0.1.0", () => {
    const { problems } = overviewOf(
      withServers([leader, reporting(second, { version: "0.1.0" }), old(third)]),
    );
    expect(problems.map(({ text }) => text)).to.deep.equal(["The servers run versions 0.2, 0.3 and 1.0.0."]);
  });

  it("gives no name to a log of release 0.1, which reports none", () => {
    const servers = group.servers.map((server) => failed(server, "no-report"));
    const snapshot = snapshotOf({ groups: [{ role: "log", name: "log", servers }] });
    const plain = { dim: String, bold: String, red: String, yellow: String, green: String };
    expect(overviewText(overviewOf(snapshot), plain)).to.contain("\nLog: 0 of 3");
    expect(verdictOf(snapshot, ["n1"]).reasons.join()).to.contain("The log has no leader");
  });

  it("shows a hold, and warns if it came after the switch", () => {
    const codes = (format: number) => {
      const held = reporting(withRaft(second, { format }), { compatibleWith: "0.3" });
      return overviewOf(withServers([leader, held, third])).problems.map(({ code }) => code);
    };
    expect(codes(4)).to.deep.equal(["formats-held"]);
    expect(codes(5)).to.deep.equal(["hold-too-late"]);
  });

  it("gives old write proxies time to use a returned bookie before the next one stops", () => {
    const quorums = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 };
    const current = reporting(serverAt("write-proxy", "p:1"), { quorums });
    const reasons = (proxy, writableForMs: number) => {
      const cluster = clusterOf([bookieOf(0), { ...bookieOf(1), writableForMs }, bookieOf(2)], []);
      const namespaces = [{ path: "/s", metadata: cluster.metadata, root: cluster.root, servers: [proxy] }];
      return verdictOf(snapshotOf({ bookieClusters: [cluster], namespaces }), [bookieOf(0).name]).reasons;
    };
    for (const proxy of [old(current), reporting(current, { version: "0.1.0" })]) {
      expect(reasons(proxy, 550).join()).to.contain("has just returned");
      expect(reasons(proxy, 5_000)).to.deep.equal([]);
    }
    expect(reasons(current, 550)).to.deep.equal([]);
  });

  it("waits for a broker that is rebuilding its index", () => {
    const snapshot = withServers([leader, second, reporting(third, { broker: { indexGaps: 1 } })]);
    expect(verdictOf(snapshot, ["n1"]).reasons.join()).to.contain("n2 is rebuilding");
  });
});
