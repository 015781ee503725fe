import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { type DashArguments, type DashOption, describeDashOptions, readDashOptions } from "./options.ts";
import { runAndReport } from "./report.ts";
import type { Command } from "./table.ts";

/** A command with options in the style of Apache's tools. */
export interface DashCommand {
  readonly about: string;
  /** The positional arguments, if any. */
  readonly rest?: string;
  readonly options: readonly DashOption[];
}

const helpOption: DashOption = { short: "h", long: "help", about: "print this help" };

/**
 * Turns commands into rows of a command table, with help and error reports.
 * @param parent the words that precede a command.
 * @param run returns whether the command succeeded.
 */
export function dashCommands<One extends DashCommand>(
  parent: string,
  commands: { readonly [name: string]: One },
  run: (command: One, args: DashArguments) => Promise<boolean>,
): readonly Command[] {
  return Object.entries(commands).map(([name, command]) => ({
    name,
    summary: command.about,
    load: async () => async (args) => {
      const words = `${parent} ${name}`;
      const read = parseDash(words, command, args, (parsed) => parsed);
      if (typeof read === "number") return read;
      return await runAndReport(words, usageOf(words, command), async () =>
        (await run(command, read)) ? exitCodes.ok : exitCodes.failed,
      );
    },
  }));
}

function usageOf(name: string, { about, rest = "", options }: DashCommand): string {
  const sentence = `${about.charAt(0).toUpperCase()}${about.slice(1)}.`;
  const synopsis = `${name} [options] ${rest}`.trimEnd();
  return `Usage: ${synopsis}\n\n${sentence}\n\n${describeDashOptions([...options, helpOption])}\n`;
}

/**
 * Parses a command line.
 * @param convert checks the values. It may throw UsageError.
 * @returns its result, or an exit code after help or a usage error.
 */
export function parseDash<Parsed extends object>(
  name: string,
  command: DashCommand,
  args: readonly string[],
  convert: (args: DashArguments) => Parsed,
): Parsed | number {
  try {
    const read = readDashOptions([...command.options, helpOption], args);
    if (read.options.has(helpOption.short)) {
      process.stdout.write(usageOf(name, command));
      return exitCodes.ok;
    }
    if (command.rest === undefined && read.rest.length > 0)
      throw new UsageError(`unexpected argument: ${read.rest[0]}`);
    return convert(read);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`${name}: ${error.message}\n${usageOf(name, command)}`);
    return exitCodes.usage;
  }
}

/** The value of a required option, by its short name. @throws UsageError */
export function required(options: DashArguments["options"], name: string): string {
  const value = options.get(name);
  if (value === undefined) throw new UsageError(`-${name} is required`);
  return value;
}

/** The value of an option that takes a port. @throws UsageError */
export function portOption(options: DashArguments["options"], name: string): number | undefined {
  const text = options.get(name);
  if (text === undefined) return undefined;
  if (/^\d{1,5}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new UsageError(`-${name} is ${JSON.stringify(text)}; allowed: a port`);
}
