import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { retry } from "#bench/support/processes";
import { exitCodes } from "#prod/base/exit-codes";
import type { Role } from "#prod/base/roles";
import { type ServiceLoad, startLoads } from "./nodes/service-loads.ts";
import { type Process, type Stack, WholeCluster } from "./nodes/whole-cluster.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult, selectByName } from "./support/soak.ts";

const stacks = [{ name: "log" }, { name: "streams" }, { name: "brokers" }] as const;
const waitMsMax = 120_000;
const serviceOf: { readonly [role in Role]: string } = {
  log: "log",
  metadata: "metadata",
  bookie: "streams",
  "write-proxy": "streams",
  broker: "brokers",
  "name-server": "brokers",
  "broker-proxy": "brokers",
};

export const soak: Soak = {
  summary:
    "Under load, restarts every process as soon as `quorumlog status --safe-to-stop` allows it: no acknowledged write is lost and no service loses its quorum.",
  usage: "[--only NAME] [--rounds N] [--dir DIR]",
  optionHelp: [
    "--only NAME        log, streams or brokers (all; the log with --short)",
    "--rounds N         how often each process is restarted (2; 1 with --short)",
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  options: { only: { type: "string" }, rounds: { type: "string" }, dir: { type: "string" } },
  async run(context) {
    const { values, short, onStop } = context;
    const chosen = selectByName({ only: values["only"] ?? (short ? "log" : undefined) }, "only", stacks);
    const rounds = integerOption(values, "rounds", short ? 1 : 2, 1);
    const base = typeof values["dir"] === "string" ? values["dir"] : os.tmpdir();
    const directory = fs.mkdtempSync(path.join(base, "quorumlog-rolling-"));
    const cluster = new WholeCluster(directory);
    const loads: ServiceLoad[] = [];
    onStop(() => void cluster.stop());
    try {
      const names = chosen.map(({ name }) => name);
      await startAll(cluster, names);
      for (const stack of names) loads.push(...(await startLoads(cluster, stack)));
      return await restartAll(context, cluster, loads, rounds);
    } finally {
      await Promise.all(loads.map((load) => load.close()));
      await cluster.stop();
      fs.rmSync(directory, { recursive: true, force: true });
    }
  },
};

async function startAll(cluster: WholeCluster, names: readonly Stack[]): Promise<void> {
  for (const stack of names) await cluster.plan(stack);
  for (const server of cluster.processes) cluster.start(server);
  if (names.includes("streams"))
    for (const command of [
      ["ledger", "format"],
      ["namespace", "create"],
    ])
      await retry("cannot create the stream cluster", () => cluster.run(...command), waitMsMax);
  await allReady(cluster);
}

async function allReady(cluster: WholeCluster): Promise<void> {
  for (const server of cluster.processes) {
    const check = async (): Promise<void> => {
      if (!(await cluster.isReady(server))) throw new Error("/readyz does not return 200");
    };
    await retry(`${server.role} ${server.name} is not ready`, check, waitMsMax);
  }
}

async function restartAll(
  { progress }: SoakContext,
  cluster: WholeCluster,
  loads: readonly ServiceLoad[],
  rounds: number,
): Promise<SoakResult> {
  const problems: string[] = [];
  const rows: (string | number)[][] = [];
  progress.begin("restarts", rounds * cluster.processes.length);
  for (let round = 0; round < rounds; round++)
    for (const [at, server] of cluster.processes.entries()) {
      const signal = (at + round) % 2 === 0 ? "SIGKILL" : "SIGTERM";
      rows.push([
        server.role,
        server.name,
        signal,
        ...(await restart(cluster, loads, server, signal, problems)),
      ]);
      progress.step(rows.length);
      await progress.yieldToEventLoop();
    }
  await allReady(cluster);
  await retry("the cluster is not healthy", () => cluster.run("status"), waitMsMax);
  for (const load of loads) {
    const lost = await load.lost();
    if (lost.length > 0)
      problems.push(`${load.service} lost ${lost.length} writes, such as number ${lost[0]}`);
  }
  const acknowledged = loads.reduce((sum, load) => sum + load.acknowledged.length, 0);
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
  cluster: WholeCluster,
  loads: readonly ServiceLoad[],
  server: Process,
  signal: NodeJS.Signals,
  problems: string[],
): Promise<readonly number[]> {
  const what = `${server.role} ${server.name}`;
  const askedAt = performance.now();
  const verdict = await cluster.command([
    "status",
    "--safe-to-stop",
    server.name,
    "--watch",
    "--interval",
    "100ms",
  ]);
  if (verdict.code !== 0)
    throw new Error(
      `${what} did not become safe to stop:\n${verdict.stdout}${verdict.stderr}${cluster.exits()}`,
    );
  // Each service has exactly one process to spare.
  const others = cluster.ofRole(server.role).filter((other) => other !== server);
  for (const other of others)
    if (!(await cluster.isReady(other)))
      problems.push(`${what} was safe to stop while ${other.name} was not ready`);
  const safeAt = performance.now();
  await cluster.signal(server, signal);
  const stoppedAt = performance.now();
  const served = async (): Promise<number> => {
    const own = loads.filter(({ service }) => service === serviceOf[server.role]);
    if (own.some(({ servedFrom }) => servedFrom > stoppedAt)) return performance.now();
    throw new Error("no write was acknowledged");
  };
  const [servedAt, second] = await Promise.all([
    retry(`without ${what}`, served, waitMsMax),
    cluster.command(["status", "--safe-to-stop", others[0]?.name ?? ""]),
  ]);
  if (second.code !== exitCodes.notSafe)
    problems.push(
      `while ${what} was down, the answer for ${others[0]?.name} was: ${second.stdout}${second.stderr}`,
    );
  cluster.start(server);
  return [Math.round(safeAt - askedAt), Math.round(servedAt - stoppedAt)];
}
