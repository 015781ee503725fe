import { setTimeout as pause } from "node:timers/promises";
import { round } from "#harness/figures";
import { cpuSecondsOf, memoryOf } from "#harness/process-stats";
import type { Server } from "#harness/servers/server";
import type { StreamCluster } from "#harness/servers/stream-cluster";
import type { StreamClient } from "#prod/clients/streams/stream-client";
import type { Progress } from "../support/progress.ts";

export const lostAfterSeconds = 5;
const bookieSettings = [`lostBookieRecoveryDelay=${lostAfterSeconds}`];
/** The worst case: the proxy keeps every stream open. */
const proxySettings = ["idleStreamTimeoutSeconds=0"];
const callsMax = 64;
const timedAppends = 200;
const repairSecondsMax = 1_800;

export interface Usage {
  readonly residentMiB: number;
  /** Of one CPU. */
  readonly cpuPercent: number;
}

export interface IdleUsage {
  readonly proxy: Usage;
  readonly metadata: Usage;
  /** The highest of the bookies. */
  readonly bookie: Usage;
}

export interface StreamsReport {
  readonly streams: number;
  /** To write one record to every stream at once: on a new proxy, on its successor, and without one bookie. */
  readonly firstWriteSeconds: number;
  readonly takeoverSeconds: number;
  readonly degradedWriteSeconds: number;
  readonly idle: IdleUsage;
  /** Of the first proxy, including garbage. */
  readonly peakMiB: number;
  readonly degradedIdle: IdleUsage;
  readonly clientCpuMsPerAppend: number;
  readonly stopSeconds: number;
  readonly noticeSeconds: number;
  readonly repairSeconds: number;
  readonly problems: readonly string[];
}

export interface StreamsPlan {
  readonly streams: number;
  /** How long CPU use is measured. */
  readonly idleSeconds: number;
  /** The wait before that. */
  readonly settleSeconds: number;
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return round((performance.now() - startedAt) / 1_000);
}

/** One run of the soak test `streams`, with one number of streams. */
export class StreamsRun {
  private readonly servers: StreamCluster;
  private readonly progress: Progress;
  private readonly names: readonly string[];
  private readonly plan: StreamsPlan;
  private readonly written: string[] = [];
  private readonly problems: string[] = [];

  constructor(servers: StreamCluster, progress: Progress, plan: StreamsPlan) {
    this.servers = servers;
    this.progress = progress;
    this.names = Array.from({ length: plan.streams }, (_, at) => `stream-${at}`);
    this.plan = plan;
  }

  async run(client: StreamClient, metadata: Server): Promise<StreamsReport> {
    const { servers, problems } = this;
    const startBookie = (): Promise<Server> => servers.startBookie(bookieSettings);
    const [lost, survivor, other] = [await startBookie(), await startBookie(), await startBookie()];
    await this.forEach("creating streams", callsMax, (name) => client.create(name));
    const first = await servers.startProxy(proxySettings);
    const firstWriteSeconds = await this.writeAll(client, "first write");
    const idle = await this.idle(first, metadata, [lost, survivor, other]);
    const peakMiB = memoryOf(first.pid)?.residentMaxMiB ?? Number.NaN;
    const clientCpuMsPerAppend = await appendCost(client);
    const stopSeconds = await timed(async () => {
      const code = await first.stop();
      if (code !== 0) problems.push(`the proxy stopped with exit code ${code}`);
    });
    const second = await servers.startProxy(proxySettings);
    const takeoverSeconds = await this.writeAll(client, "write after a takeover");
    await lost.kill();
    const noticeSeconds = await this.untilLacking(survivor, "noticing the lost bookie", (count) => count > 0);
    const degradedWriteSeconds = await this.writeAll(client, "write without one bookie");
    const degradedIdle = await this.idle(second, metadata, [survivor, other]);
    await startBookie();
    const repairSeconds = await this.untilLacking(survivor, "repairing", (count) => count === 0);
    await this.forEach("reading", callsMax, (name) => this.verify(client, name));
    const seconds = { firstWriteSeconds, takeoverSeconds, degradedWriteSeconds, stopSeconds };
    const streams = this.names.length;
    return {
      streams,
      ...seconds,
      idle,
      peakMiB,
      degradedIdle,
      clientCpuMsPerAppend,
      noticeSeconds,
      repairSeconds,
      problems,
    };
  }

