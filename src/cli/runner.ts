#!/usr/bin/env node
import { LogError } from "../core/base/errors.ts";
import { StreamFault } from "../core/stream/fault.ts";
import { exitCodeOf, exitCodes } from "../prod/base/exit-codes.ts";
import { suggestion } from "../prod/base/suggest.ts";
import { UsageError } from "./command/usage-error.ts";

/** A program, loaded lazily. */
interface Program {
  readonly args: string;
  readonly about: string;
  readonly load: () => Promise<(args: readonly string[]) => Promise<number>>;
}

const programs: { readonly [name: string]: Program } = {
  MultiReader: {
    args: "NAMESPACE STREAM,STREAM,...",
    about: "shows the records of streams as they arrive, starting with the last one",
    load: async () => (await import("./runner/multi-reader.ts")).multiReader,
  },
  RecordGenerator: {
    args: "PROXIES STREAM RATE",
    about: "writes RATE records per second until stopped; PROXIES is zk!HOST:PORT!PATH or inet!HOST:PORT",
    load: async () => (await import("./runner/record-generator.ts")).recordGenerator,
  },
};
/** The Java package prefix that the cluster guide uses. */
const longName = /^com\.twitter\.distributedlog\.basic\./;

function help(): string {
  const lines = Object.entries(programs).map(
    ([name, { args, about }]) => `  ${name} ${args}\n      ${about}`,
  );
  return `Usage: runner run <program> [arguments]\n\nPrograms:\n${lines.join("\n")}\n`;
}

/** @returns the exit code. */
async function main([action = "", name = "", ...args]: readonly string[]): Promise<number> {
  if (["--help", "-h", "help"].includes(action)) {
    process.stdout.write(help());
    return exitCodes.ok;
  }
  const short = name.replace(longName, "");
  const program = action === "run" && Object.hasOwn(programs, short) ? programs[short] : undefined;
  if (program === undefined) {
    const unknown = `runner: there is no program ${JSON.stringify(name)}.${suggestion(short, Object.keys(programs))}\n`;
    process.stderr.write(action === "run" && name !== "" ? unknown : help());
    return exitCodes.usage;
  }
  try {
    return await (await program.load())(args);
  } catch (error) {
    if (!(error instanceof UsageError || error instanceof LogError || error instanceof StreamFault))
      throw error;
    process.stderr.write(`runner: ${short}: ${error.message}\n`);
    if (error instanceof UsageError) process.stderr.write(`Usage: runner run ${short} ${program.args}\n`);
    if (error instanceof UsageError) return exitCodes.usage;
    return error instanceof LogError ? exitCodeOf(error) : exitCodes.failed;
  }
}

process.exitCode = await main(process.argv.slice(2));
