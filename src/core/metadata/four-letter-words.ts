import { type Micros, mebibyte, millisecond } from "../base/units.ts";
import { type OperationName, operations, reportWord } from "./codes.ts";
import type { ZooKeeperConnection } from "./connection.ts";
import { sessionText } from "./events.ts";
import type { MetadataServer } from "./server.ts";
import type { Watcher } from "./watches.ts";

type Pairs = readonly (readonly [string, string | number])[];

/** What the words report about the process and its configuration. */
export interface HostFacts {
  /** For `conf`. */
  settings(): Pairs;
  /** For `mntr`. */
  metrics(): Pairs;
  /** For `dirs`. */
  directorySizes(): Pairs;
  /** For `quorumlog status`. */
  report?(): string;
}

/** A listing of watches or sessions is truncated at about this many characters. */
const listingCharsMax = 4 * mebibyte;

/** The four-letter commands for operators and monitoring tools, in the formats of ZooKeeper 3.9. */
const words: { readonly [word: string]: (server: MetadataServer) => string } = {
  ruok: () => "imok",
  isro: ({ isServing }) => (isServing ? "rw" : "null"),
  envi: ({ about }) => lines(["Environment:", ...pairs(about, "=")]),
  srvr: (server) => lines(summary(server)),
  stat: (server) => {
    const [version = "", ...rest] = summary(server);
    return lines([version, "Clients:", ...connectionLines(server, false), "", ...rest]);
  },
  cons: (server) => lines([...connectionLines(server, true), ""]),
  mntr: (server) => lines(pairs([...monitored(server), ...ensembleMetrics(server)], "\t")),
  conf: ({ host, ensemble }) => {
    const membership = ensemble.isStandalone ? [] : ["membership: ", ensemble.text];
    return lines([...pairs(host?.settings() ?? [], "="), ...membership]);
  },
  dirs: ({ host }) => lines(pairs(host?.directorySizes() ?? [], ": ")),
  dump: (server) => listing(sessionLines(server)),
  wchs: ({ watches: { ofData } }) =>
    lines([
      `${ofData.watcherCount} connections watching ${ofData.pathCount} paths`,
      `Total watches:${ofData.count}`,
    ]),
  wchc: ({ watches }) =>
    listing(grouped(watches.ofData.entries(), (watcher, path) => [sessionOf(watcher), path])),
  wchp: ({ watches }) =>
    listing(grouped(watches.ofData.entriesByPath(), (watcher, path) => [path, sessionOf(watcher)])),
  srst: (server) => {
    server.resetStatistics();
    return "Server stats reset.\n";
  },
  crst: (server) => {
    server.resetConnectionStatistics();
    return "Connection stats reset.\n";
  },
};

/** These describe the process, so they work even when it is not serving clients. */
const always: ReadonlySet<string> = new Set(["ruok", "isro", "envi"]);
const notServing = "This ZooKeeper instance is not currently serving requests\n";

/** @param host the client's address. */
export function runFourLetterWord(server: MetadataServer, word: string, host: string): string {
  if (word === reportWord && server.host?.report !== undefined) return server.host.report();
  const command = words[word];
  if (command === undefined || !server.words.has(word)) {
    server.refused({ kind: "word", host, message: `refused ${word}: it is not in 4lw.commands.whitelist` });
    return `${word} is not executed because it is not in the whitelist.\n`;
  }
  server.refreshEnsemble();
  return server.isServing || always.has(word) ? command(server) : notServing;
}

function listing(all: Iterable<string>): string {
  let text = "";
  for (const line of all) {
    if (text.length >= listingCharsMax) return `${text}(truncated)\n`;
    text += `${line}\n`;
  }
  return text;
}

/** Each heading once, with its items indented below it, and then an empty line. */
function* grouped(
  watches: Iterable<readonly [Watcher, string]>,
  show: (watcher: Watcher, path: string) => readonly [heading: string, item: string],
): Iterable<string> {
  let last: string | undefined;
  for (const [watcher, path] of watches) {
    const [heading, item] = show(watcher, path);
    if (heading !== last) yield heading;
    last = heading;
    yield `\t${item}`;
  }
  yield "";
}

function sessionOf({ attachment }: Watcher): string {
  return sessionText(attachment?.session ?? 0n);
}

