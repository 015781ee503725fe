import * as fs from "node:fs";
import { retry } from "#harness/processes";
import type { LogGroup } from "#harness/servers/log-group";
import type { Server } from "#harness/servers/server";
import { LogClient } from "#prod/clients/log/log-client";
import type { Progress } from "../support/progress.ts";
import { pause } from "./ack-load.ts";
import { waitForConvergence } from "./convergence.ts";
import { compareFiles } from "./kept-entries.ts";
import type { Stalls } from "./load.ts";
import { NumberedLoad } from "./numbered-load.ts";

const mebibyte = 1_024 * 1_024;
const voteMsMax = 120_000;
/** A step's effect on appends is visible within this time. */
const afterMs = 3_000;

interface Options {
  readonly perSecond: number;
  readonly entryBytes: number;
  /** The log size before the first step. */
  readonly mebibytes: number;
  readonly progress: Progress;
}

/** A fault or membership change applied under load. */
export interface Step extends Stalls {
  readonly what: string;
  /** True for an operator's change to a healthy group, false if a process was killed. */
  readonly planned: boolean;
  /** Time until every node was a voter. Undefined if the step promotes no node. */
  readonly voteMs: number | undefined;
  /** The log size at the start of the step. */
  readonly mebibytes: number;
}

/**
 * Three nodes under a steady load: one loses its disk, others are killed, two are added and two are removed.
 */
export class MembersRun {
  readonly steps: Step[] = [];
  readonly load: NumberedLoad;
  private readonly cluster: LogGroup;
  private readonly options: Options;
  private readonly client: LogClient;
  private readonly operator: LogClient;

  constructor(cluster: LogGroup, options: Options) {
    this.cluster = cluster;
    this.options = options;
    const { peers } = cluster;
    const { perSecond, entryBytes } = options;
    this.client = new LogClient({ peers, name: "members", timeoutMs: 20_000 });
    this.operator = new LogClient({ peers, name: "operator", timeoutMs: 60_000 });
    const { client } = this;
    this.load = new NumberedLoad({ client, writer: 0, entryBytes, perSecond, inFlightMax: 4_096 });
  }

  async run(): Promise<void> {
    await this.fill();
    const leader = await this.cluster.leader();
    const [lost, other] = this.cluster.nodes.filter((node) => node !== leader) as [Server, Server];
    const before = await this.directoryOf(lost.id);
    await this.step(`${lost.id} loses its disk`, false, async () => {
      await lost.kill();
      fs.rmSync(lost.data, { recursive: true });
      const since = performance.now();
      lost.spawn();
      await this.waitForAllVoters(before);
      return performance.now() - since;
    });
    await this.step(`${other.id} is killed`, false, () => other.kill());
    other.spawn();
    await waitForConvergence(this.cluster);
    await this.step("the leader is killed", false, () => leader.kill());
    leader.spawn();
    await waitForConvergence(this.cluster);
    for (const id of ["n3", "n4"]) await this.step(`${id} joins`, true, () => this.add(id));
    const last = await this.cluster.leader();
    const gone = [this.cluster.nodes.find((node) => node !== last) as Server, last];
    for (const node of gone)
      await this.step(`${node.id} is removed${node === last ? ", the leader" : ""}`, true, async () => {
        await this.operator.removeMember(node.id);
        await node.stop();
        this.cluster.nodes.splice(this.cluster.nodes.indexOf(node), 1);
      });
    await this.load.stop();
  }

  private async fill(): Promise<void> {
    const { mebibytes, entryBytes, progress } = this.options;
    const entries = (mebibytes * mebibyte) / entryBytes;
    progress.begin("entries before anything happens", entries);
    while (this.load.acknowledged < entries) {
      await pause(100);
      progress.step(this.load.acknowledged);
      await progress.yieldToEventLoop();
    }
    await waitForConvergence(this.cluster);
  }

  /** @param act returns how long the promotion took, if the step promotes a node. */
  private async step(what: string, planned: boolean, act: () => Promise<unknown>): Promise<void> {
    this.load.stalls();
    const mebibytes = (this.load.acknowledged * this.options.entryBytes) / mebibyte;
    const took = await act();
    await pause(afterMs);
    await this.options.progress.yieldToEventLoop();
    const voteMs = typeof took === "number" ? Math.round(took) : undefined;
    this.steps.push({ what, planned, voteMs, mebibytes, ...this.load.stalls() });
  }

  private async add(id: string): Promise<number> {
    const joined = await this.cluster.join(id);
    this.cluster.nodes.push(joined);
    const { address } = joined;
    const since = performance.now();
    await this.operator.addMember(id, address);
    await this.waitForAllVoters();
    return performance.now() - since;
  }

  private async directoryOf(id: string): Promise<string> {
    const members = await this.operator.members();
    return members.find(({ node }) => node === id)?.directory ?? "";
  }

  /**
   * Waits until every member is a voter with the directory that it currently runs on.
   * @param lost the id of a deleted directory, which the leader may not have noticed yet.
   */
  private waitForAllVoters(lost?: string): Promise<void> {
    const check = async (): Promise<void> => {
      const members = await this.operator.members();
      const without = members.filter(
        ({ directory, answers }) => ["", lost].includes(directory) || directory !== answers,
      );
      if (without.length > 0) throw new Error(without.map(({ node, reason }) => `${node}: ${reason}`).join());
    };
    return retry("a node was not promoted to voter", check, voteMsMax);
  }

  /** Stops the nodes, and compares their files with the acknowledged appends. @returns the mismatches. */
  async compare(): Promise<readonly string[]> {
    await waitForConvergence(this.cluster);
    await this.end();
    const wrong: string[] = [];
    for (const node of this.cluster.nodes) await node.stop();
    for (const node of this.cluster.nodes)
      wrong.push(...(await compareFiles(node, [this.load])).wrong.map((what) => `in ${node.id}: ${what}`));
    return wrong;
  }

  async end(): Promise<void> {
    const stopped = this.load.stop();
    await Promise.all([this.client.close(), this.operator.close()]);
    await stopped;
  }
}
