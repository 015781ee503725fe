import * as fs from "node:fs";
import { Interrupt } from "#cli/command/interrupt";
import { exitOk, exitUsage, runSoak } from "./support/runner.ts";
import type { Soak } from "./support/soak.ts";

const isName = (name: string): boolean => /^[a-z-]+$/.test(name) && name !== "main";

/** Names of the soak test modules in this folder. Their helpers are in subfolders. */
function names(): string[] {
  return fs
    .readdirSync(new URL(".", import.meta.url))
    .flatMap((file) => /^(.*)\.js$/.exec(file)?.[1] ?? [])
    .filter(isName)
    .sort();
}

async function load(name: string): Promise<Soak> {
  const { soak } = (await import(`./${name}.js`)) as { readonly soak: Soak };
  return soak;
}

const usage =
  "Usage: npm run soak -- NAME [options]; npm run soak -- NAME --help lists a soak test's options";

async function help(): Promise<number> {
  const lines = [usage, ""];
  for (const name of names()) lines.push(`  ${name.padEnd(14)} ${(await load(name)).summary}`);
  process.stdout.write(`${lines.join("\n")}\n`);
  return exitOk;
}

async function main([name = "", ...args]: readonly string[]): Promise<number> {
  if (name === "--help" || name === "-h") return help();
  // Listing the folder would make every soak test depend on the names of the others in `npm run check`.
  if (!isName(name) || !fs.existsSync(new URL(`./${name}.js`, import.meta.url))) {
    const what = name === "" ? "missing soak test name." : `unknown soak test ${JSON.stringify(name)}.`;
    process.stderr.write(`soak: ${what} Available: ${names().join(", ")}. ${usage}\n`);
    return exitUsage;
  }
  const stop = new Interrupt();
  try {
    return await runSoak(name, await load(name), args, { output: process, stop });
  } finally {
    stop.release();
  }
}

process.exitCode = await main(process.argv.slice(2));
