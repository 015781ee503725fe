import { waitForConvergence } from "./nodes/convergence.ts";
import { onCluster } from "./nodes/on-cluster.ts";
import {
  type CorruptionReport,
  corruptAndRepair,
  type FillReport,
  fill,
  type RestartReport,
  restart,
} from "./nodes/restart-run.ts";
import {
  integerOption,
  type Soak,
  type SoakContext,
  type SoakFailure,
  type SoakResult,
} from "./support/soak.ts";

const mebibyte = 1_024 * 1_024;
/** A restart may take this many times as long as that of an empty node, regardless of the log size. */
const slowdownMax = 3;
const residentMiBMax = 250;
/** Allowed heap growth from the first half of the fill to the second. */
const heapGrowthMiBMax = 64;
const mebibytesLong = 2_048;
const mebibytesShort = 64;

export const soak: Soak = {
  summary:
    "Restarts a node with 2 GiB of log: it is ready within three times what an empty node takes, stays below 250 MiB, and detects corruption in the part that recovery skipped.",
  usage: "[--mebibytes N] [--entry-bytes N] [--in-flight N] [--dir DIR]",
  optionHelp: [
    `--mebibytes N      log size (${mebibytesLong}; --short ${mebibytesShort}), at least 1`,
    "--entry-bytes N    entry size (4096), at least 16",
    "--in-flight N      appends in flight (128), at least 1",
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  run,
};

async function run(context: SoakContext): Promise<SoakResult> {
  const { values, short, progress } = context;
  const mebibytes = integerOption(values, "mebibytes", short ? mebibytesShort : mebibytesLong, 1);
  const entryBytes = integerOption(values, "entry-bytes", 4_096, 16);
  const inFlight = integerOption(values, "in-flight", 128, 1);
  return onCluster(context, { name: "restart" }, async (cluster) => {
    const appends = Math.ceil((mebibytes * mebibyte) / entryBytes);
    const restarts = async (): Promise<RestartReport[]> => [
      await restart(cluster, "SIGTERM"),
      await restart(cluster, "SIGKILL"),
    ];
    await waitForConvergence(cluster);
    const emptyReadyMs = Math.max(...(await restarts()).map(({ readyMs }) => readyMs));
    const filled = await fill(cluster, { appends, entryBytes, inFlight }, progress);
    const restarted = await restarts();
    const rotted = await corruptAndRepair(cluster);
    return resultOf({ emptyReadyMs, filled, restarted, rotted }, { mebibytes, entryBytes });
  });
}

interface Reports {
  readonly emptyReadyMs: number;
  readonly filled: FillReport;
  readonly restarted: readonly RestartReport[];
  readonly rotted: CorruptionReport;
}

function resultOf(
  { emptyReadyMs, filled, restarted, rotted }: Reports,
  size: { readonly mebibytes: number; readonly entryBytes: number },
): SoakResult {
  const failures: SoakFailure[] = [];
  const fail = (what: string, details: Record<string, unknown>): void => {
    failures.push({ what, replay: "npm run soak -- restart", details });
  };
  const restartMsMax = slowdownMax * emptyReadyMs;
  for (const report of restarted) {
    if (report.readyMs > restartMsMax)
      fail(`after ${report.signal} a node took ${report.readyMs} ms, the limit is ${restartMsMax}`, {
        report,
      });
    if (report.residentMaxMiB > residentMiBMax)
      fail(`a restarted node used ${report.residentMaxMiB} MiB, the limit is ${residentMiBMax}`, { report });
  }
  for (const node of filled.nodes) {
    if (node.secondHeapMiB - node.firstHeapMiB > heapGrowthMiBMax)
      fail(`the heap of ${node.id} grew by more than ${heapGrowthMiBMax} MiB`, { ...node });
  }
  return {
    title: `${size.mebibytes} MiB in entries of ${size.entryBytes} bytes`,
    columns: ["node", "heap MiB, first half", "second half", "peak resident MiB"],
    rows: filled.nodes.map((node) => [node.id, node.firstHeapMiB, node.secondHeapMiB, node.residentMaxMiB]),
    notes: [
      `Filled in ${filled.seconds} s (${filled.perSecond}/s, ${filled.mebibytesPerSecond} MiB/s). Heap: the peak of each half, sampled every second.`,
      `Restart of an empty node: ready in ${emptyReadyMs} ms.`,
      ...restarted.map(
        ({ signal, recoveredMs, readyMs, appliedMs, residentMaxMiB }) =>
          `Restart after ${signal}: log open in ${recoveredMs} ms, ready in ${readyMs} ms, all applied in ${appliedMs} ms, ${residentMaxMiB} MiB at most.`,
      ),
      `Corruption in the oldest segment: found after ${rotted.foundMs} ms, ${rotted.mended} of ${rotted.found} records repaired after ${rotted.mendedMs} ms.`,
    ],
    figures: { ...size, emptyReadyMs, filled, restarted, rotted },
    failures,
  };
}
