import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { eventually, program, testCluster } from "./support/cluster.ts";
import { freeBase } from "./support/terminal.ts";

const signals = ["SIGHUP", "SIGUSR1", "SIGUSR2"] as const;
const textOf = (file: string): string => (fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "");

describe("e2e: a log rotation signal", () => {
  it("does not terminate a node that logs to standard error, or open a debugger port", async () => {
    const cluster = await testCluster(1);
    try {
      const [node] = cluster.nodes;
      if (node === undefined) throw new Error();
      await cluster.startAll();
      for (const signal of signals) {
        node.signal(signal);
        await eventually(
          `heard ${signal}`,
          async () => textOf(node.logFile).includes(`${signal}: `) || undefined,
        );
      }
      await cluster.client().append("still here");
      expect(textOf(node.logFile)).to.not.match(/debugger/i);
    } finally {
      await cluster.dispose();
    }
  });

  it("makes three nodes reopen their log files, whichever process receives it", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-rotate-"));
    const args = [program, "start", "--base-port", String(await freeBase()), "--data", directory];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    const exit = once(child, "exit");
    let said = "";
    for (const output of [child.stdout, child.stderr])
      output.on("data", (bytes: Buffer) => {
        said += bytes.toString();
      });
    const logs = ["n0", "n1", "n2"].map((node) => path.join(directory, `${node}.log`));
    try {
      const started = async (): Promise<true | undefined> => said.includes("What to type next") || undefined;
      await eventually("three nodes", started);
      const [first = 0] = [...said.matchAll(/^n0 +\w+ +(\d+)/gm)].map(([, pid]) => Number(pid));
      for (const [pid, expected] of [
        [child.pid as number, logs],
        [first, logs.slice(0, 1)],
      ] as const) {
        for (const log of logs) fs.renameSync(log, `${log}.old`);
        process.kill(pid, "SIGHUP");
        for (const log of expected)
          await eventually(
            `a new ${log}`,
            async () => textOf(log).includes("reopened the log file") || undefined,
          );
        for (const log of logs) if (!fs.existsSync(log)) fs.renameSync(`${log}.old`, log);
      }
    } finally {
      child.kill("SIGTERM");
      expect(await exit).to.deep.equal([0, null]);
      fs.rmSync(directory, { recursive: true });
    }
    expect(said).to.not.match(/debugger/i);
  });
});
