import * as fs from "node:fs";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { logGroup } from "#harness/servers/log-group";
import { startAll } from "#harness/servers/server";
import type { EventClient, LogClient } from "#prod/index";
import {
  type Build,
  type Cases,
  closing,
  each,
  type Group,
  newName,
  type Prepare,
  patientElections,
  readAll,
  repeating,
  timeoutMs,
} from "./case.ts";

/** @returns the peers of three nodes that have elected a leader. */
export async function startLogNodes({ processes }: Build, program?: string): Promise<string> {
  const config = ["--config", processes.writeConfig("log", patientElections)];
  const group = await logGroup(processes, {
    flags: program === undefined ? config : [...config, "--program", program],
  });
  await startAll(group.nodes);
  await group.leader();
  return group.peers;
}

export function logCases(client: LogClient): Cases {
  const data = new Uint8Array(1_024).fill(65);
  const append = () => client.append(data);
  const getting: Prepare = async (count) => {
    const { index } = await append();
    await each(count, 256, append);
    return () => each(count, 32, (n) => client.get(index + n));
  };
  const tailing: Prepare = async (count) => {
    const { index } = await append();
    await each(count, 256, append);
    return () => readAll(client.tail({ from: index + 1, follow: false }), count);
  };
  return {
    "append, 1 in flight": repeating(100, 1, append),
    "append, 256 in flight": repeating(5_000, 256, append),
    "get, 32 in flight": { count: 1_000, prepare: getting },
    tail: { count: 5_000, prepare: tailing },
  };
}

export const log: Group = async (build) =>
  logCases(closing(build, new build.clients.LogClient({ peers: await startLogNodes(build), timeoutMs })));

export function eventCases(client: EventClient): Cases {
  const event = { type: "deposited", amount: 1, note: "x".repeat(60) };
  const append = (stream: string) => client.append(stream, [event], { expectedVersion: "any" });
  /** @returns the prefix of the streams' names. */
  const fill = async (streams: number, count: number): Promise<string> => {
    const prefix = newName();
    await each(count, 256, (n) => append(`${prefix}-${n % streams}`));
    return prefix;
  };
  const readingShort: Prepare = async (count) => {
    const prefix = await fill(count, 10 * count);
    return () => each(count, 1, (n) => readAll(client.read(`${prefix}-${n}`), 10));
  };
  const readingLong: Prepare = async (count) => {
    const prefix = await fill(1, count);
    return () => readAll(client.read(`${prefix}-0`), count);
  };
  const tailing: Prepare = async (count) => {
    const { index } = await append(newName());
    await fill(100, count);
    return () => readAll(client.tail({ from: index + 1, follow: false }), count);
  };
  return {
    "append, 1 in flight": repeating(100, 1, () => append(newName())),
    "append, 256 in flight": repeating(2_000, 256, () => append(newName())),
    "read of ten commits": { count: 100, prepare: readingShort },
    "read of one stream, per commit": { count: 2_000, prepare: readingLong },
    "tail, per commit": { count: 3_000, prepare: tailing },
  };
}

export const events: Group = async (build) => {
  const peers = await startLogNodes(build, "events");
  return eventCases(closing(build, new build.clients.EventClient({ peers, timeoutMs })));
};

const counters = (library: string): string => `import { Program } from ${JSON.stringify(library)};
export default class Counters extends Program {
  programName = "counters";
  counts = this.map("counts");
  check(command) {
    return { add: String(command.add) };
  }
  execute({ add }) {
    const count = (this.counts.get(add) ?? 0) + 1;
    this.counts.set(add, count);
    return count;
  }
  answerQuery(name) {
    return this.counts.get(String(name)) ?? 0;
  }
}
`;

export const program: Group = async (build) => {
  const file = build.processes.path("counters.mjs");
  fs.writeFileSync(file, counters(pathToFileURL(path.join(build.root, "dist/prod/server-exports.js")).href));
  const client = closing(
    build,
    new build.clients.LogClient({ peers: await startLogNodes(build, file), timeoutMs }),
  );
  const command = (n: number) => client.append(`{"add":"c${n}"}`);
  const query = (n: number) => client.query(`c${n}`);
  return {
    "command, 1 in flight": repeating(100, 1, command),
    "command, 256 in flight": repeating(5_000, 256, command),
    "query, 1 in flight": repeating(100, 1, query),
    "query, 256 in flight": repeating(3_000, 256, query),
  };
};
