import type { ServerMonitor } from "./server-monitor.ts";
import { totalsOf } from "./state-difference.ts";

export const statusWords: readonly string[] = ["ruok", "envi", "srvr", "stat", "cons", "mntr"];
export const serverVersion = "3.8.0-simulated";

/** Compares the output of a four-letter word with the model. @returns the first difference. */
export function statusDifference(server: ServerMonitor, word: string, output: string): string | undefined {
  const lines = output.split("\n");
  const missing = expectedLines(server, word).find((line) => !lines.includes(line));
  if (missing !== undefined) return `the line "${missing}" is missing from ${JSON.stringify(output)}`;
  if (!server.words.has(word) || !server.isServing || (word !== "cons" && word !== "stat")) return undefined;
  const listed = lines.filter((line) => line.startsWith(" /"));
  if (listed.length !== server.connections.size)
    return `it lists ${listed.length} of ${server.connections.size} connections`;
  for (const { socket, received, model } of server.connections) {
    const { host, port } = socket.remote;
    const isAttached = model.session !== 0n;
    const parts = [` /${host}:${port}[${isAttached ? 1 : 0}]`, `recved=${received},`];
    if (isAttached && word === "cons")
      parts.push(`sid=0x${BigInt.asUintN(64, model.session).toString(16)},`, `to=${model.timeoutMs},`);
    if (!listed.some((line) => parts.every((part) => line.includes(part))))
      return `no line has ${parts.join(" ")}`;
  }
  return undefined;
}

function expectedLines(server: ServerMonitor, word: string): readonly string[] {
  if (!server.words.has(word)) return [`${word} is not executed because it is not in the whitelist.`];
  if (word === "ruok") return ["imok"];
  if (word === "envi") return ["Environment:", `zookeeper.version=${serverVersion}`];
  if (!server.isServing) return ["This ZooKeeper instance is not currently serving requests"];
  if (word === "cons") return [];
  const { znodes, sessions, zxid } = server.state;
  const models = [...server.connections].map(({ model }) => model);
  const { ephemerals, bytes } = totalsOf(znodes);
  // The server counts a frame as sent once it waits for the socket, which the model cannot see.
  const outstanding = server.hasBlocked
    ? undefined
    : models.reduce((sum, { calls, unsent }) => sum + calls.length + unsent.length, 0);
  const figures: [summary: string | undefined, metric: string | undefined, value: unknown][] = [
    ["Zookeeper version", "version", serverVersion],
    ["Mode", "server_state", server.mode],
    ["Zxid", undefined, `0x${zxid.toString(16)}`],
    ["Node count", "znode_count", znodes.size],
    ["Connections", "num_alive_connections", models.length],
    ["Received", "packets_received", server.received],
    ["Sent", "packets_sent", server.hasBlocked ? undefined : server.sent],
    ["Outstanding", "outstanding_requests", outstanding],
    [undefined, "watch_count", models.reduce((sum, { watches }) => sum + watches.count, 0)],
    [undefined, "ephemerals_count", ephemerals],
    [undefined, "approximate_data_size", bytes],
    [undefined, "global_sessions", sessions.size],
  ];
  return figures.flatMap(([summary, metric, value]) => {
    const label = word === "mntr" ? metric && `zk_${metric}\t` : summary && `${summary}: `;
    return label === undefined || value === undefined ? [] : [`${label}${value}`];
  });
}
