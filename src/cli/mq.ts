#!/usr/bin/env node
import { runMain } from "./command/main.ts";
import type { Command } from "./command/table.ts";

/** The programs of RocketMQ's deployment guide. Each has a script in `bin`. */
const commands: readonly Command[] = [
  {
    name: "mqnamesrv",
    summary: "run a name server",
    load: async () => (await import("./mq/name-server.ts")).nameServerCommand,
    outlivesOutput: true,
  },
  {
    name: "mqbroker",
    summary: "run a broker",
    load: async () => (await import("./mq/broker.ts")).brokerCommand,
    outlivesOutput: true,
  },
  {
    name: "mqproxy",
    summary: "run a proxy for RocketMQ's gRPC clients",
    load: async () => (await import("./mq/proxy.ts")).proxyCommand,
    outlivesOutput: true,
  },
  {
    name: "mqadmin",
    summary: "inspect and manage brokers, topics and messages",
    load: async () => (await import("./mq/admin.ts")).mqadminCommand,
  },
  {
    name: "mqshutdown",
    summary: "stop the brokers, name servers or proxies on this machine",
    load: async () => (await import("./mq/shutdown.ts")).shutdownCommand,
  },
  {
    name: "fast-try",
    summary: "start or stop a local cluster in the background",
    load: async () => (await import("./mq/fast-try.ts")).fastTryCommand,
    outlivesOutput: true,
  },
];

await runMain({ name: "mq", commands });
