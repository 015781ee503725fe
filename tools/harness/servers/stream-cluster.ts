import * as net from "node:net";
import { freeBasePort } from "../free-ports.ts";
import { retry } from "../processes.ts";
import type { Processes } from "./processes.ts";
import {
  addressList,
  bookie,
  bookieClusterSettings,
  ledgersRoot,
  metadataServers,
  type RoleOptions,
  writeProxy,
} from "./roles.ts";
import { type Server, startAll } from "./server.ts";

export interface StreamCluster {
  readonly processes: Processes;
  readonly metadata: readonly Server[];
  /** The options of a ledger client. */
  readonly cluster: { readonly zkServers: string; readonly ledgersRoot: string };
  readonly namespace: string;
  /** These two resolve once the server is ready. @param prepare receives the bookie's directory before it starts. */
  startBookie(settings?: readonly string[], prepare?: (directory: string) => void): Promise<Server>;
  startProxy(settings?: readonly string[]): Promise<Server>;
  /** Runs a command of the bookie shell. @returns its standard output. */
  bkshell(bookie: Server, ...args: readonly string[]): Promise<string>;
}

export const namespaceAt = (zkServers: string): string => `distributedlog://${zkServers}/streams`;

/** Formats the bookies' metadata and creates the namespace. */
export async function formatStreamCluster(processes: Processes, zkServers: string): Promise<void> {
  const config = processes.writeConfig("shell", bookieClusterSettings(zkServers));
  const format = (): Promise<string> =>
    processes.run("dlog", "bkshell", "-conf", config, "metaformat", "-n", "-f");
  await retry("cannot format the cluster", format);
  await processes.run(
    "dlog",
    "admin",
    "bind",
    "-c",
    "-f",
    "-l",
    ledgersRoot,
    "-s",
    zkServers,
    namespaceAt(zkServers),
  );
}

/** Starts the metadata servers of a formatted cluster, which has no bookies or write proxies yet. */
export async function startStreamCluster(
  processes: Processes,
  size = 1,
  options?: RoleOptions,
): Promise<StreamCluster> {
  const metadata = await metadataServers(processes, size, options);
  const zkServers = addressList(metadata, ",");
  const namespace = namespaceAt(zkServers);
  await startAll(metadata);
  await formatStreamCluster(processes, zkServers);
  return {
    processes,
    metadata,
    cluster: { zkServers, ledgersRoot },
    namespace,
    async startBookie(settings, prepare) {
      const server = await bookie(processes, zkServers, { settings });
      prepare?.(server.data);
      return (await server.start()).ready();
    },
    async startProxy(settings) {
      const server = await writeProxy(processes, namespace, { settings });
      return (await server.start()).ready();
    },
    bkshell: ({ config }, ...args) => processes.run("dlog", "bkshell", "-conf", config, ...args),
  };
}

/** `dlog local`: a metadata server, three bookies, three write proxies and a namespace. */
export interface DlogLocal {
  /** The address of the metadata server. */
  readonly servers: string;
  readonly namespace: string;
  readonly ledgersRoot: string;
  pids(kind: "metadata" | "bookie" | "write proxy"): number[];
  stop(): Promise<void>;
}

/** A value for its `--port`. The bookies, the write proxies and their metrics use ports above it. */
export const freeDlogLocalPort = (): Promise<number> =>
  freeBasePort([0, ...[1_000, 2_000, 3_000].flatMap((first) => [first, first + 1, first + 2])]);

export async function startDlogLocal(processes: Processes): Promise<DlogLocal> {
  const local = processes.background([
    "dlog",
    "local",
    "--port",
    `${await freeDlogLocalPort()}`,
    "--dir",
    processes.directory,
  ]);
  let output = "";
  while (!output.includes("Ctrl-C stops it")) output += `${await local.nextLine()}\n`;
  const namespace = /distributedlog:\S+/.exec(output)?.[0] ?? "";
  return {
    servers: new URL(namespace).host,
    namespace,
    ledgersRoot: /LEDGERS_ROOT=(\S+)/.exec(output)?.[1] ?? "",
    pids: (kind) =>
      [...output.matchAll(new RegExp(`^${kind} .* process (\\d+)$`, "gm"))].map(([, pid]) => Number(pid)),
    stop: () => processes.stop(),
  };
}

/** A metadata server's response to a four-letter word; empty if there is none. */
export function word(port: number, text: string, timeoutMs = 0): Promise<string> {
  return new Promise((resolve) => {
    let response = "";
    const socket = net.connect(port, "127.0.0.1", () => socket.write(text));
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.on("data", (bytes) => {
      response += bytes.toString();
    });
    socket.on("error", () => undefined).on("close", () => resolve(response));
  });
}

export function metadataLeader(servers: readonly Server[], msMax?: number): Promise<Server> {
  const find = async (): Promise<Server> => {
    // A server that is still starting may accept a connection and never respond.
    for (const server of servers)
      if (/^Mode: (leader|standalone)$/m.test(await word(server.port, "srvr", 2_000))) return server;
    throw new Error("no server reports that it is the leader");
  };
  return retry("waiting for the metadata servers", find, msMax);
}
