import { nearest } from "../prod/base/suggest.ts";
import type { Command, CommandTable } from "./command/table.ts";
import { dispatch } from "./command/table.ts";

const [run, use, operate, test] = ["Run servers", "Read and write", "Operate", "Test"];

const commands: readonly Command[] = [
  {
    name: "start",
    section: run,
    summary: "run three log nodes on this machine, or one from a configuration file",
    load: async () => (await import("./start/start.ts")).startCommand,
    syntax: async () => (await import("./start/start-options.ts")).startProgram(),
    outlivesOutput: true,
  },
  {
    name: "log",
    section: use,
    summary: "append to a log, read and follow it, show its leader, change its members",
    load: async () => logCommand,
    syntax: async () => (await import("./log/log-options.ts")).logProgram(),
  },
  {
    name: "certs",
    section: operate,
    summary: "create the TLS keys and certificates for a cluster and its clients",
    load: async () => (await import("./start/certs.ts")).certsCommand,
    syntax: async () => (await import("./start/certs.ts")).certsProgram(),
  },
  {
    name: "dump",
    section: operate,
    summary: "read the log from a node's directory, or back it up",
    load: async () => (await import("./log/dump.ts")).dumpCommand,
    syntax: async () => (await import("./log/dump.ts")).dumpProgram(),
  },
  {
    name: "recover",
    section: operate,
    summary: "create a new group from one surviving node or from a backup",
    load: async () => (await import("./recover/recover.ts")).recoverCommand,
    syntax: async () => (await import("./recover/recover.ts")).recoverProgram(),
  },
  {
    name: "sim",
    section: test,
    summary: "run a scenario in the simulator",
    load: async () => (await import("./sim/sim.ts")).simCommand,
    syntax: async () => (await import("./sim/sim.ts")).simProgram(),
    crashExitCode: 5,
  },
  {
    name: "mutants",
    section: test,
    summary: "inject known bugs and count the seeds until the simulator finds them (in a clone only)",
    load: async () => (await import("./mutants/mutants.ts")).mutantsCommand,
    syntax: async () => (await import("./mutants/options.ts")).mutantsProgram(),
  },
];

/** The names that other tools use for these commands. */
const aliases: ReadonlyMap<string, string> = new Map([
  ["backup", "quorumlog dump --out"],
  ["restore", "quorumlog recover --from"],
]);

/** Recognises aliases, and `log` subcommands typed without the word `log`. */
async function guess(word: string): Promise<string | undefined> {
  if (aliases.has(word)) return aliases.get(word);
  const { logCommands } = await import("./log/log-options.ts");
  const near = nearest(word, [...logCommands, ...commands.map(({ name }) => name)]);
  return logCommands.some((name) => name === near) ? `quorumlog log ${near}` : undefined;
}

/** `quorumlog log`, which also recognises a top-level command typed after it, as in `log dump`. */
async function logCommand(args: readonly string[]): Promise<number> {
  if (!commands.some(({ name }) => name === args[0])) return (await import("./log/log.ts")).logCommand(args);
  return dispatch({ name: "quorumlog log", commands: [], guess: async (word) => `quorumlog ${word}` }, args);
}

export const quorumlogTable: CommandTable = {
  name: "quorumlog",
  about: "A replicated log, streams, ledgers and message brokers, tested by deterministic simulation.",
  commands,
  closing:
    "The commands of Apache's guides are installed too: dlog, dlog-daemon.sh, dlog-runner, mqadmin, mqbroker,\nmqnamesrv, mqproxy, mqshutdown and fast-try.sh.",
  guess,
};
