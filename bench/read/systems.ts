import type { Options } from "../compare/command.ts";
import type { System } from "../compare/system.ts";
import { nats } from "../peers/nats.ts";
import { quorumlog } from "../peers/quorumlog.ts";
import { backlogOf } from "./backlog.ts";
import { openJetStream } from "./jetstream.ts";
import { openLog, openStream, openTopic } from "./quorumlog.ts";
import { recordBytes } from "./records.ts";

const backlogMiB = 256;
export const backlogUsage: string = `  --backlog MIB      size of the backlog that consumers read (${backlogMiB})`;

const stores = { log: openLog, stream: openStream, topic: openTopic };
export type StoreKind = "log" | "stream" | "topic";

function recordsOf(options: Options): number {
  return (options.integer("backlog", backlogMiB, 2 ** 20) * 2 ** 20) / recordBytes;
}

export const readerName = (kind: StoreKind): string => `quorumlog ${kind}`;

/** A consumer that catches up with a log, a stream or a topic. */
export function quorumlogReader(kind: StoreKind, options: Options): System {
  return { ...quorumlog, name: readerName(kind), start: backlogOf(recordsOf(options), stores[kind]) };
}

export function jetStreamReader(options: Options): System {
  const program = options.text("nats-server");
  const start = backlogOf(recordsOf(options), (processes) => openJetStream(processes, program));
  return { ...nats({ program, always: false }), start };
}
