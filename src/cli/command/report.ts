import { LogError } from "../../core/base/errors.ts";
import { MetadataFault } from "../../core/io/metadata.ts";
import { denialOf } from "../../core/ledger/denial.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";
import { StreamFault } from "../../core/stream/fault.ts";
import { exitCodeOf, exitCodes } from "../../prod/base/exit-codes.ts";
import { UsageError } from "../../prod/base/usage-error.ts";
import { exitOnOutputError, outputErrorOf } from "./output-fault.ts";

/** Prints a message to standard error. Data goes to standard output. */
export const printError = (text: string): void => void process.stderr.write(`${text}\n`);

/**
 * Runs a command of one of Apache's tools, and reports any error.
 * @param usage is printed after a usage error.
 * @returns the exit code.
 */
export async function runAndReport(name: string, usage: string, run: () => Promise<number>): Promise<number> {
  try {
    return await run();
  } catch (error) {
    const unwritten = outputErrorOf(error);
    if (unwritten !== undefined) exitOnOutputError(unwritten);
    if (!(error instanceof Error)) throw error;
    const fault = denialOf(error) ?? error;
    printError(`${name}: ${fault.message}${fault instanceof UsageError ? `\n${usage}` : ""}`);
    return codeOf(fault);
  }
}

function codeOf(error: Error): number {
  if (error instanceof UsageError) return exitCodes.usage;
  if (error instanceof LogError) return exitCodeOf(error);
  const isFault = error instanceof StreamFault || error instanceof LedgerFault;
  if (!isFault && !(error instanceof MetadataFault)) return exitCodes.failed;
  return unavailable.has(error.code) ? exitCodes.unavailable : exitCodes.failed;
}

const unavailable: ReadonlySet<string> = new Set([
  "unavailable",
  "bookies-unavailable",
  "not-enough-bookies",
  "metadata-unavailable",
  "connection-lost",
]);
