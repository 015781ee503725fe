import * as fs from "node:fs";
import * as path from "node:path";
import type { Release } from "../../../core/base/releases.ts";
import type { Address } from "../../../core/io/network.ts";
import type { AuthenticationPolicy } from "../../../core/metadata/authentication.ts";
import { fourLetterWords } from "../../../core/metadata/codes.ts";
import { defaultMetadataLimits, requestBytesCeiling } from "../../../core/metadata/limits.ts";
import type { StoreLimits } from "../../../core/storage/options.ts";
import { joinAddress, splitAddress } from "../../platform/process/address.ts";
import { readSmallFile, whyUnreadable } from "../../platform/process/read-file.ts";
import type { ServerTls } from "../../platform/tls/tls-files.ts";
import { readApacheConfig } from "../../runtime/config/apache-config.ts";
import { checkDurability } from "../../runtime/config/durability.ts";
import type { Environment } from "../../runtime/config/environment.ts";
import { checkExposure } from "../../runtime/config/exposure.ts";
import { zookeeperKeys } from "../../runtime/config/keys/zookeeper-keys.ts";
import type { ConfigReader } from "../../runtime/config/reader.ts";
import {
  anyText,
  apachePath,
  type Rule,
  trueOrFalse,
  type ValuesOf,
  wholeNumber,
} from "../../runtime/config/rules.ts";
import {
  holdRules,
  httpRules,
  logRules,
  type ServiceSettings,
  serviceSettingsOf,
} from "../../runtime/config/service-keys.ts";
import { refuseForeignStorageKeys } from "../../runtime/config/storage-keys.ts";
import { readTiming, type Timing, timingRules } from "../../runtime/config/timing-keys.ts";
import { readServerTls, tlsRules } from "../../runtime/config/tls-settings.ts";
import { authenticationRules, readAuthentication } from "./authentication-config.ts";
import { myidBytesMax } from "./data-directory.ts";
import { checkPeerType, readServers, serverRules, type ZookeeperServer } from "./server-lines.ts";

/** The supported settings of a ZooKeeper configuration file. */
export interface ZookeeperConfig extends ServiceSettings {
  readonly dataDir: string;
  readonly dataLogDir: string;
  /** The client ports. `secure` ones use TLS. */
  readonly listeners: readonly { readonly address: Address; readonly secure: boolean }[];
  /** Undefined if servers communicate in plaintext. */
  readonly tls: ServerTls | undefined;
  readonly tickMs: number;
  readonly sessionTimeoutMsMin: number;
  readonly sessionTimeoutMsMax: number;
  readonly initLimit: number;
  readonly syncLimit: number;
  readonly connectionsPerAddressMax: number;
  /** 0 selects the default limit. */
  readonly connectionsMax: number;
  readonly requestBytesMax: number;
  readonly extendedTypes: boolean;
  readonly superDigest: string;
  readonly authentication: AuthenticationPolicy;
  /** The enabled four-letter words. */
  readonly words: ReadonlySet<string>;
  /** This server's id; 1 for a standalone server without one. */
  readonly serverId: number;
  /** All servers in id order, including this one; empty for a standalone server. */
  readonly servers: readonly ZookeeperServer[];
  /** Whether it runs alone, without a peer port. */
  readonly isStandalone: boolean;
  readonly timing?: Timing;
  readonly storeLimits?: StoreLimits;
  readonly compatibleWith?: Release | undefined;
  readonly warnings: readonly string[];
}

