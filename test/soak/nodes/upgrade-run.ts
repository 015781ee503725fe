import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { identityName } from "#core/storage/format/identity";
import type { OtherBuild } from "#harness/other-build";
import { retry } from "#harness/processes";
import { projectRoot } from "#harness/project";
import type { LogGroup } from "#harness/servers/log-group";
import type { Server } from "#harness/servers/server";
import { LogClient } from "#prod/clients/log/log-client";
import { groupDirectory } from "#prod/servers/log/config";
import { pause } from "./ack-load.ts";
import { waitForConvergence } from "./convergence.ts";
import { compareFiles } from "./kept-entries.ts";
import { NumberedLoad, NumberedVerifier } from "./numbered-load.ts";

/**
 * The interval at which the leader checks whether it can upgrade the formats, and a grace period after that.
 */
const decisionMs = 10_000;
const graceMs = 5_000;
/** More entries than can be appended before a snapshot is written. */
const aheadMax = 1_000_000;

interface Options {
  readonly perSecond: number;
  readonly entryBytes: number;
  /** Flags of the new build. */
  readonly flags: readonly string[];
}

/** A rolling upgrade of three nodes of an older build, under load from old and current clients. */
export class UpgradeRun {
  readonly loads: readonly NumberedLoad[];
  readonly reading: NumberedVerifier = new NumberedVerifier();
  private readonly cluster: LogGroup;
  private readonly old: OtherBuild;
  private readonly options: Options;
  private readonly clients: readonly LogClient[];
  private readonly tail = new AbortController();
  private readonly tailed: Promise<void>;

  constructor(cluster: LogGroup, old: OtherBuild, options: Options) {
    this.cluster = cluster;
    this.old = old;
    this.options = options;
    const { peers } = cluster;
    const { entryBytes } = options;
    this.clients = [
      new old.clients.LogClient({ peers, name: "old", timeoutMs: 20_000 }),
      new LogClient({ peers, name: "new", timeoutMs: 20_000 }),
    ];
    const perSecond = options.perSecond / this.clients.length;
    this.loads = this.clients.map(
      (client, writer) => new NumberedLoad({ client, writer, entryBytes, perSecond, inFlightMax: 512 }),
    );
    this.tailed = this.read(this.clients[0] as LogClient);
  }

  /** Tails the log with the old build's client, across all restarts. */
  private async read(client: LogClient): Promise<void> {
    try {
      for await (const entry of client.tail({ signal: this.tail.signal })) this.reading.take(entry);
    } catch (error) {
      if (!this.tail.signal.aborted) this.reading.wrong.push(`the tail ended: ${(error as Error).message}`);
    }
  }

  /** The next node to upgrade: followers first, then the leader. */
  async next(): Promise<Server> {
    const leader = await this.cluster.leader();
    const left = this.cluster.nodes.filter((node) => node.build !== projectRoot);
    return left.find((node) => node !== leader) ?? leader;
  }

  /** @returns milliseconds until the group had converged again. */
  async restart(node: Server, build: "old" | "new"): Promise<number> {
    const since = performance.now();
    const code = await node.stop();
    if (code !== 0) throw new Error(`${node.id} exited with ${code} instead of 0`);
    await this.start(node, build);
    return Math.round(performance.now() - since);
  }

  private async start(node: Server, build: "old" | "new"): Promise<void> {
    node.build = build === "old" ? this.old.root : projectRoot;
    node.flags = build === "old" ? [] : this.options.flags;
    node.spawn();
    await waitForConvergence(this.cluster);
  }

  /**
   * Transfers leadership to an upgraded node and gives it time to decide. @returns the format versions of the
   * data directories.
   */
  async formatsUnderNewLeader(): Promise<readonly string[]> {
    const leader = await this.cluster.leader();
    const upgraded = this.cluster.nodes.find((node) => node.build === projectRoot);
    if (leader.build !== projectRoot && upgraded !== undefined)
      await (this.clients[1] as LogClient).transfer(upgraded.id);
    await pause(decisionMs + graceMs);
    return this.formats();
  }

  formats(): readonly string[] {
    return this.cluster.nodes.map((node) => formatOf(node.data));
  }

  /** Tries to add a member while a node still runs the old build. @returns the error code. */
  async changeTooEarly(): Promise<string> {
    const client = this.clients[1] as LogClient;
    return client.addMember("n9", "127.0.0.1:9").then(
      () => "it was added",
      (error: { readonly code?: string }) => error.code ?? String(error),
    );
  }

