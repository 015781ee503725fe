import { waitForConvergence } from "./nodes/convergence.ts";
import { MembersRun } from "./nodes/members-run.ts";
import { onCluster } from "./nodes/on-cluster.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const stallMsMax = { planned: 300, killed: 1_500 };
/** For 256 MiB of log, and in proportion for a longer one. */
const voteMsMax = 10_000;
const usual = { mebibytes: 256, perSecond: 5_000 };
const short = { mebibytes: 16, perSecond: 2_000 };

export const soak: Soak = {
  summary:
    "Wipes one node's disk, kills other nodes, and resizes the group from three nodes to five and back, under load: nodes become voters and appends continue.",
  usage: "[--rate N] [--mebibytes N] [--entry-bytes N] [--dir DIR]",
  optionHelp: [
    `--rate N           appends per second (${usual.perSecond}; --short ${short.perSecond}), at least 1`,
    `--mebibytes N      log size before the first step (${usual.mebibytes}; --short ${short.mebibytes}), at least 1`,
    "--entry-bytes N    entry size (1024), at least 8",
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  run,
};

async function run(context: SoakContext): Promise<SoakResult> {
  const { values, short: brief, progress } = context;
  const defaults = brief ? short : usual;
  const mebibytes = integerOption(values, "mebibytes", defaults.mebibytes, 1);
  const perSecond = integerOption(values, "rate", defaults.perSecond, 1);
  const entryBytes = integerOption(values, "entry-bytes", 1_024, 8);
  return onCluster(context, { name: "members" }, async (cluster) => {
    await waitForConvergence(cluster);
    const test = new MembersRun(cluster, { perSecond, entryBytes, mebibytes, progress });
    try {
      await test.run();
      return resultOf(test, await test.compare(), `${perSecond} appends per second, ${mebibytes} MiB of log`);
    } finally {
      await test.end();
    }
  });
}

function resultOf({ steps, load }: MembersRun, lost: readonly string[], title: string): SoakResult {
  const wrong = [...lost];
  for (const { what, planned, gapMs, voteMs = 0, mebibytes } of steps) {
    const most = planned ? stallMsMax.planned : stallMsMax.killed;
    if (gapMs > most) wrong.push(`${what}: no append was acknowledged for ${gapMs} ms, the limit is ${most}`);
    const voteMost = Math.round(voteMsMax * Math.max(1, mebibytes / 256));
    if (voteMs > voteMost)
      wrong.push(`${what}: promotion to voter took ${voteMs} ms, the limit is ${voteMost}`);
  }
  if (load.faults.size > 0) wrong.push(`appends failed: ${JSON.stringify(Object.fromEntries(load.faults))}`);
  return {
    title,
    columns: ["what happens", "MiB of log", "longest stall, ms", "slowest append, ms", "vote after, ms"],
    rows: steps.map(({ what, mebibytes, gapMs, appendMs, voteMs }) => [
      what,
      Math.round(mebibytes),
      gapMs,
      appendMs,
      voteMs ?? "",
    ]),
    notes: [
      "Stall: time without an acknowledgement while appends were in flight.",
      `${load.acknowledged} entries were acknowledged, and checked against the files of every node.`,
    ],
    figures: { steps, acknowledged: load.acknowledged },
    failures: wrong.map((what) => ({ what, replay: "npm run soak -- members" })),
  };
}