/** As Java's `Integer.decode`: decimal, hexadecimal after `0x` or `#`, or octal after `0`. */
const bufferBytes: Rule<number> = {
  fallback: defaultMetadataLimits.requestBytesMax,
  allowed: "a number of bytes from 1024 to 2147483647, such as 4000000 or 0x300000",
  parse(text) {
    if (!/^\+?((0x|#)[\da-f]{1,8}|0[0-7]{1,11}|[1-9]\d{0,9})$/i.test(text)) return undefined;
    const bytes = Number(
      text
        .replace("+", "")
        .replace(/^0(?=\d)/, "0o")
        .replace("#", "0x"),
    );
    return bytes >= 1_024 && bytes < 2 ** 31 ? bytes : undefined;
  },
};

const rules = {
  dataDir: apachePath("a directory"),
  dataLogDir: apachePath("a directory"),
  clientPort: wholeNumber(1, 65_535, 2_181),
  clientPortAddress: anyText("127.0.0.1"),
  secureClientPort: wholeNumber(1, 65_535, -1),
  secureClientPortAddress: anyText("0.0.0.0"),
  tickTime: wholeNumber(10, 600_000, 2_000),
  initLimit: wholeNumber(1, 1_000_000, 10),
  syncLimit: wholeNumber(1, 1_000_000, 5),
  maxClientCnxns: wholeNumber(0, 1_000_000, 60),
  maxCnxns: wholeNumber(0, 1_000_000, 0),
  minSessionTimeout: wholeNumber(-1, 86_400_000, -1),
  maxSessionTimeout: wholeNumber(-1, 86_400_000, -1),
  ...serverRules,
  "jute.maxbuffer": bufferBytes,
  reconfigEnabled: trueOrFalse(false),
  "readonlymode.enabled": trueOrFalse(false),
  "4lw.commands.whitelist": anyText("srvr"),
  extendedTypesEnabled: trueOrFalse(false),
  "DigestAuthenticationProvider.superDigest": anyText(),
  ...authenticationRules,
  ...tlsRules,
  ...timingRules,
  ...logRules,
  ...holdRules,
  ...httpRules,
};

type Config = ConfigReader<ValuesOf<typeof rules>>;

/** The keys that a metadata server honours. */
export const metadataKeys: readonly string[] = Object.keys(rules);

/**
 * Reads a ZooKeeper configuration file.
 * @throws LogError bad-configuration, with one line per problem.
 */
export function loadZookeeperConfig(file: string, environment: Environment = process.env): ZookeeperConfig {
  const config = readApacheConfig(file, rules, zookeeperKeys, environment);
  const dataDir = config.get("dataDir");
  if (!config.has("dataDir")) config.missing("dataDir");
  const servers = readServers(config);
  const serverId = serverIdOf(config, dataDir, servers);
  const own = servers.find(({ id }) => id === serverId);
  checkPeerType(config, own);
  warnOfUnsupported(config);
  const tls = readServerTls(config, {
    owners: own === undefined ? [] : [{ node: own.node, host: own.host, dials: true }],
    listeners: servers.map(({ id, host }) => ({ key: `server.${id}`, host })),
  });
  const tickMs = config.get("tickTime");
  const [low, high] = [config.get("minSessionTimeout"), config.get("maxSessionTimeout")];
  const sessionTimeoutMsMin = low === -1 ? 2 * tickMs : low;
  const sessionTimeoutMsMax = high === -1 ? 20 * tickMs : high;
  if (sessionTimeoutMsMin > sessionTimeoutMsMax)
    config.wrong("minSessionTimeout", "at most maxSessionTimeout");
  const words = config
    .get("4lw.commands.whitelist")
    .split(",")
    .map((word) => word.trim());
  const loaded: ZookeeperConfig = {
    ...serviceSettingsOf(config),
    timing: readTiming(config),
    compatibleWith: config.get("compatibleWith") || undefined,
    dataDir,
    dataLogDir: dataLogDirOf(config, dataDir),
    listeners: listenersOf(config, own, tls !== undefined),
    tls,
    tickMs,
    sessionTimeoutMsMin,
    sessionTimeoutMsMax,
    initLimit: config.get("initLimit"),
    syncLimit: config.get("syncLimit"),
    connectionsPerAddressMax: config.get("maxClientCnxns"),
    connectionsMax: config.get("maxCnxns"),
    requestBytesMax: requestBytesMaxOf(config),
    extendedTypes: config.get("extendedTypesEnabled"),
    superDigest: config.get("DigestAuthenticationProvider.superDigest"),
    authentication: readAuthentication(config, config.has("secureClientPort")),
    // ZooKeeper always enables srvr, which its own scripts use.
    words: new Set(words.includes("*") ? fourLetterWords : [...words, "srvr"]),
    serverId,
    servers,
    isStandalone: servers.length <= 1 && config.get("standaloneEnabled"),
    warnings: config.warnings,
  };
  checkDurability(config, { dataDir: [dataDir], dataLogDir: [config.get("dataLogDir")] }, [
    ...loaded.listeners.map(({ address }) => splitAddress(address).host),
    ...servers.map(({ host }) => host),
  ]);
  refuseForeignStorageKeys(config, "a metadata server", [loaded.dataDir, loaded.dataLogDir]);
  config.check();
  return loaded;
}

/** All data is in `dataLogDir`, so adding that key later would start the server with an empty tree. */
function dataLogDirOf(config: Config, dataDir: string): string {
  const dataLogDir = config.get("dataLogDir") || dataDir;
  const [before, now] = [dataDir, dataLogDir].map((one) => path.join(one, "quorumlog")) as [string, string];
  if (dataDir !== "" && fs.existsSync(path.join(before, "metadata")) && !fs.existsSync(now))
    config.refuse(
      "dataLogDir",
      `This server's data is in ${before}. Move it to ${now}, or remove this line.`,
    );
  return dataLogDir;
}

/** ZooKeeper accepts any size. Here a write must fit into one entry of the log. */
function requestBytesMaxOf(config: Config): number {
  const bytes = config.get("jute.maxbuffer");
  if (bytes > requestBytesCeiling)
    config.warn(
      `${config.named("jute.maxbuffer")}, but a request is limited to ${requestBytesCeiling} bytes. Responses can be larger.`,
    );
  return Math.min(bytes, requestBytesCeiling);
}

function warnOfUnsupported(config: Config): void {
  if (config.get("reconfigEnabled"))
    config.warn(
      "reconfigEnabled has no effect: the reconfig request is refused. Change the members with quorumlog log add and remove.",
    );
  if (config.get("readonlymode.enabled"))
    config.warn("readonlymode.enabled has no effect: a server without a quorum serves no requests.");
}

/** As in ZooKeeper, the id is in the file `myid`. */
function serverIdOf({ problems }: Config, dataDir: string, servers: readonly ZookeeperServer[]): number {
  const file = path.join(dataDir, "myid");
  let text: string;
  try {
    text = readSmallFile(file, myidBytesMax).toString("latin1").trim();
  } catch (error) {
    if (servers.length === 0 && !fs.existsSync(file)) return 1;
    const why = whyUnreadable(error as NodeJS.ErrnoException);
    problems.push(
      `cannot read ${file}: ${why}; it must contain only this server's id, the N of its server.N line`,
    );
    return 1;
  }
  const id = /^\d{1,3}$/.test(text) ? Number(text) : -1;
  if (id < 0 || id > 255)
    problems.push(`${file} contains ${JSON.stringify(text)}; allowed: a number from 0 to 255`);
  else if (servers.length > 0 && !servers.some((server) => server.id === id))
    problems.push(`${file} contains ${id}, but there is no line server.${id}`);
  return id;
}

/** As in ZooKeeper, `secureClientPort` uses TLS and `clientPort` does not. */
function listenersOf(
  config: Config,
  own: ZookeeperServer | undefined,
  hasTls: boolean,
): ZookeeperConfig["listeners"] {
  const listeners: { address: Address; secure: boolean }[] = [];
  const secure = config.has("secureClientPort");
  if (config.has("clientPort") || own?.client !== undefined || !secure)
    listeners.push({ address: plainAddressOf(config, own), secure: false });
  if (!secure) return listeners;
  if (!hasTls) config.wrong("secureClientPort", "only together with tlsCert, tlsKey and tlsCa");
  const address = joinAddress(config.get("secureClientPortAddress"), config.get("secureClientPort"));
  return [...listeners, { address, secure: true }];
}

/** From `clientPort` and `clientPortAddress`, or from the end of this server's own line; where both are set, they must agree. */
function plainAddressOf(config: Config, own: ZookeeperServer | undefined): Address {
  const line = `server.${own?.id}`;
  const { host: named, port = config.get("clientPort") } = own?.client ?? {};
  if (config.has("clientPort") && port !== config.get("clientPort"))
    config.refuse("clientPort", `The line ${line} names port ${port}. Remove one of the two.`);
  const isWildcard = named === "0.0.0.0" || named === "::";
  let [key, host] = ["clientPortAddress", config.get("clientPortAddress")];
  if (config.has("clientPortAddress")) {
    if (named !== undefined && !isWildcard && named !== host)
      config.refuse("clientPortAddress", `The line ${line} names ${named}. Remove one of the two.`);
  } else if (isWildcard && !config.get("allowInsecure"))
    // ZooKeeper writes the wildcard into these lines itself, so it does not show an intent to serve other machines.
    config.warn(`${line} names ${named} for clients: listening on ${host} only, until allowInsecure=true`);
  else if (named !== undefined) [key, host] = [line, named];
  checkExposure(config, { key, host }, false);
  return joinAddress(host, port);
}
