import { execFile } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { promisify } from "node:util";
import { isInstalled } from "../support/processes.ts";
import { LocalBrokerGroup } from "./local-broker-group.ts";

const run = promisify(execFile);

export interface BrokerLoad {
  readonly inFlight: number;
  readonly bytes: number;
  readonly seconds: number;
}

/** Results as Apache's client reports them. */
export interface BrokerFigures {
  readonly acked_per_s: number;
  readonly p50_ms: number;
  readonly p99_ms: number;
}

/** A group of three brokers on this machine. */
export interface RunningBrokers {
  readonly name: string;
  readonly nameService: string;
  stop(): Promise<void>;
}

/** The scripts that run Apache RocketMQ. Its Java producer generates the load for both systems. */
export class ApacheScripts {
  private readonly script: string;
  private readonly work: string;

  /** @param work directory for the class path, data and process ids. */
  constructor(scripts: string, work: string) {
    this.script = path.join(scripts, "rocketmq/cluster.sh");
    this.work = work;
  }

  /** @returns why the scripts cannot run here, or undefined if they can. */
  missing(): string | undefined {
    if (!["java", "mvn"].every(isInstalled)) return "java or mvn is not installed";
    return fs.existsSync(this.script) ? undefined : `${this.script} does not exist`;
  }

  private async run(nameService: string, ...args: readonly string[]): Promise<string> {
    // Write to a file: servers that the script leaves running would keep a pipe open.
    const output = path.join(this.work, "output");
    const env = { ...process.env, WORK: this.work, NAMESRV: nameService, OUTPUT: output };
    await run("sh", ["-c", '"$@" > "$OUTPUT" 2>&1', "sh", "bash", this.script, ...args], { env });
    return fs.readFileSync(output, "utf8");
  }

  async load(nameService: string, { seconds, inFlight, bytes }: BrokerLoad): Promise<BrokerFigures> {
    const stdout = await this.run(nameService, "load", `${seconds}`, `${inFlight}`, `${bytes}`);
    return JSON.parse(stdout.slice(stdout.lastIndexOf('{"system'))) as BrokerFigures;
  }

  async start(): Promise<RunningBrokers> {
    const nameService = "127.0.0.1:23200";
    await this.run(nameService, "up");
    return {
      name: "Apache RocketMQ in DLedger mode",
      nameService,
      stop: async () => void (await this.run(nameService, "down")),
    };
  }
}

/**
 * Starts quorumlog's brokers and creates the topic that Apache's producer writes to. @param directory where
 * they store their data.
 */
export async function startQuorumlog(directory: string): Promise<RunningBrokers> {
  const group = await LocalBrokerGroup.start(directory);
  await group.createTopic("BenchTopic");
  return { name: "quorumlog", nameService: group.nameService, stop: () => group.stop() };
}
