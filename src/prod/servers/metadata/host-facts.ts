import * as fs from "node:fs";
import * as path from "node:path";
import type { Announcement } from "../../../core/metadata/announcements.ts";
import type { HostFacts } from "../../../core/metadata/four-letter-words.ts";
import { isLoopback, joinAddress, splitAddress } from "../../platform/process/address.ts";
import { descriptorDirectory, descriptorsMax } from "../../platform/process/platform.ts";
import { ownDirectory } from "./data-directory.ts";
import { lineOf } from "./server-lines.ts";
import type { ZookeeperConfig } from "./zookeeper-config.ts";

type Pairs = ReturnType<HostFacts["settings"]>;

/** What the four-letter words report about this process, under ZooKeeper's names. */
export function hostFacts(config: ZookeeperConfig): HostFacts {
  // Snapshots and the log share one directory.
  const bytes = (): number => bytesIn(path.join(config.dataLogDir, ownDirectory));
  return {
    settings: () => settingsOf(config, bytes()),
    metrics: descriptorCounts,
    directorySizes: () => {
      const size = bytes();
      return [
        ["datadir_size", size],
        ["logdir_size", size],
      ];
    },
  };
}

/** The client ports of a server: all of this one's, and another's only if its `server.N` line has one. */
export function clientAddressesOf({ servers, serverId, listeners }: ZookeeperConfig, node: string): string[] {
  const line = servers.find((server) => server.node === node);
  const own = node === `zk${serverId}` ? listeners.map(({ address }) => splitAddress(address)) : undefined;
  return (own ?? (line?.client ? [line.client] : [])).flatMap(({ host, port }) => {
    const reachable = host === undefined || host === "0.0.0.0" || host === "::" ? line?.host : host;
    return reachable === undefined ? [] : [joinAddress(reachable, port)];
  });
}

export function ownAnnouncement(config: ZookeeperConfig): Announcement {
  const own = config.servers.find(({ id }) => id === config.serverId);
  const address = (secure: boolean): string => {
    const listeners = config.listeners.filter((listener) => listener.secure === secure);
    // On another machine, a loopback address would lead to a different server.
    const isReachable = (address: string): boolean =>
      isLoopback(own?.host ?? "") || !isLoopback(splitAddress(address).host);
    return clientAddressesOf({ ...config, listeners }, `zk${config.serverId}`).find(isReachable) ?? "";
  };
  return { plain: address(false), secure: address(true), line: lineOf(own ?? { electionPort: 0 }) };
}

const portOf = (address: string | undefined): string => address?.slice(address.lastIndexOf(":") + 1) ?? "-1";

function settingsOf(config: ZookeeperConfig, bytes: number): Pairs {
  const { listeners, servers, serverId } = config;
  const own = config.isStandalone ? undefined : servers.find(({ id }) => id === serverId);
  return Object.entries({
    clientPort: portOf(listeners.find(({ secure }) => !secure)?.address),
    secureClientPort: portOf(listeners.find(({ secure }) => secure)?.address),
    dataDir: config.dataDir,
    dataDirSize: bytes,
    dataLogDir: config.dataLogDir,
    dataLogSize: bytes,
    tickTime: config.tickMs,
    maxClientCnxns: config.connectionsPerAddressMax,
    minSessionTimeout: config.sessionTimeoutMsMin,
    maxSessionTimeout: config.sessionTimeoutMsMax,
    clientPortListenBacklog: -1,
    serverId,
    ...(own && {
      initLimit: config.initLimit,
      syncLimit: config.syncLimit,
      electionPort: own.electionPort,
      quorumPort: portOf(own.address),
      peerType: own.isObserver ? 1 : 0,
    }),
  });
}

function bytesIn(directory: string): number {
  let bytes = 0;
  for (const name of fs.readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    // A segment may have been deleted since the listing.
    const stat = fs.statSync(path.join(directory, name), { throwIfNoEntry: false });
    if (stat?.isFile() === true) bytes += stat.size;
  }
  return bytes;
}

/** Empty on Windows, or without a free descriptor to read it. */
function descriptorCounts(): Pairs {
  try {
    // Subtract the descriptor used for the listing.
    const open = fs.readdirSync(descriptorDirectory()).length - 1;
    const limit = descriptorsMax();
    return [
      ["zk_open_file_descriptor_count", open],
      ["zk_max_file_descriptor_count", Number.isFinite(limit) ? limit : -1],
    ];
  } catch {
    return [];
  }
}
