import { type ChildProcessByStdio, spawn, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import type { Readable, Writable } from "node:stream";
import { required } from "#core/base/assert";
import { hangMsMax } from "#harness/processes";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { durablePath } from "../../support/temporary-directory.ts";

const service = "./distributedlog-service";

/** Follows the output of each command, with its exit code. */
const endMark = "\u0001end";

/**
 * A shell in the environment that the cluster guide expects: the fixed ports and /tmp/data are private to it,
 * and `distributedlog-service` is this project. Its processes are killed when it exits.
 */
export class GuideShell {
  readonly home: string = durablePath("guide");
  private shell: ChildProcessByStdio<Writable, Readable, null> | undefined;
  private said = "";
  private typed = 0;

  start(): void {
    const { home } = this;
    fs.mkdirSync(home, { mode: 0o700 });
    const installed = path.join(home, service);
    fs.mkdirSync(installed);
    fs.symlinkSync(path.join(projectRoot, service, "bin"), path.join(installed, "bin"));
    const tutorials = "distributedlog-tutorials/distributedlog-basic";
    fs.mkdirSync(path.join(home, tutorials), { recursive: true });
    fs.symlinkSync(path.join(projectRoot, tutorials, "bin"), path.join(home, tutorials, "bin"));
    // The guide writes its configuration files here.
    fs.cpSync(path.join(projectRoot, service, "conf"), path.join(installed, "conf"), {
      recursive: true,
      dereference: true,
    });
    const inside =
      "ip link set lo up && mkdir -p /tmp/data && mount -t tmpfs none /tmp/data && mkdir -p /tmp/rmqstore && mount -t tmpfs none /tmp/rmqstore && exec bash";
    // In a private PID namespace, leftover daemons are killed with the shell.
    const args = [
      "--net",
      "--mount",
      "--pid",
      "--fork",
      "--mount-proc",
      "--kill-child",
      "bash",
      "-c",
      inside,
    ];
    this.shell = spawn("unshare", args, {
      cwd: home,
      stdio: ["pipe", "pipe", "inherit"],
      env: { ...process.env, DL_HOME: home, DLOG_PID_DIR: `${home}/pids`, DLOG_LOG_DIR: `${home}/logs` },
    });
    this.shell.stdout.on("data", (bytes: Buffer) => {
      this.said += bytes.toString();
    });
  }

  /** Why this machine cannot provide such a shell; undefined if it can. */
  static lacks(): string | undefined {
    const tried = spawnSync("unshare", [
      "--net",
      "--mount",
      "--pid",
      "--fork",
      "ip",
      "link",
      "set",
      "lo",
      "up",
    ]);
    return tried.status === 0 ? undefined : "it needs root, for a private network and /tmp/data";
  }

  static open(): GuideShell {
    const shell = new GuideShell();
    shell.start();
    return shell;
  }

  /** Runs one command. @returns its output and exit code. */
  async type(command: string): Promise<{ readonly output: string; readonly code: number }> {
    const shell = required(this.shell, "the shell has started");
    this.said = "";
    this.typed += 1;
    // Redirect to a file: Node.js makes an inherited pipe non-blocking, and `cat` then drops whatever does
    // not fit.
    const file = path.join(this.home, `said-${this.typed}`);
    shell.stdin.write(`{ ${command}\n} > ${file} 2>&1 </dev/null; echo "${endMark} $?"\n`);
    const until = performance.now() + hangMsMax;
    const end = new RegExp(`${endMark} (\\d+)\n`);
    for (;;) {
      const found = end.exec(this.said);
      if (found !== null) return { output: fs.readFileSync(file, "utf8"), code: Number(found[1]) };
      if (performance.now() > until || shell.exitCode !== null)
        throw new Error(`no end of: ${command}\n${fs.readFileSync(file, "utf8")}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  /** Pipes lines into a program. */
  async pipe(
    command: string,
    lines: readonly string[],
  ): Promise<{ readonly output: string; readonly code: number }> {
    return await this.type(`${command} << 'END'\n${lines.join("\n")}\nEND`);
  }

  /** Runs one command, which must exit with the expected code. @returns its output. */
  async run(command: string, expected = 0): Promise<string> {
    const { output, code } = await this.type(command);
    if (code !== expected) throw new Error(`${command}: exit code ${code}, expected ${expected}\n${output}`);
    return output;
  }

  /** The guide's section "Zookeeper". @param otherServer a command that runs another server on the same configuration file. */
  async startZookeeper(otherServer?: string): Promise<void> {
    const conf = `${service}/conf/zookeeper.conf`;
    await this.run(`cp ${conf}.template ${conf}`);
    await this.run("mkdir -p /tmp/data/zookeeper/txlog && echo 1 > /tmp/data/zookeeper/myid");
    if (otherServer === undefined)
      return void (await this.run(`${service}/bin/dlog-daemon.sh start zookeeper ${conf}`));
    await this.run(`{ ${otherServer} ${conf} > zookeeper.log 2>&1 & }`);
    // A server that is still starting may accept a connection and never close it.
    const answers = "{ echo srvr >&3 && timeout 2 grep -q Mode: <&3; } 3<>/dev/tcp/127.0.0.1/2181";
    // Give up before `type` does, so that the error includes the server's log.
    const wait = `timeout ${hangMsMax / 1_000 - 5} bash -c 'until ${answers}; do sleep 0.1; done' 2>/dev/null`;
    await this.run(`${wait} || { tail -n 30 zookeeper.log; false; }`);
  }

  /** The guide's ZooKeeper and its three bookies. */
  async startBookies(otherServer?: string): Promise<void> {
    const conf = `\${DL_HOME}/distributedlog-service/conf`;
    const run = (command: string): Promise<string> => this.run(command);
    await this.startZookeeper(otherServer);
    const nodes = ["/messaging", "/messaging/bookkeeper", "/messaging/bookkeeper/ledgers"];
    await this.pipe(
      `${service}/bin/dlog zkshell localhost:2181`,
      nodes.map((node) => `create ${node} ''`),
    );
    for (const n of [1, 2, 3]) {
      const own = `bookiePort=318${n}\ncodahaleStatsHttpPort=900${n}\njournalDirectory=/tmp/data/bk-${n}/journal\nledgerDirectories=/tmp/data/bk-${n}/ledgers`;
      await run(
        `{ cat ${service}/conf/bookie.conf.template; printf '${own}\n'; } > ${service}/conf/bookie-${n}.conf`,
      );
    }
    await this.pipe(`BOOKIE_CONF=${conf}/bookie-1.conf ${service}/bin/dlog bkshell metaformat`, ["Y"]);
    // In parallel: each command spends more time starting than working.
    const starts = [1, 2, 3].map(
      (n) =>
        `{ BOOKIE_CONF=${conf}/bookie-${n}.conf ${service}/bin/dlog bkshell bookieformat && SERVICE_PORT=318${n} ${service}/bin/dlog-daemon.sh start bookie --conf ${conf}/bookie-${n}.conf; } & started="$started $!"`,
    );
    await run(
      `started=; ${starts.join("\n")}\nfor one in $started; do wait $one || exit_code=$?; done; ( exit \${exit_code:-0} )`,
    );
  }

  async close(): Promise<void> {
    if (this.shell?.exitCode === null && this.shell.signalCode === null) {
      const ended = new Promise((resolve) => this.shell?.once("exit", resolve));
      this.shell.kill("SIGKILL");
      await ended;
    }
    fs.rmSync(this.home, { recursive: true, force: true });
  }
}

/**
 * Call this in a `describe`. It adds hooks that start and close a shell, or skip the suite on a machine that
 * cannot provide one. @returns the shell, and its `run` as `type`.
 */
export function guideShell(): { readonly shell: GuideShell; readonly type: GuideShell["run"] } {
  const shell = new GuideShell();
  before(function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    shell.start();
  });
  after(() => shell.close());
  return { shell, type: (command, expected) => shell.run(command, expected) };
}
