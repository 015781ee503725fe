const exitUsage = 64;

/** `--apache DIR` named the scripts that started Apache's servers. It is still accepted, and has no effect. */
export const apacheOption: { readonly type: "string" } = { type: "string" };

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
