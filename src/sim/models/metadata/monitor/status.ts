import { sessionName } from "../model/requests.ts";
import type { ServerMonitor } from "./server-monitor.ts";
import { totalsOf } from "./state-difference.ts";

export const statusWords: readonly string[] = [
  "ruok",
  "envi",
  "srvr",
  "stat",
  "cons",
  "mntr",
  "isro",
  "conf",
  "dump",
  "wchs",
  "wchc",
  "wchp",
  "srst",
  "crst",
];
export const serverVersion = "3.9.3-simulated";
const sessionDetails =
  /,lop=\w+,est=\d+,to=\d+,lcxid=0x\w+,lzxid=0x\w+,lresp=\d+,llat=\d+,minlat=\d+,avglat=\d+,maxlat=\d+\)$/;

/** Compares the output of a four-letter word with the model. @returns the first difference. */
export function statusDifference(server: ServerMonitor, word: string, output: string): string | undefined {
  const lines = output.split("\n");
  const missing = expectedLines(server, word).find((line) => !lines.includes(line));
  if (missing !== undefined) return `the line "${missing}" is missing from ${JSON.stringify(output)}`;
  if (!server.words.has(word) || !server.isServing || (word !== "cons" && word !== "stat")) return undefined;
  const listed = lines.filter((line) => line.startsWith(" /"));
  if (listed.length !== server.connections.size)
    return `it lists ${listed.length} of ${server.connections.size} connections`;
  const malformed = listed.find((line) => line.includes("sid=") && !sessionDetails.test(line));
  if (malformed !== undefined) return `tools cannot parse the line "${malformed}"`;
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

/** Applies the effect of `srst` or `crst` to the model. */
export function resetStatistics(server: ServerMonitor, word: string): void {
  if (!server.words.has(word) || !server.isServing) return;
  if (word === "srst") [server.received, server.sent] = [0, 0];
  if (word === "crst") for (const connection of server.connections) connection.received = 0;
}

function ensembleFigures({ mode, config: { members } }: ServerMonitor): readonly [string, number][] {
  const voters = members.filter(({ isVoter }) => isVoter);
  const synced = (some: typeof members): number => some.filter(({ isSynced }) => isSynced).length;
  if (mode !== "leader") return mode === "standalone" ? [] : [["quorum_size", voters.length]];
  return [
    ["synced_followers", synced(voters)],
    ["synced_observers", synced(members) - synced(voters)],
  ];
}

function listedLines({ config, connections, state }: ServerMonitor, word: string): readonly string[] {
  const idOf = (session: bigint): string => sessionName(session).slice("session ".length);
  const watches = [...connections].flatMap(({ model }) =>
    [...model.watches.data.keys()].map((path) => ({ path, session: idOf(model.session), model })),
  );
  const distinct = (key: "path" | "model"): number => new Set(watches.map((watch) => watch[key])).size;
  switch (word) {
    case "conf":
      return config.text === "" ? [] : ["membership: ", ...config.text.split("\n")];
    case "wchs":
      return [
        `${distinct("model")} connections watching ${distinct("path")} paths`,
        `Total watches:${watches.length}`,
      ];
    case "wchc":
      return watches.flatMap(({ path, session }) => [session, `\t${path}`]);
    case "wchp":
      return watches.flatMap(({ path, session }) => [path, `\t${session}`]);
    case "dump":
      return [
        ...[...state.sessions].map(([id, { timeoutMs }]) => `${idOf(id)}\t${timeoutMs}ms`),
        ...[...state.znodes].flatMap(([path, { owner }]) =>
          owner === 0n ? [] : [`${idOf(owner)}:`, `\t${path}`],
        ),
      ];
    default:
      return [];
  }
}

function expectedLines(server: ServerMonitor, word: string): readonly string[] {
  if (!server.words.has(word)) return [`${word} is not executed because it is not in the whitelist.`];
  if (word === "ruok") return ["imok"];
  if (word === "isro") return [server.isServing ? "rw" : "null"];
  if (word === "envi") return ["Environment:", `zookeeper.version=${serverVersion}`];
  if (!server.isServing) return ["This ZooKeeper instance is not currently serving requests"];
  if (!["srvr", "stat", "mntr"].includes(word)) return listedLines(server, word);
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
    ...ensembleFigures(server).map(([metric, value]): (typeof figures)[0] => [undefined, metric, value]),
  ];
  return figures.flatMap(([summary, metric, value]) => {
    const label = word === "mntr" ? metric && `zk_${metric}\t` : summary && `${summary}: `;
    return label === undefined || value === undefined ? [] : [`${label}${value}`];
  });
}
