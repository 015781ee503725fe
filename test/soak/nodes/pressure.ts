import { memoryOf } from "#harness/process-stats";
import { retry } from "#harness/processes";
import type { LogGroup } from "#harness/servers/log-group";
import type { Server } from "#harness/servers/server";
import type { LogClient } from "#prod/clients/log/log-client";
import type { Progress } from "../support/progress.ts";
import { type AckLoad, pause } from "./ack-load.ts";
import { RawClient } from "./raw-client.ts";

const sampleEveryMs = 250;
const catchUpMsMax = 120_000;

/** The results of one kind of pressure. */
export interface PressureResult {
  readonly name: string;
  readonly perSecond: number;
  readonly gapMaxMs: number;
  /** Peak memory of each node, and of this process, which runs the clients. */
  readonly residentMiB: readonly number[];
  readonly ownMiB: number;
  readonly note: string;
  /** Why the pressure was ineffective, if it was. */
  readonly flaw: string | undefined;
}

/**
 * One kind of pressure, applied from `begin` to `end` while the soak test takes samples. `end` returns a note
 * for the report.
 */
export interface Pressure {
  readonly name: string;
  begin(): Promise<void>;
  /** Called periodically while the pressure lasts. */
  tick?(): void;
  end(): Promise<string>;
  /** Called after `end`. Returns why the pressure was ineffective, if it was. */
  flaw?(): string | undefined;
}

export async function applyPressure(
  pressure: Pressure,
  {
    cluster,
    load,
    seconds,
    progress,
  }: {
    readonly cluster: LogGroup;
    readonly load: AckLoad;
    readonly seconds: number;
    readonly progress: Progress;
  },
): Promise<PressureResult> {
  const most = cluster.nodes.map(() => 0);
  let own = 0;
  await pressure.begin();
  const before = load.acknowledged;
  const begun = performance.now();
  load.stalls();
  progress.begin(pressure.name, seconds);
  for (;;) {
    const elapsed = (performance.now() - begun) / 1_000;
    for (const [at, { pid }] of cluster.nodes.entries())
      most[at] = Math.max(most[at] ?? 0, memoryOf(pid)?.residentMiB ?? 0);
    own = Math.max(own, process.memoryUsage.rss() / 1_048_576);
    if (elapsed >= seconds) break;
    pressure.tick?.();
    await pause(sampleEveryMs);
    progress.step(Math.floor(elapsed));
    await progress.yieldToEventLoop();
  }
  const perSecond = Math.round(((load.acknowledged - before) * 1_000) / (performance.now() - begun));
  const gapMaxMs = load.stalls().gapMs;
  const note = await pressure.end();
  return {
    name: pressure.name,
    perSecond,
    gapMaxMs,
    residentMiB: most.map(Math.round),
    ownMiB: Math.round(own),
    note,
    flaw: pressure.flaw?.(),
  };
}

/** The baseline: only the normal load. */
export function nothing(): Pressure {
  return { name: "load alone", begin: () => Promise.resolve(), end: () => Promise.resolve("") };
}

/** A follower neither reads nor answers, and its connections stay open. */
export function stoppedFollower(cluster: LogGroup, leader: Server): Pressure {
  const follower = cluster.nodes.find((node) => node !== leader) as Server;
  return {
    name: "a follower under SIGSTOP",
    begin: async () => follower.signal("SIGSTOP"),
    end: async () => {
      const last = (await leader.metrics()).get("quorumlog_commit_index") ?? 0;
      const begun = performance.now();
      follower.signal("SIGCONT");
      await retry(
        "the follower did not catch up",
        async () => {
          if (((await follower.metrics()).get("quorumlog_applied_index") ?? -1) < last)
            throw new Error("behind");
        },
        catchUpMsMax,
      );
      return `caught up in ${Math.round(performance.now() - begun)} ms`;
    },
  };
}

/**
 * Clients that request as much as they may and never read the responses. The node keeps the connections and
 * buffers the responses. One client reconnects on each tick, so that new connections keep filling their share
 * of the node's memory.
 */
export function neverReading(address: string, count: number): Pressure {
  const clients: RawClient[] = [];
  let connections = 0;
  let ticks = 0;
  const connect = (): RawClient => {
    connections += 1;
    const client = new RawClient(address, false);
    const question = { from: 0, entriesMax: 1_024, bytesMax: 1_048_576, waitMicros: 0, linearizable: false };
    for (let n = 0; n < 64; n++) client.send({ type: "tail", ...question });
    return client;
  };
  return {
    name: `${count} clients that never read`,
    begin: async () => {
      for (let n = 0; n < count; n++) clients.push(connect());
    },
    tick: () => {
      const old = ticks++ % clients.length;
      for (const [at, client] of clients.entries()) {
        // A disconnected client notices only when it writes.
        client.send({ type: "ping" });
        if (at === old) client.close();
        if (client.ended) clients[at] = connect();
      }
    },
    end: async () => {
      for (const client of clients) client.close();
      return `${connections} connections`;
    },
    flaw: () =>
      connections > count ? undefined : "no client reconnected: the pressure was applied only once",
  };
}

/** Library tails that consume one entry each and then stall. */
export function neverConsumed(client: LogClient, count: number): Pressure {
  const tails: AsyncGenerator<unknown>[] = [];
  return {
    name: `${count} tails that are never consumed`,
    begin: async () => {
      for (let n = 0; n < count; n++) {
        const tail = client.tail({ from: 0 });
        tails.push(tail);
        await tail.next();
      }
    },
    end: async () => {
      for (const tail of tails) await tail.return(undefined);
      return "";
    },
  };
}

/** Connections that complete the handshake and then stay idle. */
export function idle(addresses: readonly string[], count: number): Pressure {
  const clients: RawClient[] = [];
  return {
    name: `${count.toLocaleString("en")} idle connections`,
    begin: async () => {
      for (let n = 0; n < count; n++) {
        clients.push(new RawClient(addresses[n % addresses.length] ?? "", true));
        if (n % 20 === 19) await pause(20);
      }
    },
    end: async () => {
      const greeted = clients.filter(({ answers, ended }) => answers > 0 && !ended).length;
      for (const client of clients) client.close();
      return `${greeted.toLocaleString("en")} of them greeted and still there`;
    },
  };
}
