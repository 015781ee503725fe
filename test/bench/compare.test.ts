import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { totalsOf } from "#bench/compare/cell";
import { Options } from "#bench/compare/command";
import { Session } from "#bench/compare/session";
import type { System, Turn } from "#bench/compare/system";
import { warmUp } from "#bench/compare/warm-up";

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

  it("counts operations that were timed in groups", () => {
    const pass = { ...turn(1, 2_000), seconds: 2, operations: 1_000, serverReadBytes: 1_100_000 };
    expect(totalsOf([pass, pass])).to.deep.include({
      perSecond: 500,
      turnsPerSecond: [500, 500],
      serverCpuMicros: [500, 250],
      more: { "server bytes read": 1_100 },
    });
  });

  it("counts a long turn toward the warm-up's limit with its whole duration", async () => {
    let turns = 0;
    const slow = async () => ({ ...turn(100 * 2 ** ++turns), seconds: 2 });
    expect(await warmUp(undefined, slow)).to.deep.equal({ seconds: 12, isSteady: false });
    expect(turns).to.equal(6);
  });

  it("reports the median time to ready, and none for servers that kept running", () => {
    expect(totalsOf([900, 300, 400].map((readyMs) => ({ ...turn(1), readyMs }))).readyMs).to.equal(400);
    expect(totalsOf([turn(1)])).to.not.have.property("readyMs");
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
});
