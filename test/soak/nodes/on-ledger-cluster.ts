import { type StreamCluster, startStreamCluster } from "#harness/servers/stream-cluster";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { LedgerTools } from "#prod/maintenance/ledgers/ledger-tools";
import type { Progress } from "../support/progress.ts";
import type { SoakContext } from "../support/soak.ts";
import { LedgerLoad } from "./ledger-load.ts";
import { withProcesses } from "./on-cluster.ts";

export interface LedgerCluster {
  readonly servers: StreamCluster;
  readonly client: LedgerClient;
  readonly load: LedgerLoad;
  /** Run when the servers have stopped. */
  readonly cleanups: (() => void)[];
}

/** Runs `work` with a formatted cluster that has no bookies yet. The logs are kept if it throws. */
export function onLedgerCluster<T>(
  context: SoakContext,
  work: (cluster: LedgerCluster) => Promise<T>,
): Promise<T> {
  return withProcesses(context, "bookies", async (processes) => {
    const servers = await startStreamCluster(processes);
    const client = new LedgerClient(servers.cluster);
    const load = new LedgerLoad(client);
    const cleanups: (() => void)[] = [];
    processes.onStop(() => Promise.all([load.stop(), client.close()]));
    try {
      return await work({ servers, client, load, cleanups });
    } finally {
      await processes.stop();
      for (const cleanup of cleanups) cleanup();
    }
  });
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
