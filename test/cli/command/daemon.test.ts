import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { hasExited } from "#prod/platform/process/platform";
import { type Run, run } from "../../e2e/support/run.ts";
import { needsUnix } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";

/** A stand-in for any service, whose behaviour is selected by an argument. */
const standIn = `const [name, manner, ...rest] = process.argv.slice(2);
if (manner === "broken") {
  console.error(name + " finds no " + rest.join(" "));
  process.exit(78);
}
if (manner === "deaf") process.on("SIGTERM", () => undefined);
console.log(name, "runs with", rest.join(" "));
setInterval(() => undefined, 1000);
const waits = manner === "waiting" ? "too few others run" : undefined;
if (manner !== "silent") process.send({ type: "started", waits });`;

const caller = (home: string): string => `
import { dispatch } from ${JSON.stringify(path.join(projectRoot, "dist/cli/command/table.js"))};
import { daemonTable } from ${JSON.stringify(path.join(projectRoot, "dist/cli/command/daemon.js"))};
const service = (name, variable) => ({ name, port: { variable, fallback: "0" } });
const services = [service("bookie", "SERVICE_PORT"), service("writeproxy", "WP_SERVICE_PORT")];
const [program, home] = ${JSON.stringify([path.join(home, "stand-in.cjs"), home])};
process.exitCode = await dispatch(daemonTable({ services, program, home, environment: process.env }), process.argv.slice(2));`;

