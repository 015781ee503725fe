/** The process of `serve all` that `write-all-services.ts` fills, and `released-all-services.test.ts` reads. */

import { retry } from "#harness/processes";
import { compiledProgram } from "#harness/project";
import type { Process } from "#harness/servers/process";
import type { Processes } from "#harness/servers/processes";

/** Fixed, because the data contains its ports. */
export const hosts = "127.0.0.1:11900";

/**
 * Each stage has a topic, a consumer group and a BullMQ queue of its own name. Retention has deleted the first entries
 * of the first stage, so its unfinished work is in snapshots and copies. The second is only in the logs.
 */
export const stages = ["compacted", "logged"];
/** Long enough to stay in the log, outside the snapshots of BullMQ's jobs. */
export const payloadOf = (stage: string): string => `payload of ${stage}`.padEnd(1_000, ".");
export const ledgerIdOf = (stage: string): number => 1_001 + stages.indexOf(stage);
export const centuryMs = 100 * 365 * 86_400_000;

/** Serves the directory `all` with the build of `processes`. */
export async function serveAll(processes: Processes, environment = {}): Promise<Process> {
  const config = processes.writeConfig("all", [
    `dataDir=${processes.path("all")}`,
    `hosts=${hosts}`,
    "httpPort=11926",
    "consolePort=0",
    "jobs.segmentBytes=262144",
    "jobs.reserveBytes=131072",
    "jobs.uncommittedBytesMax=65536",
  ]);
  const command = [process.execPath, compiledProgram("quorumlog", processes.build), "serve", "all"];
  const server = processes.spawn("all", [...command, "--config", config], { environment });
  await retry("serve all is not ready", async () => {
    if (!server.isRunning) throw server.exitError();
    const response = await fetch("http://127.0.0.1:11926/readyz");
    if (!response.ok) throw new Error(await response.text());
  });
  return server;
}
