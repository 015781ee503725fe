import { randomInt } from "node:crypto";
import { compiledProgram } from "#harness/project";
import { type Cases, closing, type Group, timeoutMs } from "./case.ts";
import { lockCases } from "./locks.ts";
import { eventCases, logCases } from "./log.ts";
import { bullMqCases, queueCases } from "./queue.ts";
import { ledgerCases, streamCases } from "./streams.ts";

function picked(client: string, cases: Cases, pattern: RegExp): Cases {
  const entries = Object.entries(cases).filter(([name]) => pattern.test(name));
  return Object.fromEntries(entries.map(([name, one]) => [`${client} ${name}`, one]));
}

/** The main cases of every client, on one process. */
export const serveAll: Group = async (build) => {
  const { processes, clients, root } = build;
  // Its ports are fixed, so it gets a loopback address of its own.
  const hosts = `127.1.${randomInt(256)}.${randomInt(1, 255)}`;
  const flags = [
    "--data",
    processes.path("all"),
    "--hosts",
    hosts,
    "--http-port",
    "0",
    "--console-port",
    "0",
  ];
  const commandLine = [process.execPath, compiledProgram("quorumlog", root), "serve", "all", ...flags];
  const server = processes.spawn("all", commandLine, { channel: "ipc" });
  await new Promise((resolve, reject) => {
    server.child?.once("message", resolve).once("exit", () => reject(server.exitError()));
  });
  const options = { hosts, timeoutMs };
  const main = /in flight|concurrency (100|256)/;
  return {
    ...picked("log", logCases(closing(build, new clients.LogClient(options))), /^append/),
    ...picked("event", eventCases(closing(build, new clients.EventClient(options))), main),
    ...picked("queue", queueCases(closing(build, new clients.QueueClient(options))), main),
    ...picked("BullMQ", await bullMqCases(build, { hosts }), main),
    ...picked("lock", lockCases(closing(build, new clients.LockClient(options))), /, one name/),
    ...picked("stream", streamCases(closing(build, new clients.StreamClient(options))), main),
    ...picked("ledger", ledgerCases(closing(build, new clients.LedgerClient(options))), main),
  };
};