/** Only the leader knows when a session expires, so each is listed with its timeout. */
function* sessionLines({ state: { sessions, tree }, connections }: MetadataServer): Iterable<string> {
  yield "SessionTracker dump:";
  yield `Global Sessions(${sessions.size}):`;
  for (const { id, timeoutMs } of sessions.values()) yield `${sessionText(id)}\t${timeoutMs}ms`;
  const owners = [...tree.owners()];
  yield "ephemeral nodes dump:";
  yield `Sessions with Ephemerals (${owners.length}):`;
  for (const owner of owners) {
    yield `${sessionText(owner)}:`;
    for (const path of tree.ephemeralsOf(owner)) yield `\t${path}`;
  }
  yield "Connections dump:";
  yield `Connections Sets (1)/(${connections.size}):`;
  for (const connection of connections) {
    const { host, port } = connection.socket.remote;
    yield `\tip: /${host}:${port} sessionId: ${sessionOf(connection)}`;
  }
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

const wholeMs = (time: Micros): number => Math.round(time / millisecond);

function latencies({ latencies: { min, mean, max } }: MetadataServer): Record<"min" | "avg" | "max", number> {
  return { min: wholeMs(min), avg: Math.round((mean / millisecond) * 10_000) / 10_000, max: wholeMs(max) };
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

/** ZooKeeper abbreviates every other operation to its first four letters. */
const irregularLabels: { readonly [name in OperationName]?: string } = {
  checkWatches: "CHKW",
  removeWatches: "REMW",
  multiRead: "MLTR",
  getAllChildrenNumber: "GETACN",
  setWatches2: "STW2",
  whoAmI: "HOMI",
};
const operationLabels: ReadonlyMap<number, string> = new Map(
  (Object.keys(operations) as OperationName[]).map((name) => [
    operations[name],
    irregularLabels[name] ?? name.slice(0, 4).toUpperCase(),
  ]),
);

/** Tools skip a line unless it has all of these, in this order, with whole numbers. */
function details({ attachment, last, latencies, openedAt, openedAtMs }: ZooKeeperConnection): string {
  const fields = {
    sid: `0x${BigInt.asUintN(64, attachment?.session ?? 0n).toString(16)}`,
    lop: operationLabels.get(last.type) ?? "SESS",
    est: openedAtMs,
    to: attachment?.timeoutMs ?? 0,
    lcxid: `0x${last.xid.toString(16)}`,
    lzxid: `0x${last.zxid.toString(16)}`,
    lresp: openedAtMs + wholeMs(Math.max(0, last.respondedAt - openedAt)),
    llat: wholeMs(latencies.last),
    minlat: wholeMs(latencies.min),
    avglat: wholeMs(latencies.mean),
    maxlat: wholeMs(latencies.max),
  };
  return pairs(Object.entries(fields), "=").join(",");
}

function monitored(server: MetadataServer): Pairs {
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
    ["zk_local_sessions", 0],
    ["zk_uptime", Math.floor((server.now - server.startedAt) / millisecond)],
    ...(server.host?.metrics() ?? []),
  ];
}

const peerStates = { leader: "leading", follower: "following", observer: "observing" } as const;

function ensembleMetrics({ mode, ensemble, connections, now, leadingSince }: MetadataServer): Pairs {
  if (mode === "standalone") return [];
  const { members } = ensemble;
  const common: Pairs = [
    ["zk_peer_state", `${peerStates[mode]} - broadcast`],
    ["zk_quorum_size", members.filter(({ isVoter }) => isVoter).length],
  ];
  if (mode !== "leader") return common;
  const connected = members.filter(({ isConnected }) => isConnected).length;
  const synced = members.filter(({ isSynced }) => isSynced);
  return [
    ...common,
    ["zk_leader_uptime", Math.floor((now - (leadingSince ?? now)) / millisecond)],
    ["zk_learners", connected],
    // Its name before ZooKeeper 3.6, which many dashboards still use.
    ["zk_followers", connected],
    ["zk_synced_followers", synced.filter(({ isVoter }) => isVoter).length],
    ["zk_synced_observers", synced.filter(({ isVoter }) => !isVoter).length],
    ["zk_synced_non_voting_followers", 0],
    ["zk_pending_syncs", [...connections].reduce((sum, { pendingSyncs }) => sum + pendingSyncs, 0)],
  ];
}
