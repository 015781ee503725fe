import { exitCodes } from "../../prod/platform/process/exit-codes.ts";

/** Prints a command's usage, on request or after a usage error. @returns the exit code. */
export function showUsage(usage: string, args: readonly (string | undefined)[]): number {
  const helpRequested = args.includes("--help") || args.includes("-h");
  (helpRequested ? process.stdout : process.stderr).write(usage);
  return helpRequested ? exitCodes.ok : exitCodes.usage;
}
