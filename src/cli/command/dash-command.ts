import { exitCodes } from "../../prod/base/exit-codes.ts";
import type { DashArguments, DashOption } from "./options.ts";
import { describeDashOptions, readDashOptions } from "./options.ts";
import { runAndReport } from "./report.ts";
import type { Command } from "./table.ts";
import { UsageError } from "./usage-error.ts";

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
    load: async () => (args) => runDash(`${parent} ${name}`, command, args, (read) => run(command, read)),
  }));
}

async function runDash(
  name: string,
  { about, rest, options }: DashCommand,
  args: readonly string[],
  run: (args: DashArguments) => Promise<boolean>,
): Promise<number> {
  const known = [...options, helpOption];
  const sentence = `${about.charAt(0).toUpperCase()}${about.slice(1)}.`;
  const synopsis = `${name} [options] ${rest ?? ""}`.trimEnd();
  const usage = `Usage: ${synopsis}\n\n${sentence}\n\n${describeDashOptions(known)}\n`;
  return await runAndReport(name, usage, async () => {
    const read = readDashOptions(known, args);
    if (read.options.has(helpOption.short)) {
      process.stdout.write(usage);
      return exitCodes.ok;
    }
    if (rest === undefined && read.rest.length > 0)
      throw new UsageError(`unexpected argument: ${read.rest[0]}`);
    return (await run(read)) ? exitCodes.ok : exitCodes.failed;
  });
}
