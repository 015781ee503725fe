import * as fs from "node:fs";
import { allDecoders, scratchFolder } from "./fuzz/decoders.ts";
import type { FuzzFailure, FuzzTally } from "./fuzz/feed.ts";
import { feedWatched } from "./fuzz/watched.ts";
import { count } from "./support/progress.ts";
import {
  integerOption,
  type Soak,
  type SoakContext,
  type SoakFailure,
  type SoakResult,
  selectByName,
} from "./support/soak.ts";

const inputsLong = 1_000_000;
/** What `--short` and `npm test` do. */
export const inputsShort = 10_000;

export const soak: Soak = {
  summary:
    "Feeds every decoder random, mutated and spliced inputs: each returns a value or throws a typed error, in bounded time and memory.",
  usage: "[--decoder NAME] [--inputs N] [--seed N] [--from N]",
  optionHelp: [
    `--decoder NAME     this one only (all): ${allDecoders("")
      .map(({ name }) => name)
      .join(", ")}`,
    `--inputs N         inputs per decoder (${inputsLong}; --short ${inputsShort}), at least 1`,
    "--seed N           seed for the inputs (1), at least 0",
    "--from N           number of the first input (0), at least 0",
  ],
  run,
};

async function run({ values, short, progress }: SoakContext): Promise<SoakResult> {
  const folder = scratchFolder();
  try {
    const decoders = selectByName(values, "decoder", allDecoders(folder));
    const inputs = integerOption(values, "inputs", short ? inputsShort : inputsLong, 1);
    const from = integerOption(values, "from", 0);
    const seed = integerOption(values, "seed", 1);
    const tallies: FuzzTally[] = [];
    for (const decoder of decoders) {
      progress.begin(decoder.name, inputs);
      tallies.push(await feedWatched(decoder, { seed, from, to: from + inputs, folder }, progress));
    }
    return resultOf(tallies, seed);
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
}

function resultOf(tallies: readonly FuzzTally[], seed: number): SoakResult {
  const inputs = tallies.reduce((sum, tally) => sum + tally.inputs, 0);
  return {
    title: `Inputs made from seed ${seed}: a value or a typed error, nothing else`,
    columns: [
      "decoder",
      "inputs",
      "values",
      "refused",
      "slowest ms",
      "measured",
      "allocated max KiB",
      "failed",
    ],
    rows: tallies.map((tally) => [
      tally.decoder,
      tally.inputs,
      tally.values,
      tally.refused,
      Math.ceil(tally.slowestMs),
      tally.measured,
      Math.ceil(tally.allocatedMax / 1_024),
      tally.failures.length,
    ]),
    notes: [
      `${count(inputs)} inputs. refused: with a typed error, or as not a valid record at this position.`,
      "slowest: wall time, which includes other activity on this machine.",
    ],
    figures: {
      seed,
      inputs,
      decoders: tallies.map(({ failures, ...figures }) => ({ ...figures, failed: failures.length })),
    },
    failures: tallies.flatMap((tally) => tally.failures.map(toSoakFailure)),
  };
}

/** Converts a failure, adding the command that replays its input. */
export function toSoakFailure({ what, decoder, seed, input, ...details }: FuzzFailure): SoakFailure {
  return {
    what: `${decoder}: ${what}`,
    replay: `npm run soak -- fuzz --decoder ${decoder} --seed ${seed} --from ${input} --inputs 1`,
    details: { seed, input, ...details },
  };
}
