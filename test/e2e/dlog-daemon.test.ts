import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { word } from "#harness/servers/stream-cluster";
import { freePorts } from "../support/free-ports.ts";
import { projectRoot } from "../support/sources.ts";
import { type Run, run } from "./support/run.ts";

describe("e2e: bin/dlog-daemon.sh", () => {
  let work: string;
  beforeEach(() => {
    work = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-dlog-"));
  });
  afterEach(() => fs.rmSync(work, { recursive: true }));

  /** A server's configuration. The rest of its ensemble is not running. */
  async function configuration(): Promise<{ port: number; file: string }> {
    const [port = 0, ...peers] = await freePorts(4);
    const data = path.join(work, "zookeeper");
    fs.mkdirSync(data);
    fs.writeFileSync(path.join(data, "myid"), "1\n");
    const file = path.join(work, "zookeeper.conf");
    const servers = peers.map((peer, at) => `server.${at + 1}=127.0.0.1:${peer}:${peer}`);
    const lines = [`dataDir=${data}`, `clientPort=${port}`, "4lw.commands.whitelist=*", ...servers, ""];
    fs.writeFileSync(file, lines.join("\n"));
    return { port, file };
  }

  it("runs a server through a symlink, and the server responds before the rest of its ensemble is up", async () => {
    fs.symlinkSync(projectRoot, path.join(work, "distributedlog-service"));
    const { port, file } = await configuration();
    const env = { DLOG_PID_DIR: "pids", DLOG_LOG_DIR: path.join(work, "logs") };
    const daemon = (...args: string[]): Promise<Run> =>
      run("./distributedlog-service/bin/dlog-daemon.sh", args, { cwd: work, env });
    try {
      const started = await daemon("start", "zookeeper", file);
      expect(started.code, started.stderr).to.equal(0);
      expect(await word(port, "ruok")).to.equal("imok");
      expect(fs.readdirSync(path.join(work, "pids"))).to.deep.equal(["dlog-zookeeper-0.pid"]);
      const pid = Number(fs.readFileSync(path.join(work, "pids/dlog-zookeeper-0.pid"), "utf8"));
      process.kill(pid, "SIGHUP");
    } finally {
      const stopped = await daemon("stop", "zookeeper");
      expect(stopped.stdout.toString(), stopped.stderr).to.match(/^doing stop.*Shutdown completed\.\n$/s);
    }
    expect(await word(port, "ruok")).to.equal("");
    const broken = await daemon("start", "zookeeper", path.join(work, "nowhere.conf"));
    expect(broken.code).to.equal(1);
    expect(broken.stderr).to.contain("zookeeper did not start").and.to.contain("nowhere.conf");
  });

  it("reads variables from conf/dlogenv.sh, unless the environment overrides them", async () => {
    for (const directory of ["bin", "conf"]) fs.mkdirSync(path.join(work, directory));
    fs.copyFileSync(path.join(projectRoot, "bin/dlog-daemon.sh"), path.join(work, "bin/dlog-daemon.sh"));
    fs.symlinkSync(path.join(projectRoot, "dist"), path.join(work, "dist"));
    const lines = ["DLOG_PID_DIR=$DL_HOME/its-pids", "SERVICE_PORT=7", "DLOG_START_TIMEOUT=soon", ""];
    fs.writeFileSync(path.join(work, "conf/dlogenv.sh"), lines.join("\n"));
    const script = path.join(work, "bin/dlog-daemon.sh");
    const reported = await run(script, ["start", "zookeeper", "x"]);
    expect([reported.code, reported.stderr]).to.deep.equal([
      1,
      'DLOG_START_TIMEOUT is "soon"; allowed: a whole number of seconds\n',
    ]);
    const env = { DLOG_START_TIMEOUT: "20", DLOG_LOG_DIR: path.join(work, 'it\'s $HOME "here"') };
    const other = await run(script, ["start", "zookeeper", "x"], { env });
    expect(other.code).to.equal(1);
    expect(other.stdout.toString()).to.contain(`logging to ${env.DLOG_LOG_DIR}/dlog-zookeeper-7.log\n`);
    expect(fs.existsSync(path.join(work, "its-pids"))).to.equal(true);
  });
});