describe("dlog-daemon", function () {
  this.timeout(30_000);
  let home: string;
  let others: ChildProcess[];
  before(function () {
    needsUnix(this, "daemon scripts");
  });
  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-daemon-"));
    others = [];
    fs.writeFileSync(path.join(home, "stand-in.cjs"), standIn);
    fs.writeFileSync(path.join(home, "caller.mjs"), caller(home));
  });
  afterEach(() => {
    for (const other of others) other.kill("SIGKILL");
    for (const file of pidFiles()) {
      const pid = pidIn(file);
      if (pid !== process.pid && lives(pid)) process.kill(pid, "SIGKILL");
    }
    fs.rmSync(home, { recursive: true });
  });

  const daemon = (args: string, env: Record<string, string> = {}): Promise<Run> =>
    run(process.execPath, [path.join(home, "caller.mjs"), ...args.split(" ")], { env });
  const pidFiles = (): string[] => {
    const directory = path.join(home, "pids");
    return fs.existsSync(directory) ? fs.readdirSync(directory).sort() : [];
  };
  const pidIn = (file: string): number => Number(fs.readFileSync(path.join(home, "pids", file), "utf8"));
  const lives = (pid: number): boolean => !hasExited(pid);

  it("starts a service, which outlives the command, and stops it by its pid file", async () => {
    const log = path.join(home, "logs/dlog-bookie-3181.log");
    const env = { SERVICE_PORT: "3181" };
    const started = await daemon("start bookie well --conf bookie-1.conf", env);
    expect(started.code, started.stderr).to.equal(0);
    expect(started.stdout.toString()).to.equal(
      `doing start bookie ...\nstarting bookie, logging to ${log}\n`,
    );
    const pid = pidIn("dlog-bookie-3181.pid");
    expect(lives(pid)).to.equal(true);
    expect(fs.readFileSync(log, "utf8")).to.equal("bookie runs with --conf bookie-1.conf\n");

    const again = await daemon("start bookie well", env);
    expect([again.code, again.stderr]).to.deep.equal([
      1,
      `bookie running as process ${pid}.  Stop it first.\n`,
    ]);

    const stopped = await daemon("stop bookie", env);
    expect(stopped.code, stopped.stderr).to.equal(0);
    // Word for word what the cluster guide shows.
    expect(stopped.stdout.toString()).to.equal(
      "doing stop bookie ...\nstopping bookie\nShutdown is in progress... Please wait...\nShutdown completed.\n",
    );
    expect([lives(pid), pidFiles()]).to.deep.equal([false, []]);
    expect((await daemon("stop bookie", env)).stdout.toString()).to.contain("no bookie to stop");
  });

  it("leaves a service running while it waits for others, and reports what it is waiting for", async () => {
    const started = await daemon("start bookie waiting");
    expect(started.code, started.stderr).to.equal(0);
    const text = "bookie is running, but not serving yet: too few others run\n";
    expect(started.stdout.toString()).to.contain(text);
    expect(lives(pidIn("dlog-bookie-0.pid"))).to.equal(true);
  });

  it("distinguishes instances of one kind by their ports, including write proxies", async () => {
    const [first, second] = [{ WP_SERVICE_PORT: "4181", SERVICE_PORT: "9" }, { WP_SERVICE_PORT: "4182" }];
    const started = await Promise.all([first, second].map((env) => daemon("start writeproxy well", env)));
    expect(started.map(({ code }) => code)).to.deep.equal([0, 0]);
    expect(pidFiles()).to.deep.equal(["dlog-writeproxy-4181.pid", "dlog-writeproxy-4182.pid"]);
    expect((await daemon("stop writeproxy", { WP_SERVICE_PORT: "4183" })).stdout.toString()).to.contain(
      "no writeproxy to stop; others are running: WP_SERVICE_PORT=4181, WP_SERVICE_PORT=4182\n",
    );
    expect((await daemon("stop writeproxy", first)).code).to.equal(0);
    expect(pidFiles()).to.deep.equal(["dlog-writeproxy-4182.pid"]);
    expect(lives(pidIn("dlog-writeproxy-4182.pid"))).to.equal(true);
  });

  it("exits with 1 and the reason when the service does not respond, and leaves nothing behind", async () => {
    const broken = await daemon("start bookie broken journal directory");
    const reason = "bookie did not start: it exited with exit code 78\nbookie finds no journal directory\n";
    expect([broken.code, broken.stderr]).to.deep.equal([1, reason]);
    const silent = await daemon("start bookie silent", { DLOG_START_TIMEOUT: "1" });
    expect([silent.code, silent.stderr]).to.deep.equal([
      1,
      "bookie did not respond within 1 s\nbookie runs with \n".trimEnd().concat("\n"),
    ]);
    expect(pidFiles()).to.deep.equal([]);
    expect((await daemon("start nothing")).stderr).to.match(
      /no service "nothing"; available: bookie, writeproxy/,
    );
    expect((await daemon("restart bookie")).code).to.equal(64);
  });

  it("ignores a stale pid file, even if another program now has that pid @slow", async () => {
    const other = spawn("sleep", ["60"]);
    others.push(other);
    const file = path.join(home, "pids/dlog-bookie-0.pid");
    fs.mkdirSync(path.dirname(file));
    for (const left of [`${other.pid}\n`, "4194304\n", "0\n", "-1\n", ""]) {
      fs.writeFileSync(file, left);
      expect((await daemon("stop bookie")).stdout.toString()).to.contain("no bookie to stop");
      fs.writeFileSync(file, left);
      const started = await daemon("start bookie well");
      expect(started.code, started.stderr).to.equal(0);
      expect((await daemon("stop bookie")).stdout.toString()).to.contain("Shutdown completed.");
    }
    expect(other.exitCode ?? other.signalCode).to.equal(null);
  });

  it("kills a service that ignores the request to stop @slow", async () => {
    expect((await daemon("start bookie deaf")).code).to.equal(0);
    const pid = pidIn("dlog-bookie-0.pid");
    const env = { DLOG_STOP_TIMEOUT: "1" };
    const deaf = await daemon("stop bookie", env);
    expect([deaf.code, lives(pid)]).to.deep.equal([1, true]);
    expect(deaf.stderr).to.contain(`bookie (process ${pid}) has not stopped within 1 s`);
    expect((await daemon("stop bookie -force", env)).code).to.equal(0);
    expect([lives(pid), pidFiles()]).to.deep.equal([false, []]);
  });
});
