import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { memoryOf } from "#harness/process-stats";
import { Abandoned, retry } from "#harness/processes";
import type { Process } from "#harness/servers/process";
import type { Processes } from "#harness/servers/processes";
import { Server } from "#harness/servers/server";
import { eventually, percent, within } from "./basics.ts";
import { type Bottleneck, Hardware } from "./hardware.ts";
import type { Load } from "./load.ts";
import { type Stack, startStack } from "./stacks.ts";
import { openWriter, type Service, type Target, type WriterOptions } from "./writers.ts";

const memoryMiBMax = 640;
/** If this process was stalled for longer, its links were too, and the times mean little. */
const stallMsMax = 250;

export interface CellPlan {
  readonly name: string;
  readonly service: Service;
  readonly bottleneck: Bottleneck;
  readonly areClientsFar?: boolean;
  readonly clientMiBMax?: number;
  run(cell: Cell, stack: Stack): Promise<void>;
}

export interface CellResult {
  readonly name: string;
  readonly brokenRules: readonly string[];
  readonly notes: readonly string[];
}

/** Calls a method of the heavy client in its process. */
export type RemoteLoad = <Method extends keyof Load>(
  method: Method,
  ...args: Parameters<Load[Method]>
) => Promise<Awaited<ReturnType<Load[Method]>>>;

/** One measurement, on its own servers. */
export class Cell {
  readonly processes: Processes;
  readonly hardware: Hardware;
  /** While it is set, stalls of this process are reported. */
  isMeasuring = false;
  private readonly brokenRules = new Set<string>();
  private readonly notes: string[] = [];
  /** The peak memory of the processes that were killed. */
  private serverMiB = 0;

  constructor(processes: Processes, bottleneck: Bottleneck) {
    this.processes = processes;
    this.hardware = new Hardware(processes, bottleneck);
  }

  note(text: string): void {
    if (text !== "") this.notes.push(text);
  }

  rule(name: string, holds: boolean, text = ""): void {
    if (!holds) this.brokenRules.add(name);
    this.note(text);
  }

  async kill(server: Server): Promise<void> {
    this.serverMiB = Math.max(this.serverMiB, peakMiB([server]));
    await server.kill();
  }

  async startLoad(target: Target, bytes: number, options: WriterOptions = {}): Promise<RemoteLoad> {
    const main = fileURLToPath(new URL("load-main.js", import.meta.url));
    const client = this.processes.spawn("client", [process.execPath, main], { channel: "ipc" });
    const child = client.child as ChildProcess;
    const exited = client.waitForExit().then(() => [{ error: "the client's process has exited" }]);
    const response = () => within(150_000, Promise.race([once(child, "message"), exited]));
    await response();
    const load: RemoteLoad = async (method, ...args) => {
      child.send([method, ...args]);
      const [{ value, isInfinite, error }] = (await response()) ?? [{ error: `${method} does not end` }];
      if (error !== undefined) throw new Error(error);
      return isInfinite === true ? Number.POSITIVE_INFINITY : value;
    };
    await load("open", target, bytes, options);
    return load;
  }

  /**
   * Starts a light client, with five small writes per second. Rule `light`: 90 % of them are acknowledged within 2 s.
   * Rule `stable`: there is no election, and no session expires.
   * @returns a function that applies both rules, to the writes that began by a time.
   */
  async observe({ group, target }: Stack, judgesLight = true): Promise<(to?: number) => Promise<void>> {
    const client = await openWriter(target, "light", { sessions: 1 });
    const writes: { readonly at: number; ms: number }[] = [];
    await client.write(Buffer.from("light"));
    const firstTerm = await termOf(group);
    const timer = setInterval(() => {
      const write = { at: performance.now(), ms: Number.POSITIVE_INFINITY };
      writes.push(write);
      const acknowledged = (): void => void Object.assign(write, { ms: performance.now() - write.at });
      client.write(Buffer.from("light")).then(acknowledged, () => undefined);
    }, 200);
    this.processes.onStop(() => {
      clearInterval(timer);
      return within(1_000, Promise.allSettled([client.close()]));
    });
    return async (to = performance.now()) => {
      clearInterval(timer);
      await eventually(2_500, () =>
        writes.every(({ at, ms }) => Number.isFinite(ms) || performance.now() - at > 2_000),
      );
      const counted = writes.filter(({ at }, n) => at <= to || n === 0);
      const served = counted.filter(({ ms }) => ms <= 2_000).length / Math.max(1, counted.length);
      if (judgesLight)
        this.rule("light", served >= 0.9 || counted.length === 0, `light client ${percent(served)}`);
      const elections = (await termOf(group)) - firstTerm;
      const logged = group.flatMap((server) => server.logFrom(0).match(/session \S+ has expired/g) ?? []);
      const expiries = Math.max(logged.length, client.expiries?.() ?? 0);
      if (elections > 0) this.rule("stable", false, `${elections} new terms`);
      if (expiries > 0) this.rule("stable", false, `${expiries} expired sessions`);
    };
  }

  async run(plan: CellPlan): Promise<CellResult> {
    const { processes } = this;
    let [tickedAt, stallMs] = [performance.now(), 0];
    const timer = setInterval(() => {
      if (this.isMeasuring) stallMs = Math.max(stallMs, performance.now() - tickedAt);
      tickedAt = performance.now();
    }, 20);
    try {
      await plan.run(this, await startStack(processes, this.hardware, plan.service, plan.areClientsFar));
    } catch (error) {
      if (error instanceof Abandoned) throw error;
      this.rule("error", false, (error as Error).message.slice(0, 200));
    } finally {
      clearInterval(timer);
    }
    const serverMiB = Math.max(this.serverMiB, peakMiB(processes.servers));
    const clientMiB = peakMiB(processes.all.filter((child) => !(child instanceof Server)));
    const memory = `server ${serverMiB} MiB${clientMiB > 0 ? `, client ${clientMiB} MiB` : ""}`;
    this.rule(
      "memory",
      serverMiB <= memoryMiBMax && clientMiB <= (plan.clientMiBMax ?? memoryMiBMax),
      memory,
    );
    for (const { name, isRunning } of processes.all)
      if (!isRunning) this.rule("stable", false, `${name} has exited`);
    if (stallMs > stallMsMax) this.note(`busy machine (${Math.round(stallMs)} ms)`);
    return { name: plan.name, brokenRules: [...this.brokenRules], notes: this.notes };
  }
}

function peakMiB(children: readonly Process[]): number {
  return Math.round(Math.max(0, ...children.map(({ pid }) => memoryOf(pid)?.residentMaxMiB ?? 0)));
}

function termOf(group: readonly Server[]): Promise<number> {
  const running = group.filter(({ isRunning }) => isRunning);
  return retry("the term", async () =>
    Math.max(...(await Promise.all(running.map((server) => server.metric("quorumlog_term"))))),
  );
}
