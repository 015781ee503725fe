import type { ChildProcess } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { freePort } from "#bench/support/free-ports";
import { LedgerClient } from "#prod/ledger/ledger-client";
import { LedgerTools } from "#prod/ledger/ledger-tools";
import type { Progress } from "../support/progress.ts";
import type { SoakContext } from "../support/soak.ts";
import { LedgerLoad } from "./ledger-load.ts";
import { StreamServers } from "./stream-servers.ts";

export interface LedgerCluster {
  readonly servers: StreamServers;
  readonly metadata: ChildProcess;
  readonly client: LedgerClient;
  readonly load: LedgerLoad;
  /** Run when the servers have stopped. */
  readonly cleanups: (() => void)[];
}

/** Runs `work` with a formatted cluster that has no bookies yet. The logs are kept if it throws. */
export async function onLedgerCluster<T>(
  { values, onStop, progress }: SoakContext,
  work: (cluster: LedgerCluster) => Promise<T>,
): Promise<T> {
  const base = typeof values["dir"] === "string" ? values["dir"] : os.tmpdir();
  const directory = fs.mkdtempSync(path.resolve(base, "quorumlog-bookies-"));
  const servers = new StreamServers(directory, await freePort());
  const client = new LedgerClient(servers.cluster);
  const load = new LedgerLoad(client);
  const cleanups: (() => void)[] = [];
  const stop = (): Promise<unknown> => Promise.all([load.stop(), client.close(), servers.stop()]);
  onStop(() => void stop());
  let keepsLogs = false;
  try {
    return await work({ servers, metadata: await servers.startMetadata(), client, load, cleanups });
  } catch (error) {
    keepsLogs = !progress.stopped;
    if (keepsLogs && error instanceof Error) error.message += `; the logs are in ${directory}`;
    throw error;
  } finally {
    await stop();
    for (const cleanup of cleanups) cleanup();
    if (!keepsLogs) fs.rmSync(directory, { recursive: true, force: true });
  }
}

/** Calls `work` for each item, `width` at a time. */
export async function forEach<T>(
  progress: Progress,
  { what, items, width }: { readonly what: string; readonly items: readonly T[]; readonly width: number },
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  let [next, done] = [0, 0];
  progress.begin(what, items.length);
  const worker = async (): Promise<void> => {
    while (next < items.length) {
      await work(items[next++] as T);
      if (progress.step(++done)) await progress.yieldToEventLoop();
    }
  };
  await Promise.all(Array.from({ length: width }, worker));
}

/** @returns the number of intact copies. What is wrong is added to the load's problems. */
export function verifyAll(
  { servers, load }: LedgerCluster,
  progress: Progress,
  width: number,
): Promise<number> {
  return LedgerTools.use({ ...servers.cluster, zkTimeoutMs: 30_000 }, async (tools) => {
    let copies = 0;
    await forEach(
      progress,
      { what: "reading every copy", items: [...load.ledgers.keys()], width },
      async (id) => {
        const found = await load.verify(tools, id);
        copies += found;
      },
    );
    return copies;
  });
}
