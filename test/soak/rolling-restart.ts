import { retry } from "#harness/processes";
import type { Processes } from "#harness/servers/processes";
import type { Server } from "#harness/servers/server";
import { exitCodes } from "#prod/platform/process/exit-codes";
import { withProcesses } from "./nodes/on-cluster.ts";
import { type ServiceLoad, startLoads } from "./nodes/service-loads.ts";
import { serviceOfRole, stacks, startStack } from "./nodes/whole-cluster.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult, selectByName } from "./support/soak.ts";

const waitMsMax = 120_000;

export const soak: Soak = {
  summary:
    "Under load, restarts every process as soon as `quorumlog status --safe-to-stop` allows it: no acknowledged write is lost and no service loses its quorum.",
  usage: "[--only NAME] [--rounds N] [--dir DIR]",
  optionHelp: [
    "--only NAME        log, streams or brokers (all; the log with --short)",
    "--rounds N         how often each process is restarted (2; 1 with --short)",
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  async run(context) {
    const { values, short } = context;
    const chosen = selectByName({ only: values["only"] ?? (short ? "log" : undefined) }, "only", stacks);
    const rounds = integerOption(values, "rounds", short ? 1 : 2, 1);
    return await withProcesses(context, "rolling", async (cluster) => {
      const loads: ServiceLoad[] = [];
      for (const { name } of chosen) await startStack(cluster, name);
      for (const server of cluster.servers) await server.ready();
      for (const { name } of chosen) loads.push(...(await startLoads(cluster, name)));
      return restartAll(context, cluster, loads, rounds);
    });
  },
};

async function restartAll(
  { progress }: SoakContext,
  cluster: Processes,
  loads: readonly ServiceLoad[],
  rounds: number,
): Promise<SoakResult> {
  const problems: string[] = [];
  const rows: (string | number)[][] = [];
  progress.begin("restarts", rounds * cluster.servers.length);
  for (let round = 0; round < rounds; round++)
    for (const [at, server] of cluster.servers.entries()) {
      const signal = (at + round) % 2 === 0 ? "SIGKILL" : "SIGTERM";
      rows.push([
        server.role,
        server.id,
        signal,
        ...(await restart(cluster, loads, server, signal, problems)),
      ]);
      progress.step(rows.length);
      await progress.yieldToEventLoop();
    }
  for (const server of cluster.servers) await server.ready();
  await retry("the cluster is not healthy", () => cluster.run("quorumlog", "status"), waitMsMax);
  for (const load of loads) {
    const lost = await load.lost();
    if (lost.length > 0)
      problems.push(`${load.service} lost ${lost.length} writes, such as number ${lost[0]}`);
  }
  const acknowledged = loads.reduce((sum, load) => sum + load.acknowledged, 0);
  return {
    title:
      "Milliseconds until each process was safe to stop, and then until its service acknowledged a write without it",
    columns: ["role", "server", "signal", "safe after", "served after"],
    rows,
    notes: [`${acknowledged} writes were acknowledged, and read back.`],
    figures: { restarts: rows.length, acknowledged },
    failures: problems.map((what) => ({ what, replay: "npm run soak -- rolling-restart" })),
  };
}

/** Only the command's answer decides when to stop. The previous process may have been started a moment ago. */
async function restart(
  cluster: Processes,
  loads: readonly ServiceLoad[],
  server: Server,
  signal: NodeJS.Signals,
  problems: string[],
): Promise<readonly number[]> {
  const what = `${server.role} ${server.id}`;
  const askedAt = performance.now();
  const verdict = await cluster.command(
    ["quorumlog", "status", "--safe-to-stop", server.id, "--watch", "--interval", "100ms"],
    waitMsMax,
  );
  if (verdict.code !== 0)
    throw new Error(`${what} did not become safe to stop:\n${verdict.stdout}${verdict.stderr}`);
  // Each service has exactly one process to spare.
  const others = cluster.withRole(server.role).filter((other) => other !== server);
  for (const other of others)
    if (!(await other.isReady())) problems.push(`${what} was safe to stop while ${other.id} was not ready`);
  const safeAt = performance.now();
  await server.stop(signal);
  const stoppedAt = performance.now();
  const served = async (): Promise<number> => {
    const own = loads.filter(({ service }) => service === serviceOfRole[server.role]);
    if (own.some(({ servedFrom }) => servedFrom > stoppedAt)) return performance.now();
    throw new Error("no write was acknowledged");
  };
  const [servedAt, second] = await Promise.all([
    retry(`without ${what}`, served, waitMsMax),
    cluster.command(["quorumlog", "status", "--safe-to-stop", others[0]?.id ?? ""], waitMsMax),
  ]);
  if (second.code !== exitCodes.notSafe)
    problems.push(
      `while ${what} was down, the answer for ${others[0]?.id} was: ${second.stdout}${second.stderr}`,
    );
  server.spawn();
  return [Math.round(safeAt - askedAt), Math.round(servedAt - stoppedAt)];
}
