import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { shortLivedJvm } from "#harness/java";
import { word } from "#harness/servers/stream-cluster";
import { freePort } from "../../support/free-ports.ts";

const startMsMax = 60_000;

/** The arguments of `java` that run a server, except for its configuration file. */
export function serverArguments(classPath: string): readonly string[] {
  return [
    "-Xmx256m",
    ...shortLivedJvm,
    "-cp",
    classPath,
    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
  ];
}

/** One server of Apache ZooKeeper, for comparison. */
export class ApacheServer {
  readonly hosts: string;
  private readonly child: ChildProcess;
  private readonly root: string;

  private constructor(port: number, child: ChildProcess, root: string) {
    this.hosts = `127.0.0.1:${port}`;
    this.child = child;
    this.root = root;
  }

  /** @param myid for a member of the ensemble that `more` lists. */
  static async start(classPath: string, more: readonly string[] = [], myid?: number): Promise<ApacheServer> {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-apache-zookeeper-"));
    if (myid !== undefined) fs.writeFileSync(path.join(root, "myid"), `${myid}\n`);
    const port = await freePort();
    const config = path.join(root, "zoo.cfg");
    const lines = [
      "tickTime=500",
      `dataDir=${root}`,
      `clientPort=${port}`,
      "clientPortAddress=127.0.0.1",
      "admin.enableServer=false",
      "4lw.commands.whitelist=*",
      ...more,
    ];
    fs.writeFileSync(config, `${lines.join("\n")}\n`);
    const log = fs.openSync(path.join(root, "log"), "w");
    const child = spawn("java", [...serverArguments(classPath), config], {
      stdio: ["ignore", log, log],
    });
    fs.closeSync(log);
    const server = new ApacheServer(port, child, root);
    const until = performance.now() + startMsMax;
    while (!(await server.answers(port))) {
      if (performance.now() > until || child.exitCode !== null) {
        const output = fs.readFileSync(path.join(root, "log"), "utf8").slice(-2_000);
        await server.stop();
        throw new Error(`Apache ZooKeeper does not start: ${output}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    return server;
  }

  /** Uses `srvr`, because the server answers `ruok` before it accepts sessions. */
  private async answers(port: number): Promise<boolean> {
    // A server that is still starting may accept a connection and never close it.
    return (await word(port, "srvr", 2_000)).includes("Mode: ");
  }

  async stop(): Promise<void> {
    if (this.child.exitCode === null && this.child.signalCode === null) {
      const ended = new Promise((resolve) => this.child.once("exit", resolve));
      this.child.kill("SIGKILL");
      await ended;
    }
    fs.rmSync(this.root, { recursive: true, force: true });
  }
}
