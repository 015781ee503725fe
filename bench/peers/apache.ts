import { spawn } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { freePorts, isInstalled } from "../support/processes.ts";

/** Timeout for a script. A load, including JVM startup, takes much less. */
const scriptMsMax = 100_000;

/** A local Apache ZooKeeper server and three Apache BookKeeper bookies, managed by external scripts. */
export class ApacheCluster {
  /** The metadata server. */
  readonly servers: string;
  private readonly scripts: string;
  private readonly environment: NodeJS.ProcessEnv;

  private constructor(scripts: string, directory: string, ports: readonly number[]) {
    const [zookeeper, ...bookies] = ports;
    this.scripts = scripts;
    this.servers = `127.0.0.1:${zookeeper}`;
    const own = {
      WORK: directory,
      ZK_PORT: `${zookeeper}`,
      BOOKIE_PORTS: bookies.join(" "),
      LOG_LEVEL: "error",
    };
    this.environment = { ...process.env, ...own };
  }

  /**
   * @param scripts the folder of the scripts. @returns why they cannot run here, or undefined if they can.
   */
  static missing(scripts: string): string | undefined {
    if (!["java", "mvn"].every(isInstalled)) return "java or mvn is not installed";
    return fs.existsSync(path.join(scripts, "cluster.sh"))
      ? undefined
      : `${scripts}/cluster.sh does not exist`;
  }

  static async start(scripts: string, directory: string): Promise<ApacheCluster> {
    const cluster = new ApacheCluster(scripts, directory, await freePorts(4));
    try {
      await cluster.run("cluster.sh", "up");
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** @returns the script's standard output. */
  run(script: string, ...args: readonly string[]): Promise<string> {
    // Write to files: servers that the script leaves running would keep a pipe open.
    const output = path.join(this.environment["WORK"] ?? "", "output");
    const files = [output, `${output}-errors`].map((name) => fs.openSync(name, "w"));
    const child = spawn(path.join(this.scripts, script), [...args], {
      env: this.environment,
      stdio: ["ignore", ...files],
      timeout: scriptMsMax,
      killSignal: "SIGKILL",
    });
    for (const file of files) fs.closeSync(file);
    return new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("exit", (code, signal) => {
        const stdout = fs.readFileSync(output, "utf8");
        if (code === 0) return resolve(stdout);
        const errors = fs.readFileSync(`${output}-errors`, "utf8").slice(-500);
        reject(new Error(`${script} ${args.join(" ")} exited with ${code ?? signal}: ${stdout}${errors}`));
      });
    });
  }

  async stop(): Promise<void> {
    await this.run("cluster.sh", "down");
  }
}
