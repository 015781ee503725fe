#!/usr/bin/env node
import { runMain } from "./command/main.ts";
import type { Command } from "./command/table.ts";

/** The services and tools of DistributedLog's cluster guide. */
const commands: readonly Command[] = [
  {
    name: "local",
    summary: "run a local cluster: a metadata server, three bookies and three write proxies",
    load: async () => (await import("./dlog/local.ts")).localCommand,
    outlivesOutput: true,
  },
  {
    name: "zookeeper",
    summary: "run a metadata server for ZooKeeper clients",
    load: async () => (await import("./dlog/zookeeper.ts")).zookeeperCommand,
    outlivesOutput: true,
  },
  {
    name: "bookie",
    summary: "run a bookie, which stores ledger entries",
    load: async () => (await import("./dlog/bookie.ts")).bookieCommand,
    outlivesOutput: true,
  },
  {
    name: "writeproxy",
    summary: "run a write proxy, through which clients write streams",
    load: async () => (await import("./dlog/writeproxy.ts")).writeproxyCommand,
    outlivesOutput: true,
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

await runMain({ name: "dlog", commands });
