import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { type Cell, totalsOf } from "#bench/compare/cell";
import { Options } from "#bench/compare/command";
import { Session } from "#bench/compare/session";
import type { System, Turn } from "#bench/compare/system";
import { warmUp } from "#bench/compare/warm-up";
import { chartOf } from "#bench/summary/chart";
import { linesOf, rows } from "#bench/summary/rows";

function turn(operations: number, latencyMs = 1): Turn {
  const latenciesMs = new Array(operations).fill(latencyMs);
  return { seconds: 1, latenciesMs, serverCpuSeconds: [0.5, 0.25], clientCpuSeconds: 0.1 };
}

describe("bench: comparisons", () => {
  const rising = (untilSecond: number) => {
    let second = 0;
    return async () => turn(100 * Math.min(++second, untilSecond));
  };

  it("warms up until the rate stops rising, and reports when the limit ends the warm-up", async () => {
    expect(await warmUp(undefined, rising(1))).to.deep.equal({ seconds: 6, isSteady: true });
    expect(await warmUp(undefined, rising(4))).to.deep.equal({ seconds: 9, isSteady: true });
    expect(await warmUp(undefined, rising(20))).to.deep.equal({ seconds: 12, isSteady: false });
    expect(await warmUp("jvm", rising(20))).to.deep.equal({ seconds: 27, isSteady: true });
  });

  it("includes a slow turn in the rate and the percentiles", () => {
    expect(totalsOf([turn(950), turn(50, 20)])).to.deep.include({
      perSecond: 500,
      p50Ms: 1,
      p99Ms: 20,
      serverCpuMicros: [1_000, 500],
      clientCpuMicros: 200,
    });
  });

  it("alternates the order of turns, and keeps the other results if a peer fails @slow", async function () {
    this.timeout(120_000);
    const events: string[] = [];
    const system = (name: string): System => ({
      name,
      note: "",
      start: async () => ({
        version: "1",
        drive: async () => {
          if (name === "broken") throw new Error("no leader");
          events.push(name);
          return turn(10);
        },
        stop: async () => void events.push(`stop ${name}`),
      }),
    });
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-test-"));
    const session = new Session(directory, { seconds: 1, rounds: 2, warmUpSecondsMax: 0 });
    await session.compare(["quorumlog", "broken", "peer"].map(system), [{ bytes: 1, inFlight: 1 }]);
    fs.rmSync(directory, { recursive: true });
    expect(events.join()).to.equal("quorumlog,peer,peer,quorumlog,stop quorumlog,stop broken,stop peer");
    expect(session.report.cells.map(({ name }) => name)).to.deep.equal(["quorumlog", "peer"]);
    expect(session.report.skipped).to.deep.equal(["broken: 1 bytes, 1 in flight, round 1: no leader"]);
  });

  it("rejects invalid options", () => {
    const options = (...args: string[]) => new Options("  --rounds N  turns\n  --only NAME  systems", args);
    expect(() => options("--round", "1")).to.throw(/--round/);
    expect(() => options("--rounds", "1e3").method).to.throw(/expected integers/);
    expect(() => options("--rounds", "1,2").method).to.throw(/expected one number/);
    expect(() => options("--only", "a,c").names("only", ["a", "b"])).to.throw(/any of a, b/);
  });

  it("meets a target only if all of its parts hold and the peer was measured", () => {
    const cell = (name: string, operations: number, latencyMs: number): Cell => ({
      ...{ name, version: "4.17", note: "", operation: "ledger add", bytes: 1_024, inFlight: 256 },
      ...totalsOf([turn(operations, latencyMs)]),
    });
    const lines = (...peer: Cell[]) => linesOf(rows, [cell("quorumlog", 300, 1), ...peer]);
    expect(lines(cell("BookKeeper", 100, 2))[0]).to.include({ ratio: 3, p99Ratio: 0.5, isMet: true });
    expect(lines(cell("BookKeeper", 101, 2))[0]).to.include({ isMet: false });
    expect(lines(cell("BookKeeper", 100, 1.9))[0]).to.include({ isMet: false });
    expect(lines()[0]).to.include({ isMet: undefined });
    expect(chartOf(lines(cell("BookKeeper", 100, 2)))).to.include("BookKeeper 4.17");
    expect(chartOf(lines())).to.include("not measured").and.not.include("NaN");
  });
});
