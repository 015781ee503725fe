import { LogError } from "../../core/base/errors.ts";
import { isFault } from "../../core/io/faults.ts";
import { denialOf } from "../../core/ledger/denial.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { exitCodeOf, exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { isUnavailable } from "./fault.ts";
import { exitOnOutputError, outputErrorOf } from "./output-fault.ts";

/** Prints a message to standard error. Data goes to standard output. */
export const printError = (text: string): void => void process.stderr.write(`${text}\n`);

/**
 * Runs a command of one of Apache's tools, and reports any error.
 * @param usage is printed after a usage error.
 * @returns the exit code. @throws a bug, which the caller reports with its stack.
 */
export async function runAndReport(name: string, usage: string, run: () => Promise<number>): Promise<number> {
  try {
    return await run();
  } catch (error) {
    const unwritten = outputErrorOf(error);
    if (unwritten !== undefined) exitOnOutputError(unwritten);
    if (!isExpected(error)) throw error;
    const fault = denialOf(error) ?? error;
    printError(`${name}: ${fault.message}${fault instanceof UsageError ? `\n${usage}` : ""}`);
    return codeOf(fault);
  }
}

function codeOf(error: Error): number {
  if (error instanceof UsageError) return exitCodes.usage;
  if (error instanceof LogError) return exitCodeOf(error);
  // Like the originals, these tools do not distinguish transient failures.
  return isFault(error) && isUnavailable(error.code) ? exitCodes.unavailable : exitCodes.failed;
}

function isExpected(error: unknown): error is Error {
  if (isFault(error) || error instanceof UsageError || error instanceof CommandFault) return true;
  return error instanceof Error && "syscall" in error;
}