  /** Wipes the disk of an upgraded follower. */
  async loseDisk(): Promise<Server> {
    const leader = await this.cluster.leader();
    const lost = this.cluster.nodes.find((node) => node !== leader && node.build === projectRoot) as Server;
    await lost.kill();
    fs.rmSync(lost.data, { recursive: true });
    lost.spawn();
    await waitForConvergence(this.cluster);
    return lost;
  }

  /** @returns milliseconds until every member was a voter with its current directory. */
  async waitForAllVoters(): Promise<number> {
    const since = performance.now();
    const check = async (): Promise<void> => {
      const members = await (this.clients[1] as LogClient).members();
      const out = members.filter(({ directory, answers }) => directory === "" || directory !== answers);
      if (out.length > 0) throw new Error(out.map(({ node, reason }) => `${node}: ${reason}`).join());
    };
    await retry("a node was not promoted to voter", check, 2 * (decisionMs + graceMs));
    return Math.round(performance.now() - since);
  }

  /** @returns milliseconds until every directory has the new formats. */
  async switched(): Promise<number> {
    const since = performance.now();
    const appendInTurn = async (): Promise<void> => {
      const formats = this.formats();
      if (formats.some((format) => format !== "2")) throw new Error(`the directories have ${formats}`);
    };
    await retry("the group does not switch its formats", appendInTurn, 2 * (decisionMs + graceMs));
    return Math.round(performance.now() - since);
  }

  /** Starts the old build on a node's directory. @returns its exit code and output. */
  async startOldOn(node: Server): Promise<{ readonly code: number | null; readonly said: string }> {
    await node.stop();
    const before = listing(node.data);
    const logEnd = fs.statSync(node.logFile).size;
    node.build = this.old.root;
    node.flags = [];
    node.spawn();
    const code = await node.waitForExit();
    const said = node.logFrom(logEnd);
    if (listing(node.data) !== before)
      this.reading.wrong.push("the old build modified a directory that it refused");
    await this.start(node, "new");
    return { code, said };
  }

  /**
   * Trims the whole log. @returns the new first index, and the old client's error code for the entry before
   * it.
   */
  async trim(): Promise<{ readonly first: number; readonly fault: string }> {
    const [old, client] = this.clients as [LogClient, LogClient];
    const first = await client.trim((await client.readIndex()) + aheadMax);
    const fault = await old.get(first - 1).then(
      () => "it gets an entry that is gone",
      (error: { readonly code?: string }) => error.code ?? String(error),
    );
    return { first, fault };
  }

  /** Ends the load, and compares what was acknowledged with what the tail read and with each node's files. */
  async compare(): Promise<readonly string[]> {
    await Promise.all(this.loads.map((load) => load.stop()));
    const last = Math.max(...this.loads.map((load) => load.indexes.reduce((a, b) => Math.max(a, b), -1)));
    await retry("the tail does not reach the end", async () => {
      if (this.reading.last < last) throw new Error(`it is at ${this.reading.last} of ${last}`);
    });
    for (const load of this.loads) this.reading.compare(load, 0);
    const wrong = this.reading.wrong.map((what) => `read by the old client: ${what}`);
    await waitForConvergence(this.cluster);
    await this.end();
    for (const node of this.cluster.nodes) {
      await node.stop();
      wrong.push(...(await compareFiles(node, this.loads)).wrong.map((what) => `in ${node.id}: ${what}`));
    }
    return wrong;
  }

  async end(): Promise<void> {
    this.tail.abort();
    const stopped = this.loads.map((load) => load.stop());
    await Promise.all(this.clients.map((client) => client.close()));
    await Promise.all([this.tailed, ...stopped]);
  }
}

function formatOf(data: string): string {
  const text = fs.readFileSync(path.join(data, groupDirectory, identityName), "utf8");
  return /^formatVersion=(\d+)$/m.exec(text)?.[1] ?? "none";
}

/** Names, sizes and checksums of a directory's files. */
function listing(data: string): string {
  const { stdout } = spawnSync(
    "sh",
    ["-c", 'cd "$1" && find . -type f -exec cksum {} + | sort', "sh", data],
    {
      encoding: "utf8",
    },
  );
  return stdout;
}
