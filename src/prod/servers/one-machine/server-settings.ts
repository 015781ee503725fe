/** The settings of each kind of server, for `quorumlog serve all`, `quorumlog dev` and `startCluster`. */
import * as path from "node:path";
import { splitAddress } from "../../platform/process/address.ts";
import { defaultLedgersRoot } from "../../platform/process/defaults.ts";
import type { LocalServer, Settings } from "./local-server.ts";
import type { LogServiceName } from "./services.ts";

/** A server's name, and where it runs. Its data is in the subdirectory of that name. */
export interface Placed {
  readonly name: string;
  readonly directory: string;
  /** The address for clients. */
  readonly address: string;
}

/** The peer addresses of a Raft group, and the index of this server's. */
export interface Membership {
  readonly peers: readonly string[];
  readonly self: number;
}

export const peerListOf = (addresses: readonly string[]): string =>
  addresses.map((address, n) => `n${n}-${address}`).join(";");

export const valuesFileIn = (directory: string): string =>
  path.join(directory, "name-server", "kvConfig.json");

export function logNode(
  { name, directory, address }: Placed,
  { peers, self }: Membership,
  service: LogServiceName,
  httpPort: number,
): LocalServer {
  const settings = {
    dLegerPeers: peerListOf(peers),
    dLegerSelfId: `n${self}`,
    storePathRootDir: path.join(directory, name),
    httpPort,
    ...(service !== "log" && { dLegerGroup: service, program: service }),
  };
  return { role: "log", name, port: splitAddress(address).port, settings };
}

/** @param more its client port, and its `server.N` lines unless it is standalone. */
export function metadataServer({ name, directory, address }: Placed, more: Settings): LocalServer {
  const settings = { dataDir: path.join(directory, name), ...more };
  return { role: "metadata", name, port: splitAddress(address).port, settings };
}

export function bookie({ name, directory, address }: Placed, zkServers: string): LocalServer {
  const { host, port } = splitAddress(address);
  const settings = {
    zkServers,
    zkLedgersRootPath: defaultLedgersRoot,
    bookiePort: port,
    advertisedAddress: host,
    journalDirectory: path.join(directory, name, "journal"),
    ledgerDirectories: path.join(directory, name, "ledgers"),
  };
  return { role: "bookie", name, port, settings };
}

export function writeProxy(
  { name, address }: Placed,
  options: { readonly namespace: string; readonly statsPort: number; readonly shard: number },
): LocalServer {
  const { host, port } = splitAddress(address);
  return { role: "write-proxy", name, port, settings: { listenHost: host }, options: { ...options, port } };
}

export function nameServer({ name, directory, address }: Placed): LocalServer {
  const { host, port } = splitAddress(address);
  const settings = { bindAddress: host, listenPort: port, kvConfigPath: valuesFileIn(directory) };
  return { role: "name-server", name, port, settings };
}

export function broker(
  { name, directory, address }: Placed,
  { peers, self }: Membership,
  namesrvAddr: string,
): LocalServer {
  const { host, port } = splitAddress(address);
  const settings = {
    brokerClusterName: "RaftCluster",
    brokerName: "RaftNode00",
    brokerIP1: host,
    listenPort: port,
    // The ports may be consecutive.
    vipChannelEnabled: "false",
    namesrvAddr,
    storePathRootDir: path.join(directory, name),
    dLegerPeers: peerListOf(peers),
    dLegerSelfId: `n${self}`,
  };
  return { role: "broker", name, port, settings };
}

export function brokerProxy({ name, address }: Placed, namesrvAddr: string): LocalServer {
  const { host, port } = splitAddress(address);
  const settings = { bindAddress: host, grpcServerPort: port, namesrvAddr };
  return { role: "broker-proxy", name, port, settings };
}
