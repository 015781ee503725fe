#!/usr/bin/env node
import { exitCodes } from "../prod/base/exit-codes.ts";
import { suggestion } from "../prod/base/suggest.ts";

/** A service or tool of the cluster guide. Commands are loaded lazily, for fast startup. */
interface Subcommand {
  readonly name: string;
  readonly summary: string;
  /** Loads the function that runs the command and returns its exit code. */
  readonly load: () => Promise<(args: readonly string[]) => Promise<number>>;
}

const subcommands: readonly Subcommand[] = [
  {
    name: "local",
    summary: "run a local cluster: a metadata server, three bookies and three write proxies",
    load: async () => (await import("./dlog/local.ts")).localCommand,
  },
  {
    name: "zookeeper",
    summary: "run a metadata server for ZooKeeper clients",
    load: async () => (await import("./dlog/zookeeper.ts")).zookeeperCommand,
  },
  {
    name: "bookie",
    summary: "run a bookie, which stores ledger entries",
    load: async () => (await import("./dlog/bookie.ts")).bookieCommand,
  },
  {
    name: "writeproxy",
    summary: "run a write proxy, through which clients write streams",
    load: async () => (await import("./dlog/writeproxy.ts")).writeproxyCommand,
  },
  {
    name: "admin",
    summary: "bind stream namespaces to bookie clusters",
    load: async () => (await import("./dlog/admin.ts")).adminCommand,
  },
  {
    name: "tool",
    summary: "create, read, truncate and delete streams",
    load: async () => (await import("./dlog/tool.ts")).toolCommand,
  },
  {
    name: "bkshell",
    summary: "format a bookie cluster, and inspect or change its ledgers, with BookKeeper's commands",
    load: async () => (await import("./dlog/bkshell.ts")).bkshellCommand,
  },
  {
    name: "zkshell",
    summary: "inspect or change the metadata, with ZooKeeper's commands",
    load: async () => (await import("./dlog/zkshell.ts")).zkshellCommand,
  },
];

function help(): string {
  const lines = subcommands.map(({ name, summary }) => `  ${name.padEnd(10)} ${summary}`);
  return ["Usage: dlog <command> [options]", "", "Commands:", ...lines, ""].join("\n");
}

/** @returns the exit code. */
async function main([name = "", ...rest]: readonly string[]): Promise<number> {
  if (["--help", "-h", "help"].includes(name)) {
    process.stdout.write(help());
    return exitCodes.ok;
  }
  const subcommand = subcommands.find((candidate) => candidate.name === name);
  if (subcommand !== undefined) return (await subcommand.load())(rest);
  const names = subcommands.map((candidate) => candidate.name);
  if (name === "") process.stderr.write(help());
  else process.stderr.write(`dlog: unknown command ${JSON.stringify(name)}.${suggestion(name, names)}\n`);
  return exitCodes.usage;
}

process.exitCode = await main(process.argv.slice(2));
