#!/usr/bin/env node
import { exitCodes } from "../prod/base/exit-codes.ts";
import { nearest, suggestion } from "../prod/base/suggest.ts";
import { version } from "../prod/base/version.ts";
import { dropUnset } from "../prod/config/environment.ts";
import { onRotateSignal } from "../prod/service/rotate-signals.ts";
import { ensureFullWrites, exitOnOutputError, OutputError, outputErrorOf } from "./command/output-fault.ts";

/** A subcommand. Commands are loaded lazily, for fast startup. */
interface Subcommand {
  readonly name: string;
  readonly summary: string;
  /** Loads the function that runs the command and returns its exit code. */
  readonly load: () => Promise<(args: readonly string[]) => Promise<number>>;
  /** Whether it keeps running when its output cannot be written. */
  readonly outlivesOutput?: boolean;
  /** Its exit code for an internal error, if that is not `exitCodes.internal`. */
  readonly crashExitCode?: number;
}

const subcommands: readonly Subcommand[] = [
  {
    name: "sim",
    summary: "run a scenario in the simulator",
    load: async () => (await import("./sim/sim.ts")).simCommand,
    crashExitCode: 5,
  },
  {
    name: "mutants",
    summary: "inject known bugs and count the seeds until the simulator finds them",
    load: async () => (await import("./mutants/mutants.ts")).mutantsCommand,
  },
  {
    name: "start",
    summary: "start three nodes on this machine, or one from a configuration file",
    load: async () => (await import("./start/start.ts")).startCommand,
    outlivesOutput: true,
  },
  {
    name: "log",
    summary: "append to a log, read and follow it, show its leader, transfer leadership",
    load: async () => (await import("./log/log.ts")).logCommand,
  },
  {
    name: "dump",
    summary: "read the log from a node's directory, or back it up",
    load: async () => (await import("./log/dump.ts")).dumpCommand,
  },
  {
    name: "recover",
    summary: "create a new group from one surviving node or from a backup",
    load: async () => (await import("./recover/recover.ts")).recoverCommand,
  },
  {
    name: "certs",
    summary: "create the TLS keys and certificates for a cluster and its clients",
    load: async () => (await import("./start/certs.ts")).certsCommand,
  },
];

function help(): string {
  const lines = subcommands.map(({ name, summary }) => `  ${name.padEnd(9)} ${summary}`);
  return [
    "Usage: quorumlog <command> [options]",
    "",
    "A replicated log, tested by deterministic simulation.",
    "",
    "Commands:",
    ...lines,
    "",
    "Options:",
    "  --version  print the version (-v)",
    "  --help     print this help, or a command's options",
    "",
  ].join("\n");
}

/** @returns the exit code. */
async function main(args: readonly string[]): Promise<number> {
  const [word = "", ...rest] = args;
  if (["--version", "-V", "-v"].includes(word)) {
    process.stdout.write(`${version}\n`);
    return 0;
  }
  const wantsHelp = word === "--help" || word === "-h" || word === "help";
  const name = word === "help" ? (rest[0] ?? "") : word;
  if (wantsHelp && (word !== "help" || name === "")) {
    process.stdout.write(help());
    return 0;
  }
  const subcommand = subcommands.find((candidate) => candidate.name === name);
  const misplaced = name === "log" && subcommands.some((candidate) => candidate.name === rest[0]);
  if (misplaced) {
    process.stderr.write(
      `quorumlog log: unknown command ${JSON.stringify(rest[0])}. Did you mean \`quorumlog ${rest[0]}\`?\n`,
    );
    return exitCodes.usage;
  }
  if (subcommand !== undefined) {
    // `help log append` and `log help append` are `log append --help`.
    const asked = word === "help" || rest[0] === "help" ? [...rest.slice(1), "--help"] : rest;
    return (await subcommand.load())(asked);
  }
  if (name === "") process.stderr.write(help());
  else
    process.stderr.write(
      `quorumlog: unknown command ${JSON.stringify(name)}.${await suggestCommand(name)}\n`,
    );
  return exitCodes.usage;
}

/** The names that other tools use for these commands. */
const commandAliases: Readonly<Record<string, string>> = {
  backup: "quorumlog dump --out",
  restore: "quorumlog recover --from",
};

/** Suggests a command, including `log` subcommands typed without the word `log`. */
async function suggestCommand(word: string): Promise<string> {
  if (Object.hasOwn(commandAliases, word)) return ` Did you mean \`${commandAliases[word]}\`?`;
  const { logCommands } = await import("./log/log-options.ts");
  const names = subcommands.map(({ name }) => name);
  const near = nearest(word, [...logCommands, ...names]) ?? "";
  const isLogCommand = (logCommands as readonly string[]).includes(near);
  return isLogCommand ? ` Did you mean \`quorumlog log ${near}\`?` : suggestion(word, names);
}

const running = subcommands.find(({ name }) => name === process.argv[2]);
const outputMatters = running?.outlivesOutput !== true;
// Install the handler immediately: log rotation does not wait for a node to start.
if (running?.name === "start") onRotateSignal(() => undefined);

for (const [name, stream] of [
  ["standard output", process.stdout],
  ["standard error", process.stderr],
] as const) {
  ensureFullWrites(stream, name, outputMatters);
  stream.on("error", (error: NodeJS.ErrnoException) => {
    if (!outputMatters) return;
    // The reader has closed the pipe.
    if (error.code === "EPIPE") process.exit(process.exitCode ?? 0);
    exitOnOutputError(new OutputError(name, error));
  });
}

/** Node.js would exit with 1, which has a different meaning for each command. */
function crash(error: unknown): never {
  const fault = outputErrorOf(error);
  if (fault !== undefined) exitOnOutputError(fault);
  process.stderr.write(`quorumlog: internal error: ${error instanceof Error ? error.stack : error}\n`);
  process.exit(running?.crashExitCode ?? exitCodes.internal);
}

process.on("uncaughtException", crash);
dropUnset(process.env);
try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  crash(error);
}
