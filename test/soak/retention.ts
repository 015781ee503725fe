import { waitForConvergence } from "./nodes/convergence.ts";
import { onCluster } from "./nodes/on-cluster.ts";
import { RetentionRun, type Second } from "./nodes/retention-run.ts";
import {
  integerOption,
  type Soak,
  type SoakContext,
  type SoakFailure,
  type SoakResult,
} from "./support/soak.ts";

const mebibyte = 1_024 * 1_024;
const stallMsMax = 300;
/**
 * Overhead beyond the retained size: partial segments, the preallocated segment, and appends between
 * retention checks.
 */
const overheadMiB = 6 * 64;
const long = { seconds: 600, mebibytes: 256, perSecond: 5_000 };
const short = { seconds: 30, mebibytes: 16, perSecond: 5_000 };

export const soak: Soak = {
  summary:
    "Appends at a steady rate with size-based retention: disk usage stays bounded, a lagging node rejoins, and no retained entry is lost.",
  usage: "[--seconds N] [--rate N] [--mebibytes N] [--entry-bytes N] [--dir DIR]",
  optionHelp: [
    `--seconds N        load duration (${long.seconds}; --short ${short.seconds}), at least 1; extended until the stopped node rejoins`,
    `--rate N           appends per second (${long.perSecond}), at least 1`,
    `--mebibytes N      retentionBytes, in MiB (${long.mebibytes}; --short ${short.mebibytes}), at least 1`,
    "--entry-bytes N    entry size (1024), at least 8",
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  run,
};

async function run(context: SoakContext): Promise<SoakResult> {
  const { values, short: brief, progress } = context;
  const usual = brief ? short : long;
  const seconds = integerOption(values, "seconds", usual.seconds, 1);
  const perSecond = integerOption(values, "rate", usual.perSecond, 1);
  const mebibytes = integerOption(values, "mebibytes", usual.mebibytes, 1);
  const entryBytes = integerOption(values, "entry-bytes", 1_024, 8);
  const flags = ["--retention-bytes", String(mebibytes * mebibyte)];
  return onCluster(context, { name: "retention", flags }, async (cluster) => {
    await waitForConvergence(cluster);
    const test = new RetentionRun(cluster, { seconds, perSecond, entryBytes, progress });
    try {
      await test.run();
      const { kept, wrong } = await test.compare();
      return resultOf(test, { kept, wrong, mebibytes, perSecond });
    } finally {
      await test.end();
    }
  });
}

interface Outcome {
  readonly kept: readonly string[];
  readonly wrong: readonly string[];
  readonly mebibytes: number;
  readonly perSecond: number;
}

function resultOf(
  { load, seconds, returned }: RetentionRun,
  { kept, wrong: lost, mebibytes, perSecond }: Outcome,
): SoakResult {
  const most = (of: (second: Second) => number): number => Math.max(0, ...seconds.map(of));
  const disk = most(({ diskMiB }) => diskMiB);
  const stall = most(({ gapMs }) => gapMs);
  const wrong = [...lost];
  if (disk > mebibytes + overheadMiB)
    wrong.push(`a node used ${disk} MiB of disk, the limit is ${mebibytes + overheadMiB}`);
  if (stall > stallMsMax)
    wrong.push(`no append was acknowledged for ${stall} ms, the limit is ${stallMsMax}`);
  if (returned?.snapshots === 0) wrong.push(`${returned.node} returned without a snapshot`);
  if (load.faults.size > 0) wrong.push(`appends failed: ${JSON.stringify(Object.fromEntries(load.faults))}`);
  return {
    title: `${perSecond} appends per second for ${seconds.length} s, ${mebibytes} MiB retained`,
    columns: ["part", "acknowledged/s", "longest stall, ms", "slowest append, ms", "disk MiB", "first entry"],
    rows: partsOf(seconds).map((part) => [
      `${part[0]?.at} to ${part.at(-1)?.at} s`,
      Math.round(part.reduce((sum, { acknowledged }) => sum + acknowledged, 0) / part.length),
      Math.max(...part.map(({ gapMs }) => gapMs)),
      Math.max(...part.map(({ appendMs }) => appendMs)),
      Math.max(...part.map(({ diskMiB }) => diskMiB)),
      part.at(-1)?.firstIndex ?? 0,
    ]),
    notes: [
      "Stall: time without an acknowledgement while appends were in flight.",
      ...(returned === undefined
        ? []
        : [
            `${returned.node} was away for ${returned.awaySeconds} s and back after ${returned.returnMs} ms, with ${returned.snapshots} snapshot.`,
          ]),
      `Read from the files and compared: ${kept.join(", ")}.`,
    ],
    figures: { mebibytes, perSecond, disk, stall, returned, kept, bySecond: seconds },
    failures: wrong.map((what): SoakFailure => ({ what, replay: "npm run soak -- retention" })),
  };
}

/** Ten parts, or as many as there are seconds. */
function partsOf(seconds: readonly Second[]): (readonly Second[])[] {
  const size = Math.ceil(seconds.length / 10);
  const parts: (readonly Second[])[] = [];
  for (let at = 0; at < seconds.length; at += size) parts.push(seconds.slice(at, at + size));
  return parts;
}
