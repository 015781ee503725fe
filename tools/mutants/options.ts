import * as os from "node:os";
import * as path from "node:path";
import { Command } from "commander";
import { runCommander, wholeNumber } from "#cli/command/commander";
import { defaultSeeds } from "./trial.ts";

export interface MutantsOptions {
  readonly dir: string;
  /** The mutants to run. Empty means all. */
  readonly only: readonly string[];
  /** The scenarios to search instead of each mutant's own. */
  readonly scenarios: readonly string[];
  /** Searches all scenarios. */
  readonly search: boolean;
  /** Replaces the budget of every mutant. */
  readonly seeds?: number;
  readonly cpuSeconds?: number;
  readonly jobs: number;
  /** Runs each mutant in its own process. */
  readonly isolate: boolean;
  readonly keep: boolean;
  /** Shrinks each run that found a mutant, and replays the result. */
  readonly shrink: boolean;
  readonly json: boolean;
}

const description = `Injects each known bug into a scratch copy of the program and runs the scenario that its file names, from seed 1, until a checker fires. A mutant survives if its budget of seeds does not find it.`;
const catalogue = path.join("test", "mutants");
const closing = `
Exit codes: 0 all found, 1 survivors or invalid mutants, 2 usage, 130 interrupted, 143 terminated.`;

function mutantsProgram(): Command {
  const repeated = (name: string, names: readonly string[] = []): readonly string[] => [...names, name];
  return new Command("npm run mutants --")
    .description(description)
    .option("--dir <directory>", "one *.json file per mutant", catalogue)
    .option("--only <name>", "this mutant only; may be repeated", repeated)
    .option("--search", "search all scenarios, first without the nodes' own assertions and then with them")
    .option("--scenario <name>", "search this scenario; may be repeated", repeated)
    .option(
      "--seeds <n>",
      `the highest seed to try (default: ${defaultSeeds}, or "seeds" in the mutant's file)`,
      wholeNumber(1, 1_000_000),
    )
    .option(
      "--cpu-seconds <n>",
      "give each mutant this much CPU time instead of a budget of seeds",
      wholeNumber(1, 1_000_000),
    )
    .option("--jobs <n>", "parallel runs (default: one per CPU)", wholeNumber(1, 256))
    .option("--isolate", "run each mutant in its own process, which is slower")
    .option("--keep", "keep the copy of each mutant that was found, and print how to repeat the run there")
    .option("--shrink", "shrink each run that finds a mutant, and report how many faults are left")
    .option("--json", "one JSON object on one line instead of the table")
    .addHelpText("after", closing);
}

type Values = Partial<MutantsOptions> & { readonly dir: string; readonly scenario?: readonly string[] };

/** @returns the options, or why there are none. Commander has then printed the help or the error. */
export function parseMutantsArguments(args: readonly string[]): MutantsOptions | "help" | "usage-error" {
  const program = mutantsProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code === 0 ? "help" : "usage-error";
  const { scenario = [], ...values } = program.opts<Values>();
  const jobs = Math.max(1, os.availableParallelism());
  const flags = { search: false, isolate: false, keep: false, shrink: false, json: false };
  return { only: [], jobs, ...flags, ...values, scenarios: scenario };
}
