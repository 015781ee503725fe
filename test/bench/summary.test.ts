import { expect } from "chai";
import { type Cell, totalsOf } from "#bench/compare/cell";
import { Options } from "#bench/compare/command";
import { chartOf } from "#bench/summary/chart";
import { linesOf } from "#bench/summary/lines";
import { measureRows } from "#bench/summary/measure";
import { rows } from "#bench/summary/rows";
import { summaryMarkdown } from "#bench/summary/tables";

function cell(name: string, operation: string, inFlight: number, operations: number, more = {}): Cell {
  const turn = { seconds: 1, latenciesMs: [2], operations, serverCpuSeconds: [0.3], clientCpuSeconds: 0.3 };
  return { name, version: "1.2", note: "", operation, bytes: 1_024, inFlight, ...totalsOf([turn]), ...more };
}

function tableOf(...cells: Cell[]): string[] {
  const report = { cells, disks: [], skipped: [], failed: [] };
  const lines = summaryMarkdown(report, linesOf(rows, cells)).split("\n");
  return lines.filter((line) => line.startsWith("|")).slice(2);
}

describe("bench: summary", () => {
  it("compares brokers with the plain log, and each kind of read with the same peer", () => {
    const table = tableOf(
      cell("quorumlog brokers", "broker send", 256, 100),
      cell("quorumlog, plain log", "broker send", 256, 400),
      cell("RocketMQ in DLedger mode", "broker send", 256, 50),
      cell("quorumlog log", "read", 1, 600),
      cell("quorumlog log, no copy", "read", 1, 1_200),
      cell("quorumlog topic", "read", 1, 150),
      cell("JetStream as shipped", "read", 1, 300),
    );
    expect(table).to.deep.equal([
      "| broker send | 256 | quorumlog 1.2, plain log | 100 | 400 | 0.25× | 2 / 2 | 6,000 / 1,500 |",
      "| broker send | 256 | RocketMQ 1.2 in DLedger mode | 100 | 50 | 2.00× | 2 / 2 | 6,000 / 12,000 |",
      "| log read |  | JetStream 1.2 as shipped | 600 | 300 | 2.00× |  | 1,000 / 2,000 |",
      "| log read, no copy |  | JetStream 1.2 as shipped | 1,200 | 300 | 4.00× |  | 500 / 2,000 |",
      "| topic read |  | JetStream 1.2 as shipped | 150 | 300 | 0.50× |  | 4,000 / 2,000 |",
    ]);
  });

  it("says how a peer's work differs, and shows both delays of an idle queue", () => {
    const cells = [
      cell("quorumlog", "stream write", 500, 100),
      cell("DistributedLog", "stream write", 500, 200),
      cell("quorumlog", "idle job", 1, 10),
      cell("JetStream, synced", "idle job", 1, 10, { p50Ms: 3 }),
    ];
    expect(summaryMarkdown({ cells, disks: [], skipped: [], failed: [] }, linesOf(rows, cells)))
      .to.include("pass through a write proxy")
      .and.include("| p50 2 / 3 ms |")
      .and.not.include("DLedger acknowledges");
  });

  it("shows both times to ready after the cold row", () => {
    const ours = cell("quorumlog", "append, cold", 1, 100, { readyMs: 1_200 });
    const theirs = cell("JetStream, synced", "append, cold", 1, 200, { readyMs: 400 });
    expect(tableOf(ours, theirs)).to.deep.equal([
      "| append, cold | 1 | JetStream 1.2, synced | 100 | 200 | 0.50× | 2 / 2 | 6,000 / 3,000 |",
      "| time to ready |  | JetStream 1.2, synced |  |  | 1.2 s / 0.4 s |  |  |",
    ]);
    expect(chartOf(linesOf(rows, [ours, theirs])))
      .to.include("JetStream 1.2, synced")
      .and.include("1.2 s / 0.4 s");
    expect(chartOf(linesOf(rows, [ours])))
      .to.include("1.2 s / not measured")
      .and.not.include("NaN");
  });

  it("runs each system of a comparison once, and only quorumlog's with --alone", async () => {
    const comparisons = async (...args: string[]) => {
      const all: string[][] = [];
      const session = {
        compare: async (systems) => all.push(systems.map(({ name }) => name)),
        checkSynced: () => undefined,
      };
      const wanted = rows.filter(({ id }) => /cold|broker|read/.test(id));
      await measureRows(session, new Options("  --alone", args), wanted);
      return all;
    };
    const brokers = ["quorumlog brokers", "quorumlog, plain log"];
    const readers = [
      "quorumlog log",
      "quorumlog log, no copy",
      "quorumlog stream",
      "quorumlog stream, no copy",
      "quorumlog topic",
    ];
    expect(await comparisons()).to.deep.equal([
      ["quorumlog", "JetStream, synced"],
      brokers,
      [...readers, "JetStream as shipped"],
    ]);
    expect(await comparisons("--alone")).to.deep.equal([["quorumlog"], brokers, readers]);
  });
});