  private async forEach(
    what: string,
    width: number,
    call: (name: string) => Promise<unknown>,
  ): Promise<void> {
    const { names, progress } = this;
    const errors: Error[] = [];
    let [next, done] = [0, 0];
    progress.begin(what, names.length);
    const work = async (): Promise<void> => {
      for (let name = names[next++]; name !== undefined; name = names[next++]) {
        await call(name).catch((error: Error) => errors.push(error));
        if (progress.step(++done)) await progress.yieldToEventLoop();
      }
    };
    await Promise.all(Array.from({ length: width }, work));
    if (errors.length > 0)
      this.problems.push(`${what}: ${errors.length} of ${names.length} failed: ${errors[0]?.message}`);
  }

  private writeAll(client: StreamClient, record: string): Promise<number> {
    this.written.push(record);
    return timed(() => this.forEach(record, this.names.length, (name) => client.append(name, record)));
  }

  private async verify(client: StreamClient, name: string): Promise<void> {
    const found: string[] = [];
    for await (const { data } of client.tail(name, { follow: false }))
      found.push(new TextDecoder().decode(data));
    if (found.join() !== this.written.join()) throw new Error(`stream ${name} contains: ${found.join(", ")}`);
  }

  private async idle(proxy: Server, metadata: Server, bookies: readonly Server[]): Promise<IdleUsage> {
    const { idleSeconds, settleSeconds } = this.plan;
    const measure = async ({ pid }: Server): Promise<Usage> => {
      const before = cpuSecondsOf(pid) ?? Number.NaN;
      await pause(idleSeconds * 1_000);
      const used = (cpuSecondsOf(pid) ?? Number.NaN) - before;
      const residentMiB = memoryOf(pid)?.residentMiB ?? Number.NaN;
      return { residentMiB, cpuPercent: round((100 * used) / idleSeconds) };
    };
    await this.sleep("settling", settleSeconds);
    const [ofProxy, ofMetadata, ofBookies] = await Promise.all([
      measure(proxy),
      measure(metadata),
      Promise.all(bookies.map(measure)),
    ]);
    const highest = (key: keyof Usage): number => Math.max(...ofBookies.map((usage) => usage[key]));
    const bookie = { residentMiB: highest("residentMiB"), cpuPercent: highest("cpuPercent") };
    return { proxy: ofProxy, metadata: ofMetadata, bookie };
  }

  private async sleep(what: string, seconds: number, isDone = async () => false): Promise<boolean> {
    const startedAt = performance.now();
    this.progress.begin(what, seconds);
    for (let elapsed = 0; elapsed < seconds; elapsed = (performance.now() - startedAt) / 1_000) {
      if (await isDone()) return true;
      this.progress.step(Math.floor(elapsed));
      await this.progress.yieldToEventLoop();
      await pause(200);
    }
    return false;
  }

  private untilLacking(bookie: Server, what: string, isWanted: (count: number) => boolean): Promise<number> {
    const isDone = async (): Promise<boolean> =>
      isWanted(await bookie.metric("quorumlog_bookie_lacking_ledgers"));
    return timed(async () => {
      if (!(await this.sleep(what, repairSecondsMax, isDone)))
        this.problems.push(`${what} took more than ${repairSecondsMax} s`);
    });
  }
}

/** The client's CPU time per append. The appends are spread out, so that it includes periodic work. */
async function appendCost(client: StreamClient): Promise<number> {
  await client.create("timed");
  await client.append("timed", "first");
  const before = process.cpuUsage();
  for (let n = 0; n < timedAppends; n++) await Promise.all([client.append("timed", "x"), pause(10)]);
  const { user, system } = process.cpuUsage(before);
  return round((user + system) / 1_000 / timedAppends);
}
