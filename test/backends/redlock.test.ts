/** Two bugs of Redlock 5.0.0-beta.2, each shown in a simulation and with real processes. */
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { redis, simulate } from "../../dist/simulate/simulate.js";
import { withRealRedis } from "../support/real-redis.js";

const root = fileURLToPath(new URL(".", import.meta.url));
const entry = `${root}redis/redlock-worker.js`;

/** Whether a routine took a step after another had begun. */
function overlaps(lines: string[]): boolean {
  const steps = lines.toSorted().flatMap((line) => /step of (.*)/.exec(line)?.[1] ?? []);
  const turns = steps.filter((routine, index) => routine !== steps[index - 1]);
  return new Set(turns).size < turns.length;
}

const isAbortedAsExpired = (lines: string[]) => lines.some((line) => line.includes("already-expired"));

/** @returns the lines that two workers print in each run. */
async function simulateWorkers(RETRIES: string, faults: object, seeds: number): Promise<string[][]> {
  const { runs } = await simulate({
    root,
    hosts: { r1: redis(), r2: redis(), r3: redis(), a: entry, b: entry },
    env: { SERVERS: "r1,r2,r3", RETRIES },
    client: (sim) => sim.sleep(20_000),
    seconds: 20,
    faults,
    seeds,
    regressions: false,
  });
  return runs.map(({ logs }) => logs.map((line) => line.replace(/^\w+: /, "")));
}

/** Runs two real workers until their lines show the bug. @param stalls cuts off each worker when it takes the lock. */
function confirm(RETRIES: string, stalls: boolean, showsBug: (lines: string[]) => boolean): Promise<void> {
  return withRealRedis(async (socket) => {
    const lines = [];
    const events = new EventEmitter();
    const workers = ["a", "b"].map((HOSTNAME) => {
      const SERVERS = `${socket}-${HOSTNAME}`;
      const links = [];
      const proxy = createServer((link) => {
        links.push(link.on("error", () => {}));
        link.pipe(connect(socket).on("error", () => {})).pipe(link);
      }).listen(SERVERS);
      const child = spawn(process.execPath, [entry], { env: { ...process.env, SERVERS, RETRIES, HOSTNAME } });
      createInterface(child.stdout).on("line", (line) => {
        if (stalls) for (const link of links) link.unpipe();
        lines.push(line);
        if (showsBug(lines)) events.emit("bug");
      });
      return { child, proxy, links };
    });
    try {
      await once(events, "bug", { signal: AbortSignal.timeout(120_000) });
    } finally {
      for (const { child, proxy, links } of workers) {
        child.kill();
        proxy.close();
        for (const link of links) link.destroy();
      }
    }
  });
}

describe("Redlock", () => {
  it("excludes routines from each other without faults", async () => {
    const [lines] = await simulateWorkers("0", {}, 1);
    expect(lines).to.have.length.above(100);
    expect(overlaps(lines) || isAbortedAsExpired(lines)).to.equal(false);
  });

  // No timer watches the expiry while an extension waits for its reply.
  describe("does not abort a routine whose lock expires during a partition", () => {
    it("in a simulation", async () => {
      expect((await simulateWorkers("0", { partition: "2s" }, 10)).some(overlaps)).to.equal(true);
    });
    it("with real processes", () => confirm("0", true, overlaps));
  });

  // It counts the lock's duration from the first attempt, not from the one that succeeded.
  describe("aborts a routine that has waited for its lock, without any fault", () => {
    it("in a simulation", async () => {
      expect((await simulateWorkers("30", {}, 1)).some(isAbortedAsExpired)).to.equal(true);
    });
    it("with real processes", () => confirm("30", false, isAbortedAsExpired));
  });
});
