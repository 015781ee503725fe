import { type BackupReport, type BackupSize, measureBackup, steps } from "./nodes/backup-run.ts";
import { withProcesses } from "./nodes/on-cluster.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const residentMiBMax = 400;
const sizesLong: readonly BackupSize[] = [
  { streams: 16, mebibytes: 1_024 },
  { streams: 16, mebibytes: 5_120 },
  { streams: 1_000, mebibytes: 1 },
  { streams: 10_000, mebibytes: 10 },
];
const sizeShort: BackupSize = { streams: 16, mebibytes: 32 };

export const soak: Soak = {
  summary: `Backs up and restores 5 GiB of streams, and 10,000 streams: every record returns, and no command exceeds ${residentMiBMax} MiB.`,
  usage: "[--streams N] [--mebibytes N] [--dir DIR]",
  optionHelp: [
    `--streams N        run one size, with this many streams (${sizeShort.streams}), at least 1`,
    `--mebibytes N      run one size, with this much data in all streams (${sizeShort.mebibytes}), at least 1`,
    "--dir DIR          parent of the data directories, with space for 5 times the data (the system's temporary directory)",
  ],
  run,
};

async function run(context: SoakContext): Promise<SoakResult> {
  const { values, short, progress } = context;
  const isDefault = values["streams"] === undefined && values["mebibytes"] === undefined && !short;
  const chosen = {
    streams: integerOption(values, "streams", sizeShort.streams, 1),
    mebibytes: integerOption(values, "mebibytes", sizeShort.mebibytes, 1),
  };
  const reports: BackupReport[] = [];
  for (const size of isDefault ? sizesLong : [chosen])
    reports.push(
      await withProcesses(context, "backup", (processes) => measureBackup(processes, progress, size)),
    );
  const failures = reports.flatMap(({ streams, mebibytes, problems, costs }) => {
    const tooLarge = steps
      .filter((step) => costs[step].peakMiB > residentMiBMax)
      .map((step) => `${step} used ${costs[step].peakMiB} MiB`);
    return [...problems, ...tooLarge].map((what) => ({
      what,
      replay: `npm run soak -- backup --streams ${streams} --mebibytes ${mebibytes}`,
    }));
  });
  return {
    title: "One metadata server, three bookies and one write proxy",
    columns: ["streams, MiB", ...reports.map(({ streams, mebibytes }) => `${streams}, ${mebibytes}`)],
    rows: steps.flatMap((step) => [
      [`${step}, s`, ...reports.map(({ costs }) => costs[step].seconds)],
      [`${step}, peak MiB`, ...reports.map(({ costs }) => costs[step].peakMiB)],
    ]),
    notes: [
      "The incremental backup follows one more record in every stream. Memory is resident memory, and is measured on Linux.",
    ],
    figures: { reports },
    failures,
  };
}
