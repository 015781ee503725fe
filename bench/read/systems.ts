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

/** A consumer that catches up with a log, a stream or a topic. */
export interface Reader {
  readonly kind: "log" | "stream" | "topic";
  /** The option `copy` of a tail. By default it is not set. */
  readonly copy?: false;
}

export const readers: readonly Reader[] = [
  { kind: "log" },
  { kind: "log", copy: false },
  { kind: "stream" },
  { kind: "stream", copy: false },
  { kind: "topic" },
];

const stores = { log: openLog, stream: openStream, topic: openTopic };

function recordsOf(options: Options): number {
  return (options.integer("backlog", backlogMiB, 2 ** 20) * 2 ** 20) / recordBytes;
}

export const readerName = ({ kind, copy }: Reader): string =>
  `quorumlog ${kind}${copy === false ? ", no copy" : ""}`;

export function quorumlogReader(reader: Reader, options: Options): System {
  const start = backlogOf(recordsOf(options), (processes) =>
    stores[reader.kind](processes, reader.copy ?? true),
  );
  return { ...quorumlog, name: readerName(reader), start };
}

export function jetStreamReader(options: Options): System {
  const program = options.text("nats-server");
  const start = backlogOf(recordsOf(options), (processes) => openJetStream(processes, program));
  return { ...nats({ program, always: false }), start };
}
