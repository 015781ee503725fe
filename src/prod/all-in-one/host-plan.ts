/** The servers of one host, and their settings. */

import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import type { GroupStatus } from "../../core/node/status.ts";
import type { ClusterOptions } from "../clients/common/cluster-options.ts";
import { makeDirectories, replaceFileSync } from "../platform/ports/directory.ts";
import { joinAddress } from "../platform/process/address.ts";
import {
  addressesOf,
  type Host,
  metadataOn,
  nameServersOn,
  namespaceOn,
  type PortName,
  portOf,
} from "../platform/process/hosts.ts";
import { holdVariable } from "../runtime/config/service-keys.ts";
import type { LocalServer, Settings } from "../servers/one-machine/local-server.ts";
import {
  bookie,
  broker,
  brokerProxy,
  logNode,
  type Membership,
  metadataServer,
  nameServer,
  type Placed,
  writeProxy,
} from "../servers/one-machine/server-settings.ts";
import { logServices } from "../servers/one-machine/services.ts";
import type { HostConfig } from "./host-config.ts";

/** A configuration whose machine is known. */
export type OwnConfig = HostConfig & { readonly self: number };

/** Ledgers are written to three bookies, so a single host also runs these two. Growth moves their entries away. */
export const standInBookies: readonly string[] = ["bookie-1b", "bookie-1c"];

/** The common name of a host's certificate for a kind of server, which is its id in a Raft group. */
export function nodeIdOf(role: LocalServer["role"], position: number): string {
  return role === "metadata" ? `zk${position + 1}` : `n${position}`;
}

/** The files that a host needs from `quorumlog certs`. The console uses the reader's certificate. */
export function tlsFilesOf(position: number): readonly string[] {
  const holders = [nodeIdOf("log", position), nodeIdOf("metadata", position), "client-reader"];
  return [
    "ca.pem",
    "users.jaas",
    "login.jaas",
    ...holders.flatMap((one) => [`${one}.pem`, `${one}-key.pem`]),
  ];
}

/** @param holder the name of a certificate in the host's TLS directory. */
export function credentialsOf({ tlsDirectory }: HostConfig, holder: string): ClusterOptions {
  if (tlsDirectory === undefined) return {};
  const file = (name: string): string => path.join(tlsDirectory, name);
  return {
    tls: { ca: file("ca.pem"), cert: file(`${holder}.pem`), key: file(`${holder}-key.pem`) },
    login: file("login.jaas"),
    zkEnableSecurity: true,
  };
}

/** The peer addresses of the Raft group that a server belongs to. */
export function peerAddressesOf(
  hosts: readonly Host[],
  { role, name }: Pick<LocalServer, "role" | "name">,
): string[] {
  return addressesOf(hosts, role === "log" ? (name as PortName) : (`${role}-peers` as PortName));
}

/** @throws LogError bad-configuration if a key for a server contradicts the plan. */
export function planOf(config: OwnConfig): readonly LocalServer[] {
  const { directory, hosts, self, services } = config;
  const host = hosts[self] as Host;
  const at = (port: PortName, name: string = port, n = 0): Placed => ({
    name,
    directory,
    address: joinAddress(host.name, portOf(host, port, n)),
  });
  const among = (port: PortName): Membership => ({ peers: addressesOf(hosts, port), self });
  const servers = logServices
    .filter((service) => services.includes(service))
    .map((service) => logNode(at(service), among(service), service, 0));
  if (services.includes("metadata")) servers.push(metadataServer(at("metadata"), ensembleOf(config, host)));
  if (services.includes("streams")) {
    for (const [n, name] of [`bookie-${self + 1}`, ...standInBookies].entries()) {
      if (n > 0 && hosts.length > 1 && !fs.existsSync(path.join(directory, name))) continue;
      // With an id that is not its address, a bookie can move.
      servers.push(withSettings(bookie(at("bookie", name, n), metadataOn(hosts)), { bookieId: name }));
    }
    servers.push(
      writeProxy(at("write-proxy"), { namespace: namespaceOn(hosts), statsPort: 0, shard: self + 1 }),
    );
  }
  if (services.includes("brokers"))
    servers.push(
      nameServer(at("name-server")),
      broker(at("broker"), among("broker-peers"), nameServersOn(hosts)),
    );
  if (services.includes("broker-proxy")) servers.push(brokerProxy(at("broker-proxy"), nameServersOn(hosts)));
  return servers.map((server) => withOwnKeys(config, withSettings(server, commonSettings(config, server))));
}

