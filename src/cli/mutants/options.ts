import * as os from "node:os";
import * as path from "node:path";
import { Command } from "commander";
import { runCommander, wholeNumber } from "../command/commander.ts";

export interface MutantsOptions {
  readonly dir: string;
  /** The mutants to run. Empty means all. */
  readonly only: readonly string[];
  /** The scenarios to run. Empty means all. */
  readonly scenarios: readonly string[];
  /** The highest seed that is tried. */
  readonly seeds: number;
  readonly jobs: number;
  /** The file of the runs that found the mutants before. Undefined means none. */
  readonly record: string | undefined;
  /** Writes each detection to that file. */
  readonly update: boolean;
  /** Runs each mutant in its own process. */
  readonly isolate: boolean;
  readonly keep: boolean;
  /** Shrinks each run that found a mutant, and replays the result. */
  readonly shrink: boolean;
  readonly json: boolean;
}

const description = `Injects each known bug into a scratch copy of the program and runs seeds until a checker fires: first the recorded run and more seeds of its scenario, then seed 1 of every scenario, then seed 2, and so on. Each round starts with twelve seeds of the scenario that the mutant's file names. The nodes' own assertions are off at first; mutants that survive are run again with them on.`;
const catalogue = path.join("test", "mutants");
const catalogueRecord = path.join("test", "golden", "mutants.json");
const closing = `
Exit codes: 0 all found, 1 survivors or invalid mutants, 2 usage, 74 the output cannot be written, 130 interrupted,
143 terminated.`;

export function mutantsProgram(): Command {
  const repeated = (name: string, names: readonly string[] = []): readonly string[] => [...names, name];
  return new Command("quorumlog mutants")
    .description(description)
    .option("--dir <directory>", "one *.json file per mutant", catalogue)
    .option("--only <name>", "this mutant only; may be repeated", repeated)
    .option("--scenario <name>", "this scenario only; may be repeated", repeated)
    .option("--seeds <n>", "the highest seed to try", wholeNumber(1, 1_000_000), 500)
    .option("--jobs <n>", "parallel runs (default: one per CPU)", wholeNumber(1, 256))
    .option(
      "--record <file>",
      `the runs that found the mutants before (default without --dir: ${catalogueRecord})`,
    )
    .option("--update", "write the run that finds each mutant to the record")
    .option("--isolate", "run each mutant in its own process, which is slower")
    .option("--keep", "keep the copy of each mutant that was found, and print how to repeat the run there")
    .option("--shrink", "shrink each run that finds a mutant, and report how many faults are left")
    .option("--json", "one JSON object on one line instead of the table")
    .addHelpText("after", closing);
}

type Values = Pick<MutantsOptions, "dir" | "seeds"> &
  Partial<
    Pick<MutantsOptions, "only" | "jobs" | "record" | "update" | "isolate" | "keep" | "shrink" | "json">
  > & {
    readonly scenario?: readonly string[];
  };

/** @returns the options, or why there are none. Commander has then printed the help or the error. */
export function parseMutantsArguments(args: readonly string[]): MutantsOptions | "help" | "usage-error" {
  const program = mutantsProgram();
  const code = runCommander(program, args);
  if (code !== undefined) return code === 0 ? "help" : "usage-error";
  const { scenario = [], ...values } = program.opts<Values>();
  const jobs = Math.max(1, os.availableParallelism());
  const record = path.resolve(values.dir) === path.resolve(catalogue) ? catalogueRecord : undefined;
  const flags = { update: false, isolate: false, keep: false, shrink: false, json: false };
  return { only: [], jobs, record, ...flags, ...values, scenarios: scenario };
}
