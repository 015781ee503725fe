import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { parseArgs } from "node:util";
import { ProgressLine } from "#prod/platform/process/progress-line";
import { UsageError } from "#prod/platform/process/usage-error";
import { formatReport } from "./report.ts";
import { type Method, type Report, Session } from "./session.ts";

const exitFailed = 1;
const exitUsage = 64;

const commonUsage = `  --seconds N        duration of one turn (2)
  --rounds N         turns per system and load (4)
  --warm-up N        longest warm-up per system and load, in seconds (12, or 30 for a JVM)
  --alone            measure only quorumlog
  --dir DIR          data directory (the system's temporary directory)
  --json             one JSON object instead of the table`;

/** The command line of a benchmark. Its methods throw UsageError if a value is invalid. */
export class Options {
  private readonly values: { readonly [name: string]: unknown };

  /** @param usage defines the options: a line that starts with `--name VALUE` or `--name`. */
  constructor(usage: string, args: readonly string[]) {
    // `--apache DIR` named the scripts that started Apache's servers. It is still accepted, and has no effect.
    const lines = [...`${usage}\n  --apache DIR`.matchAll(/^ {2}--([a-z-]+)( [A-Z])?/gm)];
    const options = Object.fromEntries(
      lines.map(([, name, value]) => [name, { type: value === undefined ? "boolean" : "string" }]),
    );
    try {
      this.values = parseArgs({ args: [...args], options }).values;
    } catch (error) {
      throw new UsageError((error as Error).message);
    }
  }

  flag(name: string): boolean {
    return this.values[name] === true;
  }

  text(name: string): string | undefined {
    return this.values[name] as string | undefined;
  }

  integers(name: string, fallback: readonly number[], max: number = 2 ** 24, min = 1): readonly number[] {
    const text = this.text(name);
    const all = text?.split(",").map((word) => (/^\d+$/.test(word.trim()) ? Number(word) : -1)) ?? fallback;
    if (all.some((value) => value < min || value > max))
      throw new UsageError(`--${name} is ${text}; expected integers from ${min} to ${max}`);
    return [...new Set(all)];
  }

  integer(name: string, fallback: number, max?: number, min?: number): number {
    const [value = fallback, ...more] = this.integers(name, [fallback], max, min);
    if (more.length > 0) throw new UsageError(`--${name} is ${this.text(name)}; expected one number`);
    return value;
  }

  /** @returns the selected names in the order of `known`; by default, all. */
  names<Name extends string>(name: string, known: readonly Name[]): readonly Name[] {
    const wanted = this.text(name)?.split(",") ?? known;
    const unknown = wanted.find((one) => !known.includes(one as Name));
    if (unknown !== undefined)
      throw new UsageError(`--${name} has ${JSON.stringify(unknown)}; expected any of ${known.join(", ")}`);
    return known.filter((one) => wanted.includes(one));
  }

  get method(): Method {
    const seconds = Number(this.text("seconds") ?? 2);
    if (!(seconds >= 0.1 && seconds <= 600))
      throw new UsageError(`--seconds is ${this.text("seconds")}; expected 0.1 to 600`);
    const method = { seconds, rounds: this.integer("rounds", 4, 1_000) };
    if (this.text("warm-up") === undefined) return method;
    return { ...method, warmUpSecondsMax: this.integer("warm-up", 0, 3_600, 0) };
  }
}

interface Command {
  readonly name: string;
  /** It ends with the benchmark's own options. */
  readonly usage: string;
  readonly args: readonly string[];
}

/** As `commandWith`, for a comparison of systems, which has further options. */
export function command(own: Command, run: (options: Options) => Promise<number>): Promise<number> {
  return commandWith({ ...own, usage: `${own.usage}\n${commonUsage}` }, run);
}

/** Handles `--help` and invalid options. @returns the exit code. */
export async function commandWith(
  { name, usage: own, args }: Command,
  run: (options: Options) => Promise<number>,
): Promise<number> {
  const usage = `Usage: npm run bench -- ${name} [options]\n\n${own}\n`;
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(usage);
    return 0;
  }
  try {
    return await run(new Options(usage, args));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`bench ${name}: ${error.message}\nRun it with --help to list the options.\n`);
    return exitUsage;
  }
}

/** Runs measurements in a temporary directory, and shows their progress. */
export async function inSession(
  options: Options,
  run: (session: Session) => Promise<unknown>,
): Promise<Report> {
  const { method } = options;
  const parent = options.text("dir") ?? os.tmpdir();
  if (!fs.statSync(parent, { throwIfNoEntry: false })?.isDirectory())
    throw new UsageError(`--dir is ${parent}, which is not a directory`);
  const session = new Session(fs.mkdtempSync(path.join(parent, "quorumlog-bench-")), method);
  // Ctrl-C exits the process without running finally blocks.
  process.once("exit", () => fs.rmSync(session.directory, { recursive: true, force: true, maxRetries: 5 }));
  const progress = new ProgressLine(() => session.status);
  try {
    await run(session);
    return session.report;
  } finally {
    progress.stop();
  }
}

/** @returns the exit code. */
export function printReport(options: Options, report: Report, text: string = formatReport(report)): number {
  process.stdout.write(options.flag("json") ? `${JSON.stringify(report)}\n` : text);
  return report.failed.length > 0 ? exitFailed : 0;
}
