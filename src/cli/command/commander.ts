import { type Command, CommanderError, InvalidArgumentError } from "commander";
import { millisecond, parseMicros } from "../../core/base/units.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";

const timeoutMsMax = 24 * 3_600_000;

/** Makes commander throw instead of exiting, in a command and all its subcommands. */
function configure(command: Command): Command {
  command.exitOverride().showHelpAfterError("(add --help for usage)").helpCommand(false);
  for (const child of command.commands) configure(child);
  return command;
}

function exitCodeFor(error: unknown): number {
  if (!(error instanceof CommanderError)) throw error;
  return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
}

/** Parses a command line. @returns an exit code after help or a usage error; undefined otherwise. */
export function runCommander(program: Command, args: readonly string[]): number | undefined {
  try {
    configure(program).parse([...args], { from: "user" });
    return undefined;
  } catch (error) {
    return exitCodeFor(error);
  }
}

/** Receives the exit code of a subcommand's action. */
export type Finish = (exitCode: number) => void;

/** Parses a command line and runs its asynchronous action. @returns the exit code. */
export async function runActions(
  define: (finish: Finish) => Command,
  args: readonly string[],
): Promise<number> {
  let exitCode: number = exitCodes.usage;
  const program = define((code) => {
    exitCode = code;
  });
  try {
    await configure(program).parseAsync([...args], { from: "user" });
    return exitCode;
  } catch (error) {
    return exitCodeFor(error);
  }
}

/** A parser for an option that takes a whole number within limits. */
export function wholeNumber(min: number, max: number = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    const limit = max === Number.MAX_SAFE_INTEGER ? "" : ` to ${max}`;
    throw new InvalidArgumentError(`Allowed: a whole number from ${min}${limit}.`);
  };
}

/** A parser for an option whose value must match a pattern. */
export function matching(pattern: RegExp, allowed: string): (text: string) => string {
  return (text) => {
    if (pattern.test(text)) return text;
    throw new InvalidArgumentError(`Allowed: ${allowed}.`);
  };
}

/** `500ms`, `10s`, `2m`; a bare number is in milliseconds. */
export function durationMs(text: string): number {
  const value = Math.round((parseMicros(/^\d+$/.test(text) ? `${text}ms` : text) ?? 0) / millisecond);
  if (value >= 1 && value <= timeoutMsMax) return value;
  throw new InvalidArgumentError(
    "Allowed: a time from 1ms to 24h, such as 500ms, 10s or 2m; a bare number is in milliseconds.",
  );
}
