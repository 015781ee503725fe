import * as fs from "node:fs";
import * as path from "node:path";
import { retry } from "#harness/processes";
import type { LogGroup } from "#harness/servers/log-group";
import type { Server } from "#harness/servers/server";
import { LogClient } from "#prod/clients/log/log-client";
import type { Progress } from "../support/progress.ts";
import { pause } from "./ack-load.ts";
import { waitForConvergence } from "./convergence.ts";
import { compareFiles } from "./kept-entries.ts";
import { NumberedLoad } from "./numbered-load.ts";

const mebibyte = 1_024 * 1_024;

/** A snapshot is due every 64 MiB, which may take longer than a short run. */
const snapshotMsMax = 120_000;

interface Options {
  readonly perSecond: number;
  readonly entryBytes: number;
  readonly seconds: number;
  readonly progress: Progress;
}

/** What happened in one second of load. */
export interface Second {
  readonly at: number;
  readonly acknowledged: number;
  readonly gapMs: number;
  readonly appendMs: number;
  /** Of the node whose directory is the largest. */
  readonly diskMiB: number;
  readonly firstIndex: number;
}

/** A node that rejoined after the others had deleted the entries that it needed next. */
export interface Rejoin {
  readonly node: string;
  readonly awaySeconds: number;
  readonly returnMs: number;
  readonly snapshots: number;
}

/** Three nodes with size-based retention, under a steady load. */
export class RetentionRun {
  readonly load: NumberedLoad;
  readonly seconds: Second[] = [];
  returned: Rejoin | undefined;
  private readonly client: LogClient;
  private readonly cluster: LogGroup;
  private readonly options: Options;

  constructor(cluster: LogGroup, options: Options) {
    this.cluster = cluster;
    this.options = options;
    const { perSecond, entryBytes } = options;
    this.client = new LogClient({ peers: cluster.peers, name: "retention", timeoutMs: 20_000 });
    const { client } = this;
    this.load = new NumberedLoad({ client, writer: 0, entryBytes, perSecond, inFlightMax: 4_096 });
  }

  /** Appends for the whole time; meanwhile one follower is away until the others have dropped what it would need next. */
  async run(): Promise<void> {
    const { seconds, progress } = this.options;
    progress.begin("seconds under load", seconds);
    const away = this.leaveAndReturn();
    let failed: Error | undefined;
    away.catch((error: Error) => {
      failed = error;
    });
    const begun = performance.now();
    for (let at = 1; at <= seconds || (this.returned === undefined && failed === undefined); at++) {
      await pause(Math.max(0, begun + at * 1_000 - performance.now()));
      await this.sample(at);
      progress.step(at);
      await progress.yieldToEventLoop();
    }
    await away;
    await this.load.stop();
  }

  private async sample(at: number): Promise<void> {
    const before = this.seconds.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
    const sizes = this.cluster.nodes.map((node) => diskMiBOf(node.data));
    const acknowledged = this.load.acknowledged - before;
    const firstIndex = await firstIndexOf(this.cluster.nodes);
    this.seconds.push({ at, acknowledged, ...this.load.stalls(), diskMiB: Math.max(...sizes), firstIndex });
  }

  private async leaveAndReturn(): Promise<void> {
    const leader = await this.cluster.leader();
    const node = this.cluster.nodes.find((candidate) => candidate !== leader) as Server;
    const end = (await node.metrics()).get("quorumlog_last_index") ?? 0;
    const left = performance.now();
    await node.stop();
    const others = this.cluster.nodes.filter((candidate) => candidate !== node);
    const goneMsMax = this.options.seconds * 1_000 + snapshotMsMax;
    await retry(
      "the start of the log did not pass the stopped node's last entry",
      async () => {
        if ((await firstIndexOf(others)) <= end + 1) throw new Error(`it began with ${end} entries`);
      },
      goneMsMax,
    );
    const started = performance.now();
    node.spawn();
    await waitForConvergence(this.cluster);
    this.returned = {
      node: node.id,
      awaySeconds: Math.round((started - left) / 1_000),
      returnMs: Math.round(performance.now() - started),
      snapshots:
        (await node.metrics()).get('quorumlog_snapshots_total{group="default",change="received"}') ?? 0,
    };
  }

  /** Stops the nodes, and compares their files with the acknowledged appends. */
  async compare(): Promise<{ readonly kept: readonly string[]; readonly wrong: readonly string[] }> {
    await waitForConvergence(this.cluster);
    await this.client.close();
    const kept: string[] = [];
    const wrong: string[] = [];
    for (const node of this.cluster.nodes) await node.stop();
    for (const node of this.cluster.nodes) {
      const reading = await compareFiles(node, [this.load]);
      kept.push(`${node.id} ${reading.count} from ${reading.first ?? "none"}`);
      wrong.push(...reading.wrong.map((what) => `in ${node.id}: ${what}`));
    }
    return { kept, wrong };
  }

  async end(): Promise<void> {
    const stopped = this.load.stop();
    await this.client.close();
    await stopped;
  }
}

async function firstIndexOf(nodes: readonly Server[]): Promise<number> {
  let first = 0;
  for (const node of nodes) {
    // Ignore nodes that are stopped or busy.
    const metrics = await node.metrics(500).catch(() => new Map<string, number>());
    first = Math.max(first, metrics.get("quorumlog_first_index") ?? 0);
  }
  return first;
}

/** The size of a directory's files, ignoring any that are deleted concurrently. */
function diskMiBOf(directory: string): number {
  let bytes = 0;
  for (const name of fs.readdirSync(directory, { recursive: true }) as string[]) {
    bytes += fs.statSync(path.join(directory, name), { throwIfNoEntry: false })?.size ?? 0;
  }
  return Math.round(bytes / mebibyte);
}
