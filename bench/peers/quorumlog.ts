import type { OtherBuild } from "#harness/other-build";
import { retry } from "#harness/processes";
import { ownVersion } from "#harness/project";
import { type LogGroupOptions, startLogGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import { leaderFirst } from "#harness/servers/server";
import type { LogClientOptions } from "#prod/clients/common/client-options";
import { LogClient } from "#prod/clients/log/log-client";
import { drive } from "../compare/drive.ts";
import type { Running, System } from "../compare/system.ts";

/** quorumlog itself, behind the same interface as the others. */
export const quorumlog: System = {
  name: "quorumlog",
  note: "after a majority has synced it",
  start: (directory) => start({ directory }),
};

/** quorumlog with TLS on all connections. */
export const quorumlogWithTls: System = {
  ...quorumlog,
  name: "quorumlog, TLS",
  start: (directory) => start({ directory, secured: true }),
};

/** The nodes and the client of another build. */
export function quorumlogOf(build: OtherBuild, name: string): System {
  return { ...quorumlog, name: `quorumlog, ${name}`, start: (directory) => start({ directory, build }) };
}

/** quorumlog with size-based retention, so that segment files are recycled. */
export function quorumlogWithRetention(bytes: string): System {
  const flags = ["--retention-bytes", bytes];
  return {
    ...quorumlog,
    name: `quorumlog, retains ${bytes}`,
    start: (directory) => start({ directory, flags }),
  };
}

interface StartOptions extends LogGroupOptions {
  readonly directory: string;
  readonly build?: OtherBuild;
}

async function start({ build, directory, flags = [], ...options }: StartOptions): Promise<Running> {
  const begun = performance.now();
  const cluster = await startLogGroup(new Processes(directory, build?.root), {
    ...options,
    flags: ["--log-level", "error", ...flags],
  });
  const { peers, clientTls: tls } = cluster;
  const clientOptions: LogClientOptions = { peers, name: "bench", ...(tls && { tls }) };
  const client = new (build?.clients.LogClient ?? LogClient)(clientOptions);
  const stop = async (): Promise<void> => {
    await client.close();
    await cluster.stop();
  };
  try {
    // An append before the election would add the client's backoff to the time to ready.
    await cluster.leader();
    await retry("quorumlog", () => client.append("first"));
    const readyMs = performance.now() - begun;
    const leader = await cluster.leader();
    const driven = {
      pids: leaderFirst(cluster.nodes, leader),
      send: (payload: Uint8Array) => client.append(payload),
      syncs: async () => (await leader.metrics()).get("quorumlog_syncs_total") ?? 0,
    };
    return {
      version: build ? "other" : ownVersion,
      readyMs,
      drive: (load, seconds) => drive(driven, load, seconds),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}
