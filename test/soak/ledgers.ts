import * as fs from "node:fs";
import { round } from "#harness/figures";
import { cpuSecondsOf, memoryOf } from "#harness/process-stats";
import type { Server } from "#harness/servers/server";
import { isAllWell, lackingLedgers, secondsUntil } from "./nodes/bookie-status.ts";
import { forEach, type LedgerCluster, onLedgerCluster, verifyAll } from "./nodes/on-ledger-cluster.ts";
import { memorySettleSeconds } from "./support/idle-memory.ts";
import type { Progress } from "./support/progress.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const sizesLong = [10_000, 100_000];
const sizeShort = 500;
const lostAfterSeconds = 5;
/** Memory is measured at the end of this time, and a collection takes a few seconds to release it. */
const idleSecondsLong = memorySettleSeconds + 15;
const pulsar = { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 };

/** Figures by the title of their row. */
type Figures = Record<string, number>;

export const soak: Soak = {
  summary:
    "With 10,000 and 100,000 ledgers, measures idle bookies, a lost bookie and a new disk: no copy is missing afterwards.",
  usage: "[--ledgers N] [--dir DIR]",
  optionHelp: [
    `--ledgers N        number of ledgers (${sizesLong.join(", then ")}; --short ${sizeShort}), at least 10`,
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  run,
};

async function run(context: SoakContext): Promise<SoakResult> {
  const { values, short } = context;
  const isDefault = values["ledgers"] === undefined && !short;
  const sizes = isDefault ? sizesLong : [integerOption(values, "ledgers", sizeShort, 10)];
  const reports: Figures[] = [];
  const failures: SoakResult["failures"][number][] = [];
  for (const size of sizes)
    await onLedgerCluster(context, async (cluster) => {
      reports.push(await measure(context, cluster, size));
      const replay = `npm run soak -- ledgers --ledgers ${size}`;
      for (const what of cluster.load.problems.slice(0, 20)) failures.push({ what, replay });
    });
  return {
    title: "One metadata server and four bookies; closed ledgers of two entries, with quorums of 2, 2, 2",
    columns: ["ledgers", ...sizes.map(String)],
    rows: Object.keys(reports[0] ?? {}).map((title) => [
      title,
      ...reports.map((report) => report[title] ?? ""),
    ]),
    notes: [
      "Memory is resident memory. Figures of bookies are those of the busiest, which is the auditor.",
      `Noticing includes the session timeout of 10 s. Repair is timed from the kill; lostBookieRecoveryDelay is ${lostAfterSeconds} s.`,
    ],
    figures: { sizes, reports },
    failures,
  };
}

async function measure(
  { progress, short }: SoakContext,
  cluster: LedgerCluster,
  size: number,
): Promise<Figures> {
  const { servers, load } = cluster;
  const metadata = servers.metadata[0] as Server;
  const start = (): Promise<Server> => servers.startBookie([`lostBookieRecoveryDelay=${lostAfterSeconds}`]);
  const [watched, third, wiped, lost] = [await start(), await start(), await start(), await start()];
  const items = Array.from({ length: size });
  await forEach(progress, { what: "writing ledgers", items, width: 256 }, () =>
    load.write(pulsar, { entries: 2, entryBytes: 100 }),
  );
  // A bookie that joins makes the auditor check all ledgers.
  const joined = await start();
  const audit = await secondsUntil(progress, "the audit", () => isAllWell([watched, joined]));
  await joined.kill();
  await secondsUntil(progress, "a bookie to leave", async () => (await lackingLedgers(watched)) !== 0);
  const recheck = await secondsUntil(progress, "the next audit", () => isAllWell([watched]));
  const idle = await measureIdle(
    progress,
    metadata,
    [watched, third, wiped, lost],
    short ? 2 : idleSecondsLong,
  );
  await lost.kill();
  const notice = await secondsUntil(progress, "noticing", async () => (await lackingLedgers(watched)) !== 0);
  const repair =
    notice + (await secondsUntil(progress, "repairing", () => isAllWell([watched, third, wiped])));
  await wiped.kill();
  fs.rmSync(wiped.data, { recursive: true });
  wiped.spawn();
  const isServing = async (): Promise<boolean> => (await wiped.metric("quorumlog_bookie_connections")) > 0;
  const serve = await secondsUntil(progress, "starting from a new disk", isServing);
  const refill =
    serve + (await secondsUntil(progress, "refilling", () => isAllWell([watched, third, wiped])));
  const peaks = [watched, third, wiped].map(({ pid }) => memoryOf(pid)?.residentMaxMiB ?? Number.NaN);
  return {
    ...idle,
    "audit the remaining new ledgers, s": audit,
    "audit again after a bookie left, s": recheck,
    "notice a lost bookie, s": notice,
    "repair it, s": round(repair),
    "serve from a new disk, s": serve,
    "refill it, s": round(refill),
    "peak of a bookie, MiB": Math.max(...peaks),
    "copies read back": await verifyAll(cluster, progress, 128),
  };
}

async function measureIdle(
  progress: Progress,
  metadata: Server,
  bookies: readonly Server[],
  seconds: number,
): Promise<Figures> {
  const pids = [metadata, ...bookies].map(({ pid }) => pid);
  const before = pids.map((pid) => cpuSecondsOf(pid) ?? Number.NaN);
  const until = performance.now() + 1_000 * seconds;
  const elapsed = await secondsUntil(
    progress,
    "idling",
    async () => performance.now() >= until,
    seconds + 10,
  );
  const cpu = pids.map((pid, at) =>
    round((100 * ((cpuSecondsOf(pid) ?? Number.NaN) - (before[at] ?? 0))) / elapsed),
  );
  const memory = pids.map((pid) => memoryOf(pid)?.residentMiB ?? Number.NaN);
  return {
    "idle bookie, MiB": Math.max(...memory.slice(1)),
    "idle bookie, CPU %": Math.max(...cpu.slice(1)),
    "idle metadata server, MiB": memory[0] ?? Number.NaN,
    "idle metadata server, CPU %": cpu[0] ?? Number.NaN,
  };
}
