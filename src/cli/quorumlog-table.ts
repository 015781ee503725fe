import { nearest } from "../prod/platform/process/suggest.ts";
import { type Command, type CommandTable, dispatch } from "./command/table.ts";

const [run, use, operate, test] = ["Run servers", "Read and write", "Operate", "Test"];

const commands: readonly Command[] = [
  {
    name: "dev",
    section: run,
    summary: "run all services on this machine, for development",
    load: async () => (await import("./dev/dev.ts")).devCommand,
    syntax: async () => (await import("./dev/dev.ts")).devProgram(),
    outlivesOutput: true,
  },
  {
    name: "serve",
    section: run,
    summary: "run all services in one process, or one server such as log, metadata, bookie or broker",
    load: async () => (await import("./start/serve.ts")).serveCommand,
    syntax: async () => (await import("./start/serve.ts")).serveProgram(),
    outlivesOutput: true,
  },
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
    name: "stream",
    section: use,
    summary: "create, list, append to, tail, truncate and delete streams",
    load: async () => (await import("./client/stream.ts")).streamCommand,
    syntax: async () => (await import("./client/stream.ts")).streamProgram(),
  },
  {
    name: "ledger",
    section: use,
    summary: "create, list, read and delete ledgers; format a bookie cluster",
    load: async () => (await import("./client/ledger.ts")).ledgerCommand,
    syntax: async () => (await import("./client/ledger.ts")).ledgerProgram(),
  },
  {
    name: "topic",
    section: use,
    summary: "create, list, describe, send to, tail and delete topics",
    load: async () => (await import("./client/topic.ts")).topicCommand,
    syntax: async () => (await import("./client/topic.ts")).topicProgram(),
  },
  {
    name: "status",
    section: operate,
    summary: "show every server and what is wrong, or whether one is safe to stop",
    load: async () => (await import("./status/status.ts")).statusCommand,
    syntax: async () => (await import("./status/status.ts")).statusProgram(),
  },
  {
    name: "console",
    section: operate,
    summary: "serve a read-only web page with the state and the data of a cluster",
    load: async () => (await import("./status/console.ts")).consoleCommand,
    syntax: async () => (await import("./status/console.ts")).consoleProgram(),
    outlivesOutput: true,
  },
  {
    name: "namespace",
    section: operate,
    summary: "create or show a namespace for streams",
    load: async () => (await import("./client/namespace.ts")).namespaceCommand,
    syntax: async () => (await import("./client/namespace.ts")).namespaceProgram(),
  },
  {
    name: "config",
    section: operate,
    summary: "check a configuration file",
    load: async () => (await import("./config/check.ts")).configCommand,
    syntax: async () => (await import("./config/check.ts")).configProgram(),
  },
  {
    name: "init",
    section: operate,
    summary: "create a directory with bin and conf, for Apache's deployment guides",
    load: async () => (await import("./config/init.ts")).initCommand,
    syntax: async () => (await import("./config/init.ts")).initProgram(),
  },
  {
    name: "certs",
    section: operate,
    summary: "create the TLS keys and certificates for a cluster and its clients",
    load: async () => (await import("./start/certs.ts")).certsCommand,
    syntax: async () => (await import("./start/certs.ts")).certsProgram(),
  },
  {
    name: "backup",
    section: operate,
    summary: "back up a running service to a directory, or verify a backup",
    load: async () => (await import("./backup/backup.ts")).backupCommand,
    syntax: async () => (await import("./backup/backup.ts")).backupProgram(),
  },
  {
    name: "restore",
    section: operate,
    summary: "restore a backup into an empty directory or cluster",
    load: async () => (await import("./backup/restore.ts")).restoreCommand,
    syntax: async () => (await import("./backup/restore.ts")).restoreProgram(),
  },
  {
    name: "dump",
    section: operate,
    summary: "read the log from a node's directory, or copy it",
    load: async () => (await import("./log/dump.ts")).dumpCommand,
    syntax: async () => (await import("./log/dump.ts")).dumpProgram(),
  },
  {
    name: "recover",
    section: operate,
    summary: "create a new group from one surviving node",
    load: async () => (await import("./recover/recover.ts")).recoverCommand,
    syntax: async () => (await import("./recover/recover.ts")).recoverProgram(),
  },
  {
    name: "import",
    section: operate,
    summary: "create metadata servers from the data of Apache ZooKeeper",
    load: async () => (await import("./import/import.ts")).importCommand,
    syntax: async () => (await import("./import/import.ts")).importProgram(),
  },
  {
    name: "completion",
    section: operate,
    summary: "print a completion script for bash, zsh or fish",
    load: async () => async (args) =>
      (await import("./command/completion.ts")).completionCommand(quorumlogTable, args),
    syntax: async () => (await import("./command/completion.ts")).completionProgram(),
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
    name: "sim-init",
    section: test,
    summary: "check whether a Node.js service can be simulated, and write a first test for it",
    load: async () => (await import("./sim/sim-init.ts")).simInitCommand,
    syntax: async () => (await import("./sim/sim-init.ts")).simInitProgram(),
  },
  {
    name: "races",
    section: test,
    summary: "find the races in a Node.js service, from a browser's recording or a script of requests",
    load: async () => (await import("./races/races.ts")).racesCommand,
    syntax: async () => (await import("./races/races-options.ts")).racesProgram(),
  },
];

/** Recognises `log` subcommands typed without the word `log`. */
async function guess(word: string): Promise<string | undefined> {
  const { logCommands } = await import("./log/log-options.ts");
  const near = nearest(word, [...logCommands, ...commands.map(({ name }) => name)]);
  return logCommands.some((name) => name === near) ? `quorumlog log ${near}` : undefined;
}

/** `quorumlog log`, which also recognises a top-level command typed after it, as in `log dump`. */
async function logCommand(args: readonly string[]): Promise<number> {
  const isTopLevel = args[0] !== "status" && commands.some(({ name }) => name === args[0]);
  if (!isTopLevel) return (await import("./log/log.ts")).logCommand(args);
  return dispatch({ name: "quorumlog log", commands: [], guess: async (word) => `quorumlog ${word}` }, args);
}

export const quorumlogTable: CommandTable = {
  name: "quorumlog",
  about: "A replicated log, streams, ledgers and message brokers, tested by deterministic simulation.",
  commands,
  closing:
    "Apache-compatible commands are installed too: dlog, dlog-daemon.sh, dlog-runner, mqadmin, mqbroker,\nmqnamesrv, mqproxy, mqshutdown and fast-try.sh.",
  guess,
};
