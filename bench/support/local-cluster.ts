import { spawn } from "node:child_process";
import { freePort } from "./free-ports.ts";
import { Abandoned, retry } from "./processes.ts";
import { compiledProgram } from "./project.ts";

const startMsMax = 120_000;

/** `dlog local` as a child process: a metadata server, three bookies, three write proxies and a namespace. */
export class LocalCluster {
  /** The address of the metadata server. */
  readonly servers: string;
  readonly namespace: string;
  readonly ledgersRoot: string;
  readonly bookiePids: readonly number[];
  readonly proxyPids: readonly number[];
  readonly metadataPids: readonly number[];
  readonly stop: () => Promise<void>;

  private constructor(output: string, stop: () => Promise<void>) {
    this.namespace = /distributedlog:\S+/.exec(output)?.[0] ?? "";
    this.servers = new URL(this.namespace).host;
    this.ledgersRoot = /LEDGERS_ROOT=(\S+)/.exec(output)?.[1] ?? "";
    const pidsOf = (kind: string): number[] =>
      [...output.matchAll(new RegExp(`^${kind} .* process (\\d+)$`, "gm"))].map(([, pid]) => Number(pid));
    this.bookiePids = pidsOf("bookie");
    this.proxyPids = pidsOf("write proxy");
    this.metadataPids = pidsOf("metadata");
    this.stop = stop;
  }

  /** @param directory where the data is kept. Without it, the data is deleted when the cluster stops. */
  static async start(directory?: string): Promise<LocalCluster> {
    const args = [
      "local",
      "--port",
      `${await freePort()}`,
      ...(directory === undefined ? [] : ["--dir", directory]),
    ];
    const child = spawn(process.execPath, [compiledProgram("dlog"), ...args]);
    const exited = new Promise((resolve) => child.once("exit", resolve));
    // Use SIGINT: `dlog local` cannot stop its children if it is killed.
    const interrupt = (): void => void child.kill("SIGINT");
    process.prependListener("exit", interrupt);
    const stop = async (): Promise<void> => {
      process.off("exit", interrupt);
      interrupt();
      await exited;
    };
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (bytes: Buffer) => {
        output += bytes.toString();
      });
    const ready = async (): Promise<LocalCluster> => {
      if (output.includes("Ctrl-C stops it")) return new LocalCluster(output, stop);
      if (child.exitCode !== null || child.signalCode !== null)
        throw new Abandoned(`dlog local exited:\n${output}`);
      throw new Error(output);
    };
    try {
      return await retry("dlog local did not start", ready, startMsMax);
    } catch (error) {
      await stop();
      throw error;
    }
  }
}
