import { expect } from "chai";
import { overviewText } from "#cli/status/render";
import { overviewOf } from "#operate/inspect/diagnose/overview";
import { verdictOf } from "#operate/inspect/verdict";
import { failed, groupOf, snapshotOf, withRaft } from "./snapshots.ts";

const group = groupOf(["voter", "voter", "voter"]);
const withServers = (servers) => snapshotOf({ groups: [{ ...group, servers }] });
const reporting = (server, report) => ({ ...server, report: { ...server.report, ...report } });

describe("the status of an upgrade", () => {
  const [leader, second, third] = group.servers;

  it("warns of a rolling upgrade from a version before 0.5", () => {
    const problemsBeside = (version: string) =>
      overviewOf(withServers([leader, reporting(second, { version }), third])).problems;
    expect(JSON.stringify(problemsBeside("0.4.0+5d4b738"))).to.match(/"warning".*stop all servers/);
    for (const version of ["0.5.0+4974495", "0.10.0"])
      expect(JSON.stringify(problemsBeside(version))).to.match(/"note".*Finish the upgrade/);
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
      const held = reporting(withRaft(second, { format }), { compatibleWith: "0.5" });
      return overviewOf(withServers([leader, held, third])).problems.map(({ code }) => code);
    };
    expect(codes(7)).to.deep.equal(["formats-held"]);
    expect(codes(8)).to.deep.equal(["hold-too-late"]);
  });

  it("waits for a broker that is rebuilding its index", () => {
    const snapshot = withServers([leader, second, reporting(third, { broker: { indexGaps: 1 } })]);
    expect(verdictOf(snapshot, ["n1"]).reasons.join()).to.contain("n2 is rebuilding");
  });
});
