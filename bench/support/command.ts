import * as path from "node:path";
import { fileURLToPath } from "node:url";

const exitUsage = 64;
const root = fileURLToPath(new URL("../../../", import.meta.url));

/**
 * The option `--apache`: the folder of the scripts that run Apache's servers, relative to the project root.
 */
export const apacheOption: { readonly type: "string"; readonly default: string } = {
  type: "string",
  default: "../shared/peers/apache",
};
export const apacheFolder = (option: string): string => path.resolve(root, option);

/** Runs a benchmark, handling `--help` and reporting errors. @returns the exit code. */
export async function command(
  { name, usage, args }: { readonly name: string; readonly usage: string; readonly args: readonly string[] },
  run: () => Promise<number>,
): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  try {
    return await run();
  } catch (error) {
    process.stderr.write(`bench ${name}: ${(error as Error).message}\n`);
    return exitUsage;
  }
}
