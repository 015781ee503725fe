import { expect } from "chai";
import { coloursFor } from "#cli/command/colours";
import { overviewText } from "#cli/status/render";
import { overviewOf } from "#operate/inspect/diagnose/overview";
import { verdictOf } from "#operate/inspect/verdict";
import {
  ailments,
  bookieOf,
  clusterOf,
  down,
  failed,
  groupOf,
  serverAt,
  snapshotOf,
  withRaft,
} from "./snapshots.ts";

const problems = (parts: object) => overviewOf(snapshotOf(parts)).problems;
const critical = (parts: object): string[] =>
  problems(parts).flatMap(({ severity, code }) => (severity === "critical" ? [code] : []));
const expired = (server) => ({
  ...server,
  report: undefined,
  failure: { kind: "refused", code: "certificate", why: "expired" },
});
const reporting = (facts: object) => (server) => ({ ...server, report: { ...server.report, ...facts } });

/** Three voters, of which n0 leads, each with its change. */
function groupWith(role: string, ...changes) {
  const group = groupOf(["voter", "voter", "voter"]);
  return { ...group, role, servers: group.servers.map((server, n) => changes[n]?.(server) ?? server) };
}

describe("the status of a group", () => {
  it("is unavailable if clients cannot connect to the servers that take writes", () => {
    const starved = reporting({ notReady: ["any text"], notReadyCodes: ["no-descriptors"] });
    for (const change of [expired, starved, (server) => ({ ...server, clientFailure: down })]) {
      expect(critical({ groups: [groupWith("broker", change)] })).to.deep.equal(["no-writes"]);
      expect(critical({ groups: [groupWith("broker", undefined, change)] })).to.deep.equal([]);
      expect(critical({ groups: [groupWith("metadata", change)] })).to.deep.equal([]);
      expect(critical({ groups: [groupWith("metadata", change, change, change)] })).to.deep.equal([
        "no-writes",
      ]);
    }
  });

  it("does not take a member of an earlier version for the leader that the others lack", () => {
    const { old, partitioned } = ailments;
    expect(critical({ groups: [groupWith("log", old)] })).to.deep.equal([]);
    expect(critical({ groups: [groupWith("log", failed, old)] })).to.deep.equal(["no-leader"]);
    expect(critical({ groups: [groupWith("log", old, partitioned, partitioned)] })).to.deep.equal([
      "no-writes",
    ]);
  });

  it("is unavailable if no broker group may accept sends, and protects the last leader that may", () => {
    const drained = reporting({ broker: { permission: 4 } });
    expect(critical({ groups: [groupWith("broker", drained)] })).to.deep.equal(["no-writes"]);
    expect(critical({ groups: [groupWith("broker", drained), groupWith("broker")] })).to.deep.equal([]);
    const { reasons } = verdictOf(snapshotOf({ groups: [groupWith("broker", undefined, drained)] }), ["n0"]);
    expect(reasons.join()).to.contain("n1 may become the leader");
  });

  it("shows a failing task, and a shared difference of configuration once", () => {
    const differs = (server) =>
      withRaft(server, { differences: [{ code: "not-member", node: "n3", text: "n3 is absent" }] });
    const failing = reporting({ failingTasks: [{ task: "scrub", failures: 3, code: "io", message: "EIO" }] });
    const found = problems({ groups: [groupWith("log", differs, differs, failing)] });
    expect(found.map(({ severity, text }) => `${severity}: ${text}`)).to.deep.equal([
      "warning: The configuration of n0 and n1 differs from the members of the log: n3 is absent.",
      "warning: The task scrub of log node n2 has failed 3 times in a row: EIO (io).",
    ]);
  });

  it("shows an overload and its limiting resource", () => {
    const overloaded = reporting({ overload: { resource: "disk", waitMs: 1_540 } });
    const found = problems({ groups: [groupWith("log", undefined, undefined, overloaded)] });
    expect(found.map(({ code, text }) => `${code}: ${text}`)).to.deep.equal([
      "overloaded: Writes to log node n2 exceed its capacity, which its disk limits. They wait for up to 1.5 s, or are refused.",
    ]);
  });

  it("shows clocks that disagree", () => {
    const ahead = reporting({ disagreeingClocks: [{ peer: "n0", offsetSeconds: -90 }] });
    const found = problems({ groups: [groupWith("log", undefined, undefined, ahead)] });
    expect(found.map(({ code, text }) => `${code}: ${text}`)).to.deep.equal([
      "clock-offset: The clock of log node n2 is 90 s ahead of that of n0.",
    ]);
  });

  it("does not show a peer port as a client port", () => {
    const killed = (server) => ({ ...failed(server), peerAddress: "h1:1" });
    const overview = overviewOf(snapshotOf({ groups: [groupWith("broker", undefined, killed)] }));
    expect(overview.services[0].servers[1]).to.include({ address: null, peerAddress: "h1:1" });
    expect(overviewText(overview, coloursFor(process.stdout, false))).to.contain("(peer port h1:1) is down");
  });
});

describe("the status of bookies", () => {
  const quorums = { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 };
  const proxy = serverAt("write-proxy", "p:1", { quorums });
  const namespacesWith = (...servers) => [
    { path: "/s", metadata: "zk:2181", root: "/ledgers", hasHadProxies: true, servers },
  ];

  it("counts only those that accept entries, whatever their registration says", () => {
    const codesWith = (change): string[] =>
      critical({
        namespaces: namespacesWith(proxy),
        bookieClusters: [clusterOf([bookieOf(0), change(bookieOf(1)), change(bookieOf(2))])],
      });
    const refusing = reporting({ bookie: { isRefusing: true } });
    for (const change of [ailments.silent, ailments.stalled, expired, refusing])
      expect(codesWith(change)).to.deep.equal(["too-few-bookies"]);
    expect(
      codesWith(reporting({ notReady: ["it lacks entries"], bookie: { isRefusing: false } })),
    ).to.deep.equal([]);
  });

  it("counts only those that a write proxy can reach", () => {
    const bookieClusters = [
      clusterOf(
        [0, 1, 2].map((n) => bookieOf(n)),
        [],
      ),
    ];
    const without = (...unreachable) => ({
      bookieClusters,
      namespaces: namespacesWith(reporting({ unreachable })(proxy)),
    });
    expect(critical(without("h0:3181"))).to.deep.equal([]);
    expect(verdictOf(snapshotOf(without("h0:3181")), ["h1:3181"]).safe).to.equal(false);
    expect(critical(without("h0:3181", "h1:3181"))).to.deep.equal(["cut-off"]);
  });

  it("is unavailable if a write proxy keeps its streams with an expired certificate", () => {
    expect(critical({ namespaces: namespacesWith(proxy, expired(proxy)) })).to.deep.equal(["no-writes"]);
  });

  it("needs the ensemble of the latest ledger if there are no write proxies", () => {
    const cluster = clusterOf([bookieOf(0), bookieOf(1), failed(bookieOf(2))]);
    const codesFor = (ensembleSize: number) =>
      critical({ bookieClusters: [{ ...cluster, latestQuorums: { ensembleSize } }] });
    expect([codesFor(2), codesFor(3)]).to.deep.equal([[], ["too-few-bookies"]]);
  });
});