/** Even a single server has a peer port, so that it can grow. Its one client port uses TLS if there is any. */
function ensembleOf({ hosts, tlsDirectory }: HostConfig, host: Host): Settings {
  const lines = addressesOf(hosts, "metadata-peers").map((address, n) => [`server.${n + 1}`, address]);
  const key = tlsDirectory === undefined ? "clientPort" : "secureClientPort";
  return {
    ...Object.fromEntries(lines),
    standaloneEnabled: "false",
    [key]: portOf(host, "metadata"),
    [`${key}Address`]: host.name,
  };
}

function commonSettings(config: OwnConfig, { role }: LocalServer): Settings {
  const { tlsDirectory, allowInsecure, environment, self } = config;
  const { tls, login } = credentialsOf(config, nodeIdOf(role, self));
  const compatibleWith = environment[holdVariable];
  const settings = {
    ...(allowInsecure && { allowInsecure: "true" }),
    ...(compatibleWith && { compatibleWith }),
  };
  if (tlsDirectory === undefined || tls === undefined) return settings;
  return {
    ...settings,
    tlsCa: String(tls.ca),
    tlsCert: String(tls.cert),
    tlsKey: String(tls.key),
    ...(role === "metadata" && { "java.security.auth.login.config": path.join(tlsDirectory, "users.jaas") }),
    ...((role === "bookie" || role === "write-proxy") && {
      zkLoginFile: String(login),
      zkEnableSecurity: "true",
    }),
  };
}

export function withSettings(server: LocalServer, more: Settings): LocalServer {
  return { ...server, settings: { ...server.settings, ...more } };
}

/** Other names of settings that the plan decides, and those that would put data where no backup finds it. */
const plannedKeys =
  /^(server\.\d+|dynamicConfigFile|dataLogDir|(secureC|c)lientPort.*|dLegerGroup|join|bootstrap|listenPort|metadataServiceUri|journalDirectories|httpPort|codahaleStatsHttpPort|logLevel)$/;

function withOwnKeys({ serverSettings }: HostConfig, server: LocalServer): LocalServer {
  const prefix = `${server.role === "log" ? server.name : server.role}.`;
  const given = serverSettings.filter(({ key }) => key.startsWith(prefix));
  const pairs = given.map(({ key, value, origin }) => {
    const own = key.slice(prefix.length);
    if (Object.hasOwn(server.settings, own) || plannedKeys.test(own))
      throw new LogError(
        "bad-configuration",
        `${key} (${origin}) is decided by \`serve all\`: remove this line`,
      );
    return [own, value];
  });
  // All clients of a single machine have the same address.
  const defaults = server.role === "metadata" ? { maxClientCnxns: 0 } : {};
  return withSettings(server, { ...defaults, ...Object.fromEntries(pairs) });
}

/** Creates what the servers expect to find. @returns the directory for their configuration files. */
export function prepareDirectory({ directory, self, services }: OwnConfig): string {
  const myid = path.join(directory, "metadata", "myid");
  if (services.includes("metadata") && !fs.existsSync(myid)) {
    makeDirectories(path.dirname(myid));
    replaceFileSync(myid, `${self + 1}\n`, 0o644);
  }
  const files = path.join(directory, "conf");
  makeDirectories(files);
  // A key for a server may hold a secret.
  fs.chmodSync(files, 0o700);
  return files;
}

/**
 * Each host records its own address, and the first one adds the members that are missing. None is ever removed.
 * @returns the ids and addresses that the group lacks.
 */
export function missingMembers(
  { hosts, self }: OwnConfig,
  server: LocalServer,
  { members }: Pick<GroupStatus, "members">,
): readonly (readonly [node: string, address: string])[] {
  return peerAddressesOf(hosts, server).flatMap((address, position) => {
    const node = nodeIdOf(server.role, position);
    const member = members.find((one) => one.node === node);
    const isDue = member === undefined ? self === 0 : position === self && member.address !== address;
    return isDue ? [[node, address] as const] : [];
  });
}
