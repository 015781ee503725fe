import type { Command as Syntax } from "commander";
import { fullVersion } from "../../prod/platform/process/commit.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { suggestion } from "../../prod/platform/process/suggest.ts";

/** Runs a command. It must print its usage for `--help`. @returns the exit code. */
export type Run = (args: readonly string[]) => Promise<number>;

/** A row of a command table. Commands are loaded lazily, for fast startup. */
export interface Command {
  readonly name: string;
  readonly summary: string;
  readonly load: () => Promise<Run>;
  /** Loads its subcommands and options, for shell completion. */
  readonly syntax?: () => Promise<Syntax>;
  /** The heading under which the help lists it; "Commands" by default. */
  readonly section?: string;
  /** Whether it keeps running when its output cannot be written, as a server must. */
  readonly outlivesOutput?: boolean;
  /** Its exit code for an internal error, if that is not `exitCodes.internal`. */
  readonly crashExitCode?: number;
}

export interface CommandTable {
  /** The words that precede a command, such as `dlog tool`. */
  readonly name: string;
  /** By default `<name> <command> [options]`. */
  readonly usage?: string;
  readonly about?: string;
  readonly commands: readonly Command[];
  /** Printed after the list of commands. */
  readonly closing?: string;
  /** A better guess than the nearest name for an unknown command: a complete command line. */
  readonly guess?: (word: string) => Promise<string | undefined>;
}

const helpFlags: readonly string[] = ["--help", "-h"];
const versionFlags: readonly string[] = ["--version", "-V", "-v"];

export function helpOf({ name, usage, about, commands, closing }: CommandTable): string {
  const width = Math.max(...commands.map((command) => command.name.length));
  const sections = new Map<string, string>();
  for (const { name: word, summary, section = "Commands" } of commands)
    sections.set(section, `${sections.get(section) ?? `${section}:`}\n  ${word.padEnd(width)}  ${summary}`);
  const parts = [
    `Usage: ${usage ?? `${name} <command> [options]`}`,
    about,
    ...sections.values(),
    closing,
    `"${name} help <command>" describes a command. --version prints the version.`,
  ];
  return `${parts.filter((part) => part !== undefined).join("\n\n")}\n`;
}

/** Runs the command that the first argument names, or prints help or the version. @returns the exit code. */
export async function dispatch(table: CommandTable, args: readonly string[]): Promise<number> {
  const [word, ...rest] = args;
  if (word === undefined) {
    process.stderr.write(helpOf(table));
    return exitCodes.usage;
  }
  if (word === "help" && rest.length > 0) return await dispatch(table, [...rest, "--help"]);
  if (word === "help" || helpFlags.includes(word)) return print(helpOf(table));
  if (versionFlags.includes(word)) return print(`${fullVersion}\n`);
  const command = table.commands.find(({ name }) => name === word);
  if (command === undefined) {
    const guess = await table.guess?.(word);
    const names = table.commands.map(({ name }) => name);
    const hint = guess === undefined ? suggestion(word, names) : ` Did you mean \`${guess}\`?`;
    process.stderr.write(
      `${table.name}: unknown command ${JSON.stringify(word)}.${hint}\n(add --help for usage)\n`,
    );
    return exitCodes.usage;
  }
  if (rest[0] === "--version") return print(`${fullVersion}\n`);
  // `log help append` is `log append --help`.
  return await (await command.load())(rest[0] === "help" ? [...rest.slice(1), "--help"] : rest);
}

function print(text: string): number {
  process.stdout.write(text);
  return exitCodes.ok;
}
