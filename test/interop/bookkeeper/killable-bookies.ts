import type { ChildProcess } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { stopOwned } from "#harness/processes";
import { ApacheDriver } from "#harness/servers/apache-driver";
import { Processes } from "#harness/servers/processes";
import { startDlogLocal } from "#harness/servers/stream-cluster";
import { freePort, freePorts } from "../../support/free-ports.ts";
import { startBookie } from "../support/bookie-process.ts";

/** Bookies, each a process that can be killed and started again. */
export interface KillableBookies {
  readonly servers: string;
  readonly ledgersRoot: string;
  readonly count: number;
  kill(at: number): Promise<void>;
  /** Returns once it serves. */
  start(at: number): Promise<void>;
  stop(): Promise<void>;
}

/** One more than the ensemble size: Apache's writer fails if it finds no replacement for a failed bookie. */
export async function ourBookies(directory: string): Promise<KillableBookies> {
  const cluster = await startDlogLocal(new Processes(directory));
  const third = fs.readFileSync(path.join(directory, "bookie-3.conf"), "utf8");
  const fourth = third
    .replaceAll("bookie-3/", "bookie-4/")
    .replace(/^bookiePort=.*$/m, `bookiePort=${await freePort()}`);
  fs.writeFileSync(path.join(directory, "bookie-4.conf"), fourth);
  const again = new Map<number, ChildProcess>();
  const kill = async (at: number): Promise<void> => {
    const child = again.get(at);
    again.delete(at);
    if (child === undefined) return void process.kill(cluster.pids("bookie")[at] ?? 0, "SIGKILL");
    await stopOwned(child);
  };
  const start = async (at: number): Promise<void> => {
    again.set(at, await startBookie(path.join(directory, `bookie-${at + 1}.conf`)));
  };
  await start(3);
  return {
    servers: cluster.servers,
    ledgersRoot: cluster.ledgersRoot,
    count: 4,
    kill,
    start,
    stop: async () => {
      for (const at of [...again.keys()]) await kill(at);
      await cluster.stop();
    },
  };
}

/** Apache's bookies, each in its own JVM. */
export async function apacheBookies(directory: string): Promise<KillableBookies> {
  const [zookeeper = 0, ...ports] = await freePorts(4);
  const metadata = await ApacheDriver.start();
  await metadata.run("zookeeper", directory, zookeeper);
  const running = new Map<number, ApacheDriver>();
  const start = async (at: number, isFirst = false): Promise<void> => {
    const bookie = await ApacheDriver.start();
    running.set(at, bookie);
    await bookie.run("bookie", path.join(directory, `bookie-${at}`), ports[at] ?? 0, zookeeper, isFirst);
  };
  await start(0, true);
  await Promise.all([start(1), start(2)]);
  return {
    servers: `127.0.0.1:${zookeeper}`,
    ledgersRoot: "/ledgers",
    count: ports.length,
    kill: async (at) => await running.get(at)?.stop(),
    start,
    stop: async () => {
      for (const bookie of running.values()) await bookie.stop();
      await metadata.stop();
    },
  };
}
