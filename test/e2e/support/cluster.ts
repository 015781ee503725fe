import * as path from "node:path";
import { hangMsMax } from "#harness/processes";
import { logGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import { startAll } from "#harness/servers/server";
import type { LogClientOptions } from "#prod/clients/common/client-options";
import { LogClient } from "#prod/clients/log/log-client";
import { projectRoot } from "../../support/sources.ts";

/** The compiled command line: what users run. */
export const program: string = path.join(projectRoot, "dist/cli/quorumlog.js");

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Polls until `look` returns a value. */
export async function eventually<T>(what: string, look: () => Promise<T | undefined>): Promise<T> {
  const until = performance.now() + hangMsMax;
  for (;;) {
    const seen = await look();
    if (seen !== undefined) return seen;
    if (performance.now() > until) throw new Error(`not within ${hangMsMax} ms: ${what}`);
    await sleep(25);
  }
}

export type TestCluster = Awaited<ReturnType<typeof testCluster>>;

/** A log group in a temporary directory, as its clients see it. @param flags given to every node. */
export async function testCluster(size: number, flags: readonly string[] = []) {
  const processes = Processes.temporary("e2e");
  // Preallocating the other half of a segment would take a fifth of the startup CPU time.
  const group = await logGroup(processes, { size, flags: ["--segment-bytes", "33554432", ...flags] });
  const statuses = async (client: LogClient) => {
    const running = group.nodes.filter(({ isRunning }) => isRunning);
    const seen = await Promise.all(
      running.map(({ id }) => client.status(id, { timeoutMs: 1_000 }).catch(() => undefined)),
    );
    return seen.filter((status) => status !== undefined);
  };
  return {
    ...group,
    processes,
    root: processes.directory,
    statuses,
    startAll: () => startAll(group.nodes),
    dispose: () => processes.dispose(),
    client(options: Pick<LogClientOptions, "sessions" | "timeoutMs" | "tls"> = {}): LogClient {
      const client = new LogClient({ peers: group.peers, ...options });
      processes.onStop(() => client.close());
      return client;
    },
    leader: (client: LogClient) =>
      eventually("a leader that the running nodes agree on", async () => {
        const leaders = new Set<string>((await statuses(client)).map(({ leader }) => leader));
        return group.nodes.find(({ id, isRunning }) => isRunning && leaders.size === 1 && leaders.has(id));
      }),
    /** The chain checksum that all nodes agree on once they have caught up. */
    convergedCrc: (client: LogClient) =>
      eventually("one log on every node", async () => {
        const seen = await statuses(client);
        const [first] = seen;
        if (first === undefined || seen.length < size) return undefined;
        const same = seen.every(
          ({ lastIndex, commitIndex, chainCrc }) =>
            lastIndex === first.lastIndex && commitIndex === lastIndex && chainCrc === first.chainCrc,
        );
        return same ? first.chainCrc : undefined;
      }),
  };
}
