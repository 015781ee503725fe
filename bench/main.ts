import * as fs from "node:fs";

/**
 * A benchmark module exports this function as `benchmark`. It runs the benchmark and returns the exit code.
 */
export type Benchmark = (args: readonly string[]) => Promise<number>;

const exitUsage = 64;

/** Names of the benchmark modules in this folder. Their helpers are in subfolders. */
function names(): string[] {
  return fs
    .readdirSync(new URL(".", import.meta.url))
    .filter((file) => /^[a-z-]+\.js$/.test(file) && file !== "main.js")
    .map((file) => file.slice(0, -".js".length))
    .sort();
}

async function main([name = "", ...args]: readonly string[]): Promise<number> {
  if (name === "--help" || name === "-h") {
    const usage =
      "Usage: npm run bench -- NAME [options]; npm run bench -- NAME --help lists a benchmark's options";
    process.stdout.write(
      `${usage}\n\n${names()
        .map((one) => `  ${one}\n`)
        .join("")}`,
    );
    return 0;
  }
  if (!names().includes(name)) {
    const what = name === "" ? "missing benchmark name." : `unknown benchmark ${JSON.stringify(name)}.`;
    process.stderr.write(
      `bench: ${what} Available: ${names().join(", ")}. Usage: npm run bench -- NAME [options]\n`,
    );
    return exitUsage;
  }
  const { benchmark } = (await import(`./${name}.js`)) as { readonly benchmark: Benchmark };
  return benchmark(args);
}

// Exit handlers kill the child processes. The default signal action would skip the handlers and leave the
// children running.
for (const [signal, code] of [
  ["SIGINT", 130],
  ["SIGTERM", 143],
  ["SIGHUP", 129],
] as const)
  process.once(signal, () => process.exit(code));
process.exitCode = await main(process.argv.slice(2));
