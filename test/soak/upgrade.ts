import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { otherBuild } from "#harness/other-build";
import { type LogGroup, startLogGroup } from "#harness/servers/log-group";
import { Processes } from "#harness/servers/processes";
import type { Server } from "#harness/servers/server";
import { UsageError } from "#prod/platform/process/usage-error";
import { waitForConvergence } from "./nodes/convergence.ts";
import { UpgradeRun } from "./nodes/upgrade-run.ts";
import type { Progress } from "./support/progress.ts";
import {
  integerOption,
  type Soak,
  type SoakContext,
  type SoakFailure,
  type SoakResult,
} from "./support/soak.ts";

const mebibyte = 1_024 * 1_024;
const entryBytes = 1_024;
const perSecondLong = 3_000;
const perSecondShort = 500;
/** The exit code of `start` when this build cannot use the configuration or the directory. */
const exitRefused = 78;

export const soak: Soak = {
  summary:
    "Upgrades three nodes of an older build one by one under load: old clients keep working, every entry is stored once, and formats change last.",
  usage: "--from COMMIT|DIR [--rate N]",
  optionHelp: [
    "--from COMMIT|DIR  the older build: a commit of this repository, which is built first, or a folder with a build",
    `--rate N           appends per second (${perSecondLong}; --short ${perSecondShort}), at least 2`,
  ],
  run,
};

async function run({ values, short: brief, progress, onStop }: SoakContext): Promise<SoakResult> {
  const from = values["from"];
  if (typeof from !== "string") throw new UsageError("--from is missing: the build to upgrade from");
  const perSecond = integerOption(values, "rate", brief ? perSecondShort : perSecondLong, 2);
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-upgrade-"));
  let cluster: LogGroup | undefined;
  let test: UpgradeRun | undefined;
  try {
    const old = await otherBuild(from, directory);
    cluster = await startLogGroup(new Processes(directory, old.root));
    onStop(() => void cluster?.stop());
    const flags = ["--retention-bytes", String(64 * mebibyte)];
    await waitForConvergence(cluster);
    test = new UpgradeRun(cluster, old, { perSecond, entryBytes, flags });
    const steps = await upgrade(test, progress);
    const lost = await test.compare();
    return resultOf(steps, lost, test, from);
  } finally {
    await test?.end();
    await cluster?.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

interface Step {
  readonly what: string;
  readonly took: string;
  /** A description of the failure, or undefined if the step succeeded. */
  readonly wrong?: string | undefined;
}

async function upgrade(test: UpgradeRun, progress: Progress): Promise<Step[]> {
  const steps: Step[] = [];
  const add = async (step: Step): Promise<void> => {
    steps.push(step);
    progress.step(steps.length);
    await progress.yieldToEventLoop();
  };
  const restart = async (node: Server, build: "old" | "new", why: string): Promise<void> =>
    add({ what: `${node.id} runs the ${build} build${why}`, took: `${await test.restart(node, build)} ms` });
  progress.begin("steps of the upgrade", 12);
  const first = await test.next();
  await restart(first, "new", "");
  await restart(first, "old", " again: nothing was written that it cannot read");
  await restart(first, "new", "");
  await restart(await test.next(), "new", "");
  const mixed = await test.formatsUnderNewLeader();
  await add({
    what: "a new leader with retentionBytes, one node still old",
    took: `formats ${mixed.join(", ")}`,
    wrong: mixed.some((format) => format !== "1") ? "formats changed before all members were new" : undefined,
  });
  const refusal = await test.changeTooEarly();
  await add({
    what: "a member is added, one node still old",
    took: refusal,
    wrong: refusal === "wrong-version" ? undefined : `expected wrong-version, got: ${refusal}`,
  });
  const { id } = await test.loseDisk();
  await add({ what: `${id} loses its disk, one node still old`, took: "it replicates entries" });
  const last = await test.next();
  await restart(last, "new", "");
  await add({
    what: `all nodes are new: ${id} becomes a voter again`,
    took: `${await test.waitForAllVoters()} ms`,
  });
  await add({ what: "formats change", took: `${await test.switched()} ms` });
  const { code, said } = await test.startOldOn(last);
  const refused = code === exitRefused && /format version 2/.test(said);
  await add({
    what: `${last.id} is started with the old build`,
    took: `exit code ${code}`,
    wrong: refused
      ? undefined
      : `the old build did not reject the directory's format version: ${said.slice(-500)}`,
  });
  const { first: kept, fault } = await test.trim();
  await add({
    what: "the log is trimmed",
    took: `the log begins at ${kept}`,
    wrong: fault === "index-out-of-range" ? undefined : `the old client reads below the start: ${fault}`,
  });
  return steps;
}

function resultOf(
  steps: readonly Step[],
  lost: readonly string[],
  { loads, reading }: UpgradeRun,
  from: string,
): SoakResult {
  const wrong = [...steps.flatMap((step) => step.wrong ?? []), ...lost];
  const replay = `npm run soak -- upgrade --from ${from}`;
  const acknowledged = loads.map((load) => load.acknowledged);
  const faults = loads.map((load) => Object.fromEntries(load.faults));
  if (loads.some((load) => load.faults.size > 0)) wrong.push(`appends failed: ${JSON.stringify(faults)}`);
  const stalls = loads.map((load) => load.stalls());
  return {
    title: `From ${from} to this build, node by node under load`,
    columns: ["step", "result"],
    rows: steps.map(({ what, took }) => [what, took]),
    notes: [
      `Acknowledged: ${acknowledged[0]} appends from the old client, ${acknowledged[1]} from the current one; the old client's tail read ${reading.count}.`,
      `Failed appends: ${JSON.stringify(faults)}. Longest time without an acknowledgement: ${stalls.map(({ gapMs }) => gapMs).join(" and ")} ms.`,
    ],
    figures: { from, steps, acknowledged, faults, stalls },
    failures: wrong.map((what): SoakFailure => ({ what, replay })),
  };
}
