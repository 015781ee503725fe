import * as os from "node:os";
import * as path from "node:path";
import { parseArgs } from "node:util";
import { suggestion } from "../../prod/base/suggest.ts";
import { UsageError } from "../command/usage-error.ts";

export interface MutantsOptions {
  readonly dir: string;
  readonly only: string | undefined;
  /** The scenarios to run. Empty means all. */
  readonly scenarios: readonly string[];
  /** The highest seed that is tried. */
  readonly seeds: number;
  readonly jobs: number;
  readonly keep: boolean;
  /** Shrinks each run that found a mutant, and replays the result. */
  readonly shrink: boolean;
  readonly json: boolean;
  readonly help: boolean;
}

export const mutantsUsage: string = `Usage: npm run mutants -- [options]

Injects each known bug into a scratch copy of the sources and runs seed 1 of every scenario, then seed 2, and so on
until a checker fires. Each round starts with twelve seeds of the mutant's own scenario. Core's assertions
are off at first; survivors are run again with them on.

  --dir DIR        directory with one *.json file per mutant (default: test/mutants)
  --only NAME      this mutant only
  --scenario NAME  this scenario only; may be repeated
  --seeds N        the highest seed to try (default: 500)
  --jobs N         parallel runs (default: one per CPU)
  --keep           keep the copy of each mutant that was found, and print how to repeat the run there
  --shrink         shrink each run that finds a mutant, and report how many faults are left
  --json           one JSON object on one line instead of the table
  --help

Exit: 0 all found, 1 survivors or invalid mutants, 2 usage, 74 the output cannot be written, 130 interrupted, 143 terminated.`;

const optionTypes = {
  dir: { type: "string" },
  only: { type: "string" },
  scenario: { type: "string", multiple: true },
  seeds: { type: "string" },
  jobs: { type: "string" },
  keep: { type: "boolean" },
  shrink: { type: "boolean" },
  json: { type: "boolean" },
  help: { type: "boolean", short: "h" },
} as const;

/** @throws UsageError that names the option and its valid values. */
export function parseMutantsArguments(args: readonly string[]): MutantsOptions {
  checkNames(args);
  let values: ReturnType<typeof parseArgs<{ options: typeof optionTypes }>>["values"];
  try {
    values = parseArgs({
      args: [...args],
      options: optionTypes,
      strict: true,
      allowPositionals: false,
    }).values;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
  return {
    dir: values.dir ?? path.join("test", "mutants"),
    only: values.only,
    scenarios: values.scenario ?? [],
    seeds: wholeNumber("--seeds", values.seeds, 500, 1_000_000),
    jobs: wholeNumber("--jobs", values.jobs, Math.max(1, os.availableParallelism()), 256),
    keep: values.keep ?? false,
    shrink: values.shrink ?? false,
    json: values.json ?? false,
    help: values.help ?? false,
  };
}

function checkNames(args: readonly string[]): void {
  const known = Object.keys(optionTypes).map((name) => `--${name}`);
  for (const arg of args) {
    const name = arg.split("=")[0] as string;
    if (!name.startsWith("--") || name === "--" || known.includes(name)) continue;
    throw new UsageError(`unknown option ${name}.${suggestion(name, known)}`);
  }
}

function wholeNumber(option: string, text: string | undefined, defaultValue: number, max: number): number {
  if (text === undefined) return defaultValue;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= 1 && value <= max) return value;
  throw new UsageError(`${option} ${text}: expected a whole number from 1 to ${max}`);
}
