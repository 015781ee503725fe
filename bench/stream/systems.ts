import { execFile } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { StreamClient } from "#prod/stream/stream-client";
import { drive } from "../append/drive.ts";
import { ApacheBookKeeper } from "../peers/bookkeeper.ts";
import { startNats } from "../peers/nats.ts";
import { quantile, round } from "../support/figures.ts";
import { LocalCluster } from "../support/local-cluster.ts";

const program = fileURLToPath(new URL("../../cli/dlog.js", import.meta.url));

export interface StreamLoad {
  readonly streams: number;
  /** Records in flight, over all streams. */
  readonly inFlight: number;
  readonly bytes: number;
  readonly seconds: number;
}

export interface StreamFigures {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Streams on bookies of this machine. */
export interface RunningStreams {
  readonly name: string;
  load(load: StreamLoad): Promise<StreamFigures>;
  stop(): Promise<void>;
}

/** The streams of `dlog local`. Also measures write-to-read latency. */
export class QuorumlogStreams implements RunningStreams {
  readonly name = "quorumlog, through write proxies";
  private readonly client: StreamClient;
  private readonly end: () => Promise<void>;
  private made = 0;

  private constructor(local: LocalCluster) {
    this.client = new StreamClient({ namespace: local.namespace });
    this.end = () => local.stop();
  }

  static async start(): Promise<QuorumlogStreams> {
    return new QuorumlogStreams(await LocalCluster.start());
  }

  private async createStreams(count: number): Promise<readonly string[]> {
    const names = Array.from({ length: count }, () => `bench-${this.made++}`);
    await Promise.all(names.map((name) => this.client.create(name)));
    await Promise.all(names.map((name) => this.client.append(name, "first")));
    return names;
  }

  async load({ streams, inFlight, bytes, seconds }: StreamLoad): Promise<StreamFigures> {
    const names = await this.createStreams(streams);
    return await drive(
      { pids: [], append: (data, worker) => this.client.append(names[worker % streams] ?? "", data) },
      { bytes, inFlight, seconds },
    );
  }

  /**
   * Measures the time from an append call until a reader receives the record, on an otherwise idle stream.
   */
  async delay(records: number): Promise<Omit<StreamFigures, "perSecond">> {
    const [name = ""] = await this.createStreams(1);
    const delays: number[] = [];
    const reader = this.client.read(name);
    await reader.next();
    for (let at = 0; at < records; at++) {
      const record = reader.next();
      // The reader is waiting when the record comes.
      await new Promise((resolve) => setTimeout(resolve, 50));
      const begun = performance.now();
      await Promise.all([this.client.append(name, "one"), record]);
      delays.push(performance.now() - begun);
    }
    delays.sort((a, b) => a - b);
    await reader.return(undefined);
    return { p50Ms: round(quantile(delays, 0.5)), p99Ms: round(quantile(delays, 0.99)) };
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.end();
  }
}

/**
 * Apache DistributedLog's library on Apache ZooKeeper and BookKeeper. It writes directly, without a proxy.
 */
export class ApacheStreams implements RunningStreams {
  readonly name = "Apache DistributedLog, without proxies";
  private readonly cluster: ApacheBookKeeper;
  private readonly namespace: string;

  private constructor(cluster: ApacheBookKeeper) {
    this.cluster = cluster;
    this.namespace = `distributedlog://${cluster.servers}/bench`;
  }

  static async start(directory: string): Promise<ApacheStreams> {
    const cluster = await ApacheBookKeeper.start(directory);
    const streams = new ApacheStreams(cluster);
    const bind = ["admin", "bind", "-c", "-f", "-l", "/ledgers", "-s", cluster.servers, streams.namespace];
    await promisify(execFile)(process.execPath, [program, ...bind]);
    return streams;
  }

  async load({ streams, inFlight, bytes, seconds }: StreamLoad): Promise<StreamFigures> {
    const figures = await this.cluster.load<{ acked_per_s: number; p50_ms: number; p99_ms: number }>(
      "StreamLoad",
      this.namespace,
      seconds,
      [inFlight, streams, bytes],
    );
    return { perSecond: figures.acked_per_s, p50Ms: figures.p50_ms, p99Ms: figures.p99_ms };
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
  }
}

/** NATS JetStream on three servers. Each load starts new servers with the streams that it needs. */
export class JetStreams implements RunningStreams {
  readonly name = "JetStream R3, before it is synced";
  private readonly directory: string;

  constructor(directory: string) {
    this.directory = directory;
  }

  async load({ streams, ...load }: StreamLoad): Promise<StreamFigures> {
    const directory = fs.mkdtempSync(path.join(this.directory, "nats-"));
    const names = Array.from({ length: streams }, (_, at) => `bench-${at}`);
    const run = await startNats({ program: "nats-server", always: false, directory, streams: names });
    try {
      return await run.drive(load);
    } finally {
      await run.stop();
    }
  }

  async stop(): Promise<void> {
    // Each load stops its own servers.
  }
}
