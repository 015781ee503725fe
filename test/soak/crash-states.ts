import { type CrashSettings, CrashTally, crashScript } from "./crash/enumerate.ts";
import { type CrashScript, crashScripts } from "./crash/scripts.ts";
import { count } from "./support/progress.ts";
import {
  integerOption,
  type Soak,
  type SoakContext,
  type SoakFailure,
  type SoakResult,
  selectByName,
} from "./support/soak.ts";

/** The minimum number of distinct states that a full run must cover. */
const statesWanted = 10_000;

const longSettings: Omit<CrashSettings, "seed"> = {
  orders: 8,
  subsetsMax: 2_048,
  recoverySubsetsMax: 16,
  recoveryEvery: 24,
};

/** What `--short` and `npm test` do. */
export const shortSettings: CrashSettings = {
  seed: 1,
  orders: 0,
  subsetsMax: 24,
  recoverySubsetsMax: 1,
  recoveryEvery: 0,
};

/** Scripts for `--short`: those with small segments, which open quickly. */
export const shortScripts: readonly CrashScript[] = crashScripts.filter(
  ({ options }) => options.segmentBytes === 8_192,
);

export const soak: Soak = {
  summary:
    "Crashes appends, rolls, truncations and term changes at every disk call, with every legal subset of unsynced writes, and recovers each state.",
  usage: "[--script NAME] [--seed N] [--subsets N]",
  optionHelp: [
    `--script NAME      run only this script (all; --short: some): ${crashScripts.map(({ name }) => name).join(", ")}`,
    "--seed N           seed for sampling (1), at least 0",
    `--subsets N        test a crash exhaustively up to this many states (${longSettings.subsetsMax}; --short ${shortSettings.subsetsMax}), at least 2`,
  ],
  run,
};

async function run({ values, short, progress }: SoakContext): Promise<SoakResult> {
  const named = values["script"] !== undefined;
  const scripts = selectByName(values, "script", short && !named ? shortScripts : crashScripts);
  const base = short ? shortSettings : { ...longSettings, seed: 1 };
  const settings: CrashSettings = {
    ...base,
    seed: integerOption(values, "seed", base.seed),
    subsetsMax: integerOption(values, "subsets", base.subsetsMax, 2),
  };
  const tallies = new Map<CrashScript, CrashTally>();
  progress.begin("scripts", scripts.length);
  for (const [at, script] of scripts.entries()) {
    const tally = new CrashTally();
    tallies.set(script, tally);
    for (const _ of crashScript(script, settings, tally))
      if (progress.step(at)) await progress.yieldToEventLoop();
  }
  return resultOf(tallies, settings, { all: !short && scripts.length === crashScripts.length });
}

function resultOf(
  tallies: ReadonlyMap<CrashScript, CrashTally>,
  settings: CrashSettings,
  { all }: { readonly all: boolean },
): SoakResult {
  const whole = merged([...tallies.values()]);
  const kinds = [...new Set([...tallies.keys()].map(({ kind }) => kind))];
  const rows = kinds.map((kind) => {
    const of = [...tallies].filter(([script]) => script.kind === kind).map(([, tally]) => tally);
    const { disks, met, opened, whole, sampled, failures } = merged(of);
    return [kind, of.length, met, disks.size, opened, whole, sampled, failures.length];
  });
  const failures = whole.failures.map((failure) => toSoakFailure(failure, settings));
  const few = all && whole.disks.size < statesWanted;
  if (few) {
    failures.push({
      what: `only ${whole.disks.size} distinct states, expected at least ${statesWanted}`,
      replay: "npm run soak -- crash-states",
    });
  }
  return {
    title: "Crash states: each recovers all acknowledged entries without corruption, and accepts new writes",
    columns: ["what", "scripts", "met", "distinct", "opened", "whole", "sampled", "failed"],
    rows,
    notes: [
      `${count(whole.disks.size)} distinct disks; ${count(whole.opened)} combinations of a disk and its expected contents were opened.`,
      `whole: crashes tested exhaustively; sampled: crashes with more than ${settings.subsetsMax} states (${settings.recoverySubsetsMax} during recovery).`,
    ],
    figures: {
      seed: settings.seed,
      states: whole.disks.size,
      met: whole.met,
      opened: whole.opened,
      whole: whole.whole,
      sampled: whole.sampled,
    },
    failures,
  };
}

function merged(tallies: readonly CrashTally[]): CrashTally {
  const sum = new CrashTally();
  for (const tally of tallies) {
    for (const disk of tally.disks) sum.disks.add(disk);
    sum.met += tally.met;
    sum.opened += tally.opened;
    sum.whole += tally.whole;
    sum.sampled += tally.sampled;
    sum.failures.push(...tally.failures);
  }
  return sum;
}

function toSoakFailure(
  { script, what, ...where }: CrashTally["failures"][number],
  settings: CrashSettings,
): SoakFailure {
  const { seed, subsetsMax } = settings;
  return {
    what: `${script}: ${what}`,
    replay: `npm run soak -- crash-states --script ${JSON.stringify(script)} --seed ${seed} --subsets ${subsetsMax}`,
    details: where,
  };
}
