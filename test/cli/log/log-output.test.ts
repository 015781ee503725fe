import { expect } from "chai";
import {
  dataFields,
  entryJson,
  entryLine,
  isHealthy,
  type StatusRow,
  statusAdvice,
  statusTable,
  table,
  unreachableRow,
} from "#cli/log/log-output";
import { nodeId } from "#core/base/brand";
import { escapeControls } from "#prod/platform/process/escape-controls";

const text = (value: string): Uint8Array => new TextEncoder().encode(value);

const healthy = {
  term: 3,
  commitIndex: 9,
  lastIndex: 9,
  chainCrc: 0xab,
  lag: 0,
  readOnly: false,
  intake: "open" as const,
  pid: 5,
};

describe("what `quorumlog log` prints", () => {
  it("shows text as it is, and other bytes in base64, marked as such", () => {
    expect(dataFields(text("grüße"))).to.deep.equal({ data: "grüße" });
    expect(dataFields(text("\ufeffmark"))).to.deep.equal({ data: "\ufeffmark" });
    expect(dataFields(Uint8Array.of(0xff, 0x00))).to.deep.equal({ data: "/wA=", encoding: "base64" });
    expect(dataFields(new Uint8Array())).to.deep.equal({ data: "" });
  });

  it("prints an entry on one line, whatever is in it", () => {
    const entry = { index: 7, term: 2, data: text('two\nlines "quoted"') };
    expect(entryJson(entry)).to.equal('{"index":7,"term":2,"data":"two\\nlines \\"quoted\\""}');
    expect(entryLine(entry)).to.equal('       7  term 2  two\\nlines "quoted"');
  });

  it("never sends control characters of an entry to a terminal", () => {
    expect(escapeControls("\u001b[31mred\u0007\u009b1m\u202eabc\u2028")).to.equal(
      "\\u001b[31mred\\u0007\\u009b1m\\u202eabc\\u2028",
    );
    expect(escapeControls("tab\tand ünïcode 日本")).to.equal("tab\\tand ünïcode 日本");
  });

  it("shows responsive and unresponsive nodes, and why a node cannot participate", () => {
    const table = statusTable({
      group: "g",
      cluster: null,
      leader: null,
      nodes: [
        { id: nodeId("n0"), role: "follower", ...healthy },
        { id: nodeId("n1"), role: "follower", ...healthy, intake: "full", standing: "wiped" },
        unreachableRow("n2", "refused"),
      ],
    });
    expect(table).to.match(/\nn2: refused$/);
    const [title, head, ...rows] = table.split("\n");
    expect(title).to.equal("group g, leader unknown");
    expect(head).to.match(/^node +role +term +commit +last +chain crc +lag +intake +pid$/);
    expect(rows[0]).to.match(/^n0 +follower +3 +9 +9 +000000ab +0 +open +5$/);
    expect(rows[1]).to.match(/^n1 +follower \(wiped\) +3 .* full +5$/);
    expect(rows[2]).to.match(/^n2 +unreachable$/);
  });

  it("gives advice only when a majority cannot vote", () => {
    const votes = (id: string): StatusRow => ({ id: nodeId(id), role: "follower", ...healthy });
    const adviceFor = (...nodes: readonly StatusRow[]): string =>
      statusAdvice({ group: "g", cluster: null, leader: null, nodes });
    const wiped = { ...votes("n1"), standing: "wiped" } as StatusRow;
    const away = unreachableRow("n2", "refused");
    expect(adviceFor(votes("n0"), votes("n1"), away)).to.equal("");
    expect(adviceFor(votes("n0"), wiped, away)).to.contain("`quorumlog recover --help`");
  });

  it("is healthy only with a leader and a majority that can vote", () => {
    const node = (id: string, standing?: string) => ({
      id: nodeId(id),
      role: "follower",
      ...healthy,
      standing,
    });
    const healthOf = (...nodes) => isHealthy({ group: "g", cluster: null, leader: "n0", nodes });
    expect(healthOf(node("n0"), node("n1"), node("n2", "wiped"))).to.equal(true);
    expect(healthOf(node("n0"), node("n1", "wiped"), unreachableRow("n2", "refused"))).to.equal(false);
    expect(healthOf(node("n0", "failed"), node("n1"), node("n2"))).to.equal(false);
  });

  it("has every key of a status for a node that cannot be reached, null where nothing is known", () => {
    expect(unreachableRow("n2", "refused")).to.deep.equal({
      id: "n2",
      role: "unreachable",
      term: null,
      commitIndex: null,
      lastIndex: null,
      chainCrc: null,
      lag: null,
      readOnly: null,
      intake: null,
      pid: null,
      error: "refused",
    });
  });

  it("draws tables with lines on a terminal, whose columns hold wide characters too", () => {
    const { isTTY } = process.stdout;
    process.stdout.isTTY = true;
    try {
      const drawn = table(
        ["node", "data"],
        [
          ["n0", "/日本"],
          ["n1", "/e\u0301"],
        ],
      );
      expect(drawn.split("\n")).to.deep.equal([
        "┌──────┬───────┐",
        "│ node │ data  │",
        "├──────┼───────┤",
        "│ n0   │ /日本 │",
        "├──────┼───────┤",
        "│ n1   │ /e\u0301    │",
        "└──────┴───────┘",
      ]);
    } finally {
      process.stdout.isTTY = isTTY;
    }
  });
});

describe("the status of a log that rejects appends", () => {
  const reportOf = (...intakes: string[]) => ({
    leader: "n0",
    nodes: intakes.map((intake, n) => ({ id: `n${n}`, intake })),
  });

  it("is unhealthy, and says why", () => {
    expect(isHealthy(reportOf("open", "read-only", "full"))).to.equal(true);
    expect(isHealthy(reportOf("open", "full", "full"))).to.equal(false);
    expect(statusAdvice(reportOf("open", "full", "full"))).to.contain("no majority has disk space");
    expect(statusAdvice(reportOf("read-only"))).to.contain("n0 is read-only");
  });
});
