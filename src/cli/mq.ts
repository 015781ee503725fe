#!/usr/bin/env node
import { exitCodes } from "../prod/base/exit-codes.ts";

type Command = (args: readonly string[]) => Promise<number>;

/** The programs of RocketMQ's deployment guide, loaded lazily. */
const programs: { readonly [name: string]: () => Promise<Command> } = {
  mqnamesrv: async () => (await import("./mq/name-server.ts")).nameServerCommand,
  mqbroker: async () => (await import("./mq/broker.ts")).brokerCommand,
  mqproxy: async () => (await import("./mq/proxy.ts")).proxyCommand,
  mqadmin: async () => (await import("./mq/admin.ts")).mqadminCommand,
  mqshutdown: async () => (await import("./mq/shutdown.ts")).shutdownCommand,
  "fast-try": async () => (await import("./mq/fast-try.ts")).fastTryCommand,
};

const [name = "", ...args] = process.argv.slice(2);
const load = Object.hasOwn(programs, name) ? programs[name] : undefined;
if (load === undefined) {
  process.stderr.write(`Usage: mq <${Object.keys(programs).join(" | ")}> [options]\n`);
  process.exitCode = exitCodes.usage;
} else process.exitCode = await (await load())(args);
