import type { LogGroup } from "#harness/servers/log-group";
import type { Server } from "#harness/servers/server";
import type { Progress } from "../support/progress.ts";
import { AckLoad, pause, wallMs } from "./ack-load.ts";
import { waitForConvergence } from "./convergence.ts";
import { type Failover, failoverOf, logEnds } from "./timeline.ts";

/** Small, since each restart reads the whole log again. */
const entryBytes = 128;
const acknowledgedMsMax = 20_000;
/** Between a healed cluster and the next fault. */
const settleMs = 500;
/** Three pauses within 10 s count as a starved CPU, for which the nodes extend their election timeouts. */
const pauseWindowMs = 10_500;

interface Options {
  readonly inFlight: number;
  readonly progress: Progress;
}

/** The results of a period without faults. */
export interface Quiet {
  readonly perSecond: number;
  readonly gapMaxMs: number;
  readonly elections: number;
}

/** Injects leader faults one at a time, and waits for recovery after each. */
export class FailoverRun {
  readonly load: AckLoad;
  private readonly cluster: LogGroup;
  private readonly options: Options;
  private readonly resumedAt: number[] = [];

  constructor(cluster: LogGroup, options: Options) {
    this.cluster = cluster;
    this.options = options;
    this.load = new AckLoad(cluster.peers, options.inFlight, entryBytes);
  }

  async begin(): Promise<void> {
    await this.load.next(-1, acknowledgedMsMax);
    await this.healed();
  }

  end(): Promise<void> {
    return this.load.stop();
  }

  async repeat(what: string, times: number, fault: () => Promise<Failover>): Promise<Failover[]> {
    const { progress } = this.options;
    const all: Failover[] = [];
    progress.begin(what, times);
    for (let n = 0; n < times; n++) {
      all.push(await fault());
      progress.step(n + 1);
      await progress.yieldToEventLoop();
    }
    return all;
  }

  async killLeader(): Promise<Failover> {
    const leader = await this.cluster.leader();
    const failover = await this.measure(leader, () => leader.signal("SIGKILL"));
    await leader.kill();
    leader.spawn();
    await this.healed();
    return failover;
  }

  async stopLeader(): Promise<Failover> {
    await pause(Math.max(0, (this.resumedAt.at(-2) ?? 0) + pauseWindowMs - wallMs()));
    const leader = await this.cluster.leader();
    try {
      return await this.measure(leader, () => leader.signal("SIGSTOP"));
    } finally {
      leader.signal("SIGCONT");
      this.resumedAt.push(wallMs());
      await this.healed();
    }
  }

  private async measure(leader: Server, fault: () => void): Promise<Failover> {
    const logs = logEnds(this.cluster.nodes.filter((node) => node !== leader));
    const term = (await leader.metrics()).get("quorumlog_term") ?? 0;
    const next = this.load.next(term, acknowledgedMsMax);
    const since = wallMs();
    fault();
    return failoverOf(since, await next, logs);
  }

  /** Runs the full load without faults. No node may start an election. */
  async quiet(seconds: number): Promise<Quiet> {
    const { progress } = this.options;
    const before = await this.roleChanges();
    const acknowledged = this.load.acknowledged;
    const begun = performance.now();
    this.load.stalls();
    progress.begin("seconds without a fault", seconds);
    for (let at = 0; at < seconds; at++) {
      await pause(1_000);
      progress.step(at + 1);
      await progress.yieldToEventLoop();
    }
    const took = (performance.now() - begun) / 1_000;
    const perSecond = Math.round((this.load.acknowledged - acknowledged) / Math.max(took, 0.001));
    return { perSecond, gapMaxMs: this.load.stalls().gapMs, elections: (await this.roleChanges()) - before };
  }

  private async roleChanges(): Promise<number> {
    let sum = 0;
    for (const node of this.cluster.nodes) {
      for (const [name, value] of await node.metrics(5_000)) {
        if (name.startsWith("quorumlog_role_changes_total{")) sum += value;
      }
    }
    return sum;
  }

  private async healed(): Promise<void> {
    await waitForConvergence(this.cluster);
    await pause(settleMs);
  }
}
