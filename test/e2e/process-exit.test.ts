import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import { hangMsMax } from "#harness/processes";
import { freePort } from "../support/free-ports.ts";
import { skipLoudly } from "../support/skip.ts";
import { eventually, program } from "./support/cluster.ts";
import { quorumlog, run } from "./support/run.ts";
import { freeBase } from "./support/terminal.ts";

/** Runs before the program, in its process. */
const injected = (script: string): string[] => [
  "--import",
  `data:text/javascript,${encodeURIComponent(script)}`,
];

/** Throws in a separate event loop turn, once the program has installed its uncaughtException handler. */
const fault = `const waits = setInterval(() => {
  if (process.listenerCount("uncaughtException") === 0) return;
  clearInterval(waits);
  throw new Error("planted");
}, 1);`;

/** Makes each file read take half a second. */
const slowReads = `import * as fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
const { read } = fs;
createRequire("file:///")("node:fs").read = (...all) => setTimeout(() => read(...all), 500);
syncBuiltinESMExports();`;

/** From SIGTERM or the first file read onwards, one thread blocks on a pipe that has no writer. */
const hangs = (from: "stop" | "start", pipe: string): string => `import * as fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
const host = createRequire("file:///")("node:fs");
const { open } = fs;
const hang = () => {
  open(${JSON.stringify(pipe)}, "r", () => undefined);
  fs.writeFileSync(${JSON.stringify(`${pipe}.hangs`)}, "");
};
if (${from === "start"}) host.read = hang;
else process.once("SIGTERM", () => {
  host.close = hang;
  syncBuiltinESMExports();
});
syncBuiltinESMExports();`;

describe("e2e: process exit", () => {
  it("an internal error has its own exit code", async () => {
    const cases: readonly [code: number, args: readonly string[]][] = [
      [70, ["log", "append", "--data", "x", "--peers", "n0-127.0.0.1:1"]],
      [5, ["sim", "--seeds", "1..500", "--scenario", "failover"]],
    ];
    for (const [code, args] of cases) {
      const ended = await run(process.execPath, [...injected(fault), program, ...args]);
      expect(ended.stderr).to.match(/^quorumlog: internal error: Error: planted\n +at /);
      expect(ended.code, args[0]).to.equal(code);
    }
  });

  it("three nodes keep running when the reader of their output closes the pipe", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-endings-"));
    const base = await freeBase();
    const args = [program, "start", "--base-port", String(base), "--data", directory];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    const exit = once(child, "exit");
    let output = "";
    child.stdout.on("data", (bytes: Buffer) => {
      output += bytes.toString();
    });
    await eventually("three nodes", async () => (output.includes("What to type next") ? true : undefined));
    child.stdout.destroy();
    child.stderr.destroy();
    const pids = [...output.matchAll(/^n\d +\w+ +(\d+)/gm)].map(([, pid]) => Number(pid));
    process.kill(pids[0] as number, "SIGKILL");
    const peers = [0, 1, 2].map((at) => `n${at}-127.0.0.1:${base + at}`).join(";");
    for (let n = 0; n < 2; n++) {
      const appended = await quorumlog(["log", "append", "--data", "still here", "--peers", peers]);
      expect(appended.code, appended.stderr).to.equal(0);
    }
    expect(child.exitCode).to.equal(null);
    child.kill("SIGTERM");
    expect(await exit).to.deep.equal([0, null]);
    fs.rmSync(directory, { recursive: true });
  });

  /** Stops a single-node group whose disk hangs. @returns its exit status and output. */
  async function stopHanging(from: "stop" | "start", before: readonly string[] = []) {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-endings-"));
    const pipe = path.join(directory, "pipe");
    expect((await run("mkfifo", [pipe])).code).to.equal(0);
    const [port, httpPort] = [await freePort(), await freePort()];
    const own = ["--self-id", "n0", "--peers", `n0-127.0.0.1:${port}`, "--data", path.join(directory, "n0")];
    const more = ["--http-port", String(httpPort), "--stop-timeout-ms", "500"];
    const [file = "", ...rest] = [...before, process.execPath, ...injected(hangs(from, pipe)), program];
    const child = spawn(file, [...rest, "start", ...own, ...more], { stdio: ["ignore", "ignore", "pipe"] });
    const exit = once(child, "exit");
    let output = "";
    child.stderr.on("data", (bytes: Buffer) => {
      output += bytes.toString();
    });
    try {
      const there = (): boolean =>
        from === "stop" ? output.includes('"started"') : fs.existsSync(`${pipe}.hangs`);
      await eventually("the start of the node", async () => {
        if (child.exitCode !== null) throw new Error(`exited with ${child.exitCode}: ${output}`);
        return there() || undefined;
      });
      const { pid = 0 } = child;
      const inner = () => Number(fs.readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));
      process.kill(before.length === 0 ? pid : inner(), "SIGTERM");
      const how = await Promise.race([exit, sleep(hangMsMax, "no exit", { ref: false })]);
      return { how, said: output };
    } finally {
      child.kill("SIGKILL");
      await exit;
      fs.rmSync(directory, { recursive: true });
    }
  }

  for (const from of ["start", "stop"] as const)
    it(`a node whose disk hangs from its ${from} onwards exits within stopTimeoutMs`, async () => {
      const { how, said: output } = await stopHanging(from);
      expect(output).to.contain("not stopped within 500 ms");
      expect(how).to.deep.equal([null, "SIGKILL"]);
    });

  it("so does PID 1 of a container, which cannot kill itself with a signal", async function () {
    const container = ["--pid", "--fork", "--kill-child", "--mount-proc"];
    const can = await run("unshare", [...container, "true"]).catch(() => undefined);
    if (can?.code !== 0) return skipLoudly(this, "this user cannot create a container");
    const { how, said: output } = await stopHanging("stop", ["unshare", ...container]);
    expect(output).to.contain('"pid":1,').and.to.contain("not stopped within 500 ms");
    expect(how).to.deep.equal([null, "SIGSEGV"]);
  });

  it("a node that receives SIGTERM during startup exits without starting", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-endings-"));
    const [port, httpPort] = [await freePort(), await freePort()];
    const args = ["start", "--self-id", "n0", "--peers", `n0-127.0.0.1:${port}`, "--data", directory];
    const start = (before: readonly string[]) => {
      const all = [...before, program, ...args, "--http-port", String(httpPort)];
      const child = spawn(process.execPath, all, { stdio: ["ignore", "ignore", "pipe"] });
      const seen = { child, said: "", exit: once(child, "exit") };
      child.stderr.on("data", (bytes: Buffer) => {
        seen.said += bytes.toString();
      });
      return seen;
    };
    const first = start([]);
    await eventually("a node that runs", async () => (first.said.includes("started") ? true : undefined));
    first.child.kill("SIGTERM");
    expect(await first.exit).to.deep.equal([0, null]);

    const second = start(injected(slowReads));
    await eventually("its pages", () =>
      fetch(`http://127.0.0.1:${httpPort}/ping`).then(
        () => true,
        () => undefined,
      ),
    );
    second.child.kill("SIGTERM");
    expect(await second.exit).to.deep.equal([0, null]);
    expect(second.said)
      .to.contain("SIGTERM: exiting before startup has finished")
      .and.not.to.contain('"started"');
    fs.rmSync(directory, { recursive: true });
  });
});
