import type { Server } from "#harness/servers/server";
import { startStreamCluster } from "#harness/servers/stream-cluster";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { withProcesses } from "./nodes/on-cluster.ts";
import { type IdleUsage, lostAfterSeconds, type StreamsReport, StreamsRun } from "./nodes/streams-run.ts";
import { memorySettleSeconds } from "./support/idle-memory.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

/** The limit for a proxy with up to 10,000 open, idle streams. */
const residentMiBMax = 300;
const sizesLong = [1_000, 10_000];
const sizeShort = 100;
const idleLong = { settleSeconds: memorySettleSeconds, idleSeconds: 15 };
const idleShort = { settleSeconds: 2, idleSeconds: 2 };

export const soak: Soak = {
  summary:
    "Writes to 1,000 and 10,000 streams, restarts their proxy and loses a bookie: no write fails, and the idle proxy uses less than 300 MiB.",
  usage: "[--streams N] [--dir DIR]",
  optionHelp: [
    `--streams N        number of streams (${sizesLong.join(", then ")}; --short ${sizeShort}), at least 1`,
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  run,
};

async function run(context: SoakContext): Promise<SoakResult> {
  const { values, short } = context;
  const isDefault = values["streams"] === undefined && !short;
  const reports: StreamsReport[] = [];
  for (const streams of isDefault ? sizesLong : [integerOption(values, "streams", sizeShort, 1)])
    reports.push(await measure(context, streams));
  return resultOf(reports);
}

async function measure(context: SoakContext, streams: number): Promise<StreamsReport> {
  return await withProcesses(context, "streams", async (processes) => {
    const servers = await startStreamCluster(processes);
    const client = new StreamClient({ namespace: servers.namespace });
    processes.onStop(() => client.close());
    const plan = { streams, ...(context.short ? idleShort : idleLong) };
    const test = new StreamsRun(servers, context.progress, plan);
    return test.run(client, servers.metadata[0] as Server);
  });
}

function resultOf(reports: readonly StreamsReport[]): SoakResult {
  const row = (name: string, of: (report: StreamsReport) => number): (string | number)[] => [
    name,
    ...reports.map(of),
  ];
  const usageRows = (when: string, of: (report: StreamsReport) => IdleUsage): (string | number)[][] =>
    (["proxy", "metadata", "bookie"] as const).flatMap((server) => [
      row(`${when}: ${server} MiB`, (report) => of(report)[server].residentMiB),
      row(`${when}: ${server} CPU %`, (report) => of(report)[server].cpuPercent),
    ]);
  const failures = reports.flatMap(({ streams, problems, idle }) => {
    const { residentMiB } = idle.proxy;
    const isTooLarge = streams <= 10_000 && !(residentMiB <= residentMiBMax);
    const memory = isTooLarge
      ? [`the idle proxy used ${residentMiB} MiB, the limit is ${residentMiBMax}`]
      : [];
    return [...problems, ...memory].map((what) => ({
      what,
      replay: `npm run soak -- streams --streams ${streams}`,
    }));
  });
  return {
    title: "One metadata server, three bookies and one write proxy",
    columns: ["streams", ...reports.map(({ streams }) => `${streams}`)],
    rows: [
      row("first write to all, s", (report) => report.firstWriteSeconds),
      row("peak: proxy MiB", (report) => report.peakMiB),
      ...usageRows("idle", (report) => report.idle),
      row("client CPU per append, ms", (report) => report.clientCpuMsPerAppend),
      row("stop the proxy, s", (report) => report.stopSeconds),
      row("write to all on a new proxy, s", (report) => report.takeoverSeconds),
      row("notice a lost bookie, s", (report) => report.noticeSeconds),
      row("write to all without it, s", (report) => report.degradedWriteSeconds),
      ...usageRows("idle without it", (report) => report.degradedIdle),
      row("repair onto a new bookie, s", (report) => report.repairSeconds),
    ],
    notes: [
      "The proxy keeps every stream open (idleStreamTimeoutSeconds=0). Memory is resident memory.",
      `Noticing includes the bookie's session timeout. lostBookieRecoveryDelay is ${lostAfterSeconds} s.`,
    ],
    figures: { reports },
    failures,
  };
}
