import { millisecond } from "../base/units.ts";
import type { ClientConnection } from "./connection.ts";
import type { MetadataServer } from "./server.ts";

/** The four-letter commands for operators and monitoring tools, with the same output as ZooKeeper 3.8.0. */
const words: { readonly [word: string]: (server: MetadataServer) => string } = {
  ruok: () => "imok",
  envi: ({ about }) => lines(["Environment:", ...pairs(about, "=")]),
  srvr: (server) => lines(summary(server)),
  stat: (server) => {
    const [version = "", ...rest] = summary(server);
    return lines([version, "Clients:", ...connectionLines(server, false), "", ...rest]);
  },
  cons: (server) => lines([...connectionLines(server, true), ""]),
  mntr: (server) => lines(pairs(monitored(server), "\t")),
};

/** These describe the process, so they work even when it is not serving clients. */
const always: ReadonlySet<string> = new Set(["ruok", "envi"]);
const notServing = "This ZooKeeper instance is not currently serving requests\n";

export function runFourLetterWord(server: MetadataServer, word: string): string {
  const command = words[word];
  if (command !== undefined && server.words.has(word))
    return server.isServing || always.has(word) ? command(server) : notServing;
  return `${word} is not executed because it is not in the whitelist.\n`;
}

function lines(all: readonly string[]): string {
  return `${all.join("\n")}\n`;
}

function pairs(values: Iterable<readonly [string, string | number]>, between: string): string[] {
  return [...values].map(([key, value]) => `${key}${between}${value}`);
}

function version({ about }: MetadataServer): string {
  return about.get("zookeeper.version") ?? "";
}

function latencies({ counts }: MetadataServer): {
  readonly min: number;
  readonly avg: string;
  readonly max: number;
} {
  const ms = (micros: number): number => Math.round(micros / millisecond);
  const average = counts.answered === 0 ? 0 : counts.latencySum / counts.answered / millisecond;
  return {
    min: ms(counts.latencyMin),
    avg: String(Math.round(average * 10_000) / 10_000),
    max: ms(counts.latencyMax),
  };
}

function outstanding({ connections }: MetadataServer): number {
  let count = 0;
  for (const { inFlight } of connections) count += inFlight;
  return count;
}

function summary(server: MetadataServer): string[] {
  const { min, avg, max } = latencies(server);
  const { received, sent } = server.packets;
  return [
    `Zookeeper version: ${version(server)}`,
    `Latency min/avg/max: ${min}/${avg}/${max}`,
    `Received: ${received}`,
    `Sent: ${sent}`,
    `Connections: ${server.connections.size}`,
    `Outstanding: ${outstanding(server)}`,
    `Zxid: 0x${server.state.zxid.toString(16)}`,
    `Mode: ${server.mode}`,
    `Node count: ${server.state.tree.size}`,
  ];
}

function connectionLines(server: MetadataServer, full: boolean): string[] {
  return [...server.connections].map((connection) => {
    const { remote } = connection.socket;
    const { received, inFlight, responses, attachment } = connection;
    const counts = `queued=${inFlight},recved=${received},sent=${responses.sent}`;
    const more = full && attachment !== undefined ? `,${details(connection)}` : "";
    return ` /${remote.host}:${remote.port}[${attachment === undefined ? 0 : 1}](${counts}${more})`;
  });
}

function details({ attachment, lastXid, openedAtMs }: ClientConnection): string {
  const session = BigInt.asUintN(64, attachment?.session ?? 0n).toString(16);
  return `sid=0x${session},est=${openedAtMs},to=${attachment?.timeoutMs},lcxid=0x${(lastXid >>> 0).toString(16)}`;
}

function monitored(server: MetadataServer): [string, string | number][] {
  const { min, avg, max } = latencies(server);
  const { received, sent } = server.packets;
  const { tree, sessions } = server.state;
  return [
    ["zk_version", version(server)],
    ["zk_server_state", server.mode],
    ["zk_avg_latency", avg],
    ["zk_max_latency", max],
    ["zk_min_latency", min],
    ["zk_packets_received", received],
    ["zk_packets_sent", sent],
    ["zk_num_alive_connections", server.connections.size],
    ["zk_outstanding_requests", outstanding(server)],
    ["zk_znode_count", tree.size],
    ["zk_watch_count", server.watches.count],
    ["zk_ephemerals_count", tree.ephemeralCount],
    ["zk_approximate_data_size", tree.bytes],
    ["zk_global_sessions", sessions.size],
  ];
}
