import * as fs from "node:fs/promises";
import * as path from "node:path";
import { Interrupt } from "#cli/command/interrupt";
import { suggestion } from "#prod/platform/process/suggest";
import { UsageError } from "#prod/platform/process/usage-error";
import { scenarios } from "#scenarios/index";
import { type Mutant, parseMutant } from "./mutant.ts";
import { type MutantsOptions, parseMutantsArguments } from "./options.ts";
import { MutantPool } from "./pool.ts";
import { type MutantResult, reportOf } from "./result.ts";
import { tableOf } from "./table.ts";

const exitSurvivors = 1;
const exitUsage = 2;

/** This module runs as `dist/tools/mutants/main.js`. */
const repository = path.resolve(import.meta.dirname, "../../..");

/** A mutant file as it was read. `flaw` explains why it is invalid. */
interface ReadMutant {
  readonly name: string;
  readonly mutant: Mutant | undefined;
  readonly flaw: string;
}

/** Injects each bug into a scratch copy and runs seeds until a checker fires. @returns the exit code. */
async function mutantsCommand(args: readonly string[]): Promise<number> {
  try {
    const options = parseMutantsArguments(args);
    if (typeof options === "string") return options === "help" ? 0 : exitUsage;
    const names = scenariosOf(options.scenarios);
    const read = selected(await readMutants(path.resolve(options.dir)), options.only);
    const { results, interrupted } = await runAll(read, names, options);
    const report = reportOf(results);
    process.stdout.write(options.json ? `${JSON.stringify(report)}\n` : `${tableOf(report)}\n`);
    return interrupted ?? (report.survived === 0 ? 0 : exitSurvivors);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`mutants: ${error.message}\n`);
    return exitUsage;
  }
}

async function readMutants(dir: string): Promise<readonly ReadMutant[]> {
  const names = await fs.readdir(dir).catch(() => undefined);
  if (names === undefined) throw new UsageError(`--dir ${dir}: no such directory`);
  const files = names.filter((name) => name.endsWith(".json")).sort();
  if (files.length === 0) throw new UsageError(`--dir ${dir}: it contains no mutants (*.json)`);
  const read: ReadMutant[] = [];
  for (const file of files) {
    const mutant = parseMutant(await fs.readFile(path.join(dir, file), "utf8"));
    const name = typeof mutant === "string" ? path.basename(file, ".json") : mutant.name;
    const twice = read.some((other) => other.name === name) ? "another mutant has this name" : "";
    const flaw = typeof mutant === "string" ? mutant : scenarioFlaw(mutant) || twice;
    read.push({ name, mutant: typeof mutant === "string" ? undefined : mutant, flaw });
  }
  return read;
}

function scenarioFlaw(mutant: Mutant): string {
  const names = scenarios.map((scenario) => scenario.name);
  if (mutant.scenario === undefined || names.includes(mutant.scenario)) return "";
  return `unknown scenario "${mutant.scenario}"; available: ${names.join(", ")}`;
}

function selected(read: readonly ReadMutant[], only: readonly string[]): readonly ReadMutant[] {
  const names = read.map((mutant) => mutant.name);
  for (const name of only)
    if (!names.includes(name))
      throw new UsageError(`--only ${name}: no mutant has this name.${suggestion(name, names)}`);
  return only.length === 0 ? read : read.filter((mutant) => only.includes(mutant.name));
}

/** The scenarios to run, in catalogue order. */
function scenariosOf(wanted: readonly string[]): readonly string[] {
  const all = scenarios.map((scenario) => scenario.name);
  for (const name of wanted) {
    if (!all.includes(name))
      throw new UsageError(`--scenario ${name}: no scenario has this name.${suggestion(name, all)}`);
  }
  return wanted.length === 0 ? all : all.filter((name) => wanted.includes(name));
}

/**
 * @returns one result per mutant, in order. After an interrupt, returns the results so far and the exit code.
 */
async function runAll(
  read: readonly ReadMutant[],
  names: readonly string[],
  options: MutantsOptions,
): Promise<{ readonly results: readonly MutantResult[]; readonly interrupted: number | undefined }> {
  const log = (line: string): void => void process.stderr.write(`${line}\n`);
  const pool = new MutantPool({
    repository,
    search: {
      scenarios: names,
      seeds: options.seeds,
      cpuSeconds: options.cpuSeconds,
      isWide: options.search || options.scenarios.length > 0,
    },
    jobs: options.jobs,
    isolate: options.isolate,
    keep: options.keep,
    shrink: options.shrink,
    log,
  });
  const interrupt = new Interrupt();
  interrupt.onRequest(() => pool.stop());
  try {
    for (const { name, flaw } of read) if (flaw !== "") log(`${name}: invalid: ${flaw}`);
    const valid = read.flatMap(({ mutant, flaw }) => (mutant !== undefined && flaw === "" ? [mutant] : []));
    const results = await pool.run(valid);
    const judged = read.flatMap(({ name, flaw }) => {
      const result = flaw === "" ? results.get(name) : invalid(name);
      return result ?? (interrupt.requested ? [] : invalid(name));
    });
    return { results: judged, interrupted: interrupt.requested ? interrupt.exitCode : undefined };
  } finally {
    interrupt.release();
  }
}

function invalid(name: string): MutantResult {
  return {
    name,
    found: false,
    scenario: null,
    seeds: 0,
    checker: null,
    verdict: "invalid",
    seconds: 0,
    cpuSeconds: 0,
  };
}

process.exitCode = await mutantsCommand(process.argv.slice(2));
