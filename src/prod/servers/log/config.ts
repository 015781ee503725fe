import * as path from "node:path";
import { groupId, nodeId } from "../../../core/base/brand.ts";
import { second } from "../../../core/base/units.ts";
import {
  checkNodeConfig,
  defaultLimits,
  type GroupConfig,
  type NodeConfig,
  type NodeLimits,
  type PeerAddress,
} from "../../../core/node/config.ts";
import { joinAddress, splitAddress } from "../../platform/process/address.ts";
import { parsePeers } from "../../platform/process/peer-list.ts";
import { whyUnreadable } from "../../platform/process/read-file.ts";
import { didYouMean } from "../../platform/process/suggest.ts";
import type { ServerTls } from "../../platform/tls/tls-files.ts";
import { type ConfigFile, readConfigFile } from "../../runtime/config/config-file.ts";
import { checkDurability } from "../../runtime/config/durability.ts";
import { type Environment, variablesOf } from "../../runtime/config/environment.ts";
import { checkClientAuth } from "../../runtime/config/exposure.ts";
import { misspeltVariables } from "../../runtime/config/key-table.ts";
import { ConfigReader, type Setting } from "../../runtime/config/reader.ts";
import { holdVariable } from "../../runtime/config/service-keys.ts";
import { isStorageKey, refuseForeignStorageKeys } from "../../runtime/config/storage-keys.ts";
import { checkRatios, type KeyRatio, timingRatios } from "../../runtime/config/timing-keys.ts";
import { readServerTls } from "../../runtime/config/tls-settings.ts";
import { brokerKeys, type ConfigKey, configKeys, type NodeConfigValues, nodeRules } from "./config-keys.ts";
import { checkOptionNames } from "./option-names.ts";

export type { ServerTls, Setting };

type Config = ConfigReader<NodeConfigValues>;

/** The sources of settings, in increasing precedence: file, environment, flags. */
export interface ConfigSources {
  readonly file?: string | undefined;
  /** By default no variables are read: pass `process.env` to use them. */
  readonly environment?: Environment | undefined;
  /** Values by key name (`httpPort`), not by their command-line spelling. */
  readonly flags?: { readonly [key: string]: string | undefined } | undefined;
}

/** The complete configuration of a server process. */
export interface ServerConfig {
  readonly node: NodeConfig;
  readonly dataDirectory: string;
  /** Undefined for plaintext. */
  readonly tls: ServerTls | undefined;
  readonly httpHost: string;
  /** The port for health checks and metrics; 0 disables it. */
  readonly httpPort: number;
  /** Whether the process serves the metrics, although the node has no HTTP port. */
  readonly sharesMetrics?: boolean;
  /** The key `program`. `QuorumServer` does not load it, and needs the option `application`. */
  readonly program?: string | undefined;
  readonly logLevel: string;
  /** How long a graceful shutdown may take. */
  readonly stopTimeoutMs: number;
  /** The effective value and the origin of each key. */
  readonly settings: readonly Setting[];
  readonly warnings: readonly string[];
}

/** The group's subdirectory of the node's data directory. */
export const groupDirectory = "g0";

const keysByName: ReadonlyMap<string, ConfigKey> = new Map(configKeys.map((row) => [row.key, row]));
const keysByEnv: ReadonlyMap<string, ConfigKey> = new Map(configKeys.map((row) => [row.env, row]));
/** Variables of the project's other programs. */
const otherEnv: ReadonlySet<string> = new Set([
  "QUORUMLOG_HOME",
  "QUORUMLOG_HOSTS",
  "QUORUMLOG_DRAIN_SECONDS",
  "QUORUMLOG_NAMESPACE",
  "QUORUMLOG_METADATA",
  "QUORUMLOG_LEDGERS_ROOT",
  "QUORUMLOG_TIMEOUT",
  "QUORUMLOG_PEERS",
  "QUORUMLOG_CLIENT_CA",
  "QUORUMLOG_CLIENT_CERT",
  "QUORUMLOG_CLIENT_KEY",
  "QUORUMLOG_CLIENT_LOGIN",
  "QUORUMLOG_CLUSTER_TLS",
  "QUORUMLOG_ZK_ENABLE_SECURITY",
]);

/**
 * Reads and validates the configuration of one node.
 * @throws LogError bad-configuration, with one line per problem: key, value, origin and allowed values.
 */
export function loadConfig(sources: ConfigSources): ServerConfig {
  checkOptionNames(sources, ["file", "environment", "flags"], (name) =>
    keysByName.has(name) ? "Put it into flags." : undefined,
  );
  const { file, flags = {} } = sources;
  const config = new ConfigReader<NodeConfigValues>(nodeRules, { file: shownPath(file ?? "") });
  const brokerSettings = file === undefined ? [] : applyFile(config, file);
  const environment = variablesOf(sources.environment ?? {});
  applyEnvironment(config, environment);
  config.problems.push(...misspeltVariables(sources.environment ?? {}, [holdVariable]));
  applyFlags(config, flags);
  if (environment["QUORUMLOG_PEERS"] !== undefined && !config.has("dLegerPeers"))
    config.warn("ignoring QUORUMLOG_PEERS, which is for clients: set dLegerPeers or QUORUMLOG_VOTERS");
  const assembled = assemble(config);
  refuseForeignStorageKeys(config, "a log node", [assembled.dataDirectory]);
  checkCommitLog(config, brokerSettings);
  config.check();
  checkNodeConfig(assembled.node);
  return assembled;
}

const commitLogKey = "storePathCommitLog";

/** RocketMQ's sample files set both directories, and a commit log outside the root asks for another disk. */
function checkCommitLog(config: Config, brokerSettings: readonly Setting[]): void {
  const { value = "", origin } = brokerSettings.find(({ key }) => key === commitLogKey) ?? {};
  const root = config.has("storePathRootDir") ? config.setting("storePathRootDir").value : undefined;
  if (value !== "" && (root === undefined || path.relative(root, value).split(path.sep)[0] === ".."))
    config.problem(
      `${commitLogKey} (${origin}) is not supported by a log node. Its log is in storePathRootDir, by default data/ and its id. Remove this line.`,
    );
}

function shownPath(file: string): string {
  const relative = path.relative(process.cwd(), file);
  return relative === "" || relative.startsWith("..") ? file : relative;
}

/** @returns the file's settings that are for a broker. */
function applyFile(config: Config, file: string): readonly Setting[] {
  let contents: ConfigFile;
  try {
    contents = readConfigFile(file, (key) => config.hasRule(key));
  } catch (error) {
    config.problem(
      `cannot read the configuration ${config.file}: ${whyUnreadable(error as NodeJS.ErrnoException)}`,
    );
    return [];
  }
  const others = config.takeFile(contents);
  const isForeign = ({ key }: Setting): boolean => isStorageKey(key) && key !== commitLogKey;
  config.foreign.push(...others.filter(isForeign));
  const rest = others.filter((setting) => !isForeign(setting));
  config.reportUnknown(rest.filter(({ key }) => !brokerKeys.has(key)));
  const brokerSettings = rest.filter(({ key }) => brokerKeys.has(key));
  for (const { key, origin } of brokerSettings)
    config.warn(`${key} (${origin}) is a broker setting and is ignored`);
  return brokerSettings;
}

function applyEnvironment(config: Config, environment: Environment): void {
  for (const name of Object.keys(environment).sort()) {
    const value = environment[name];
    if (value === undefined) continue;
    const row = keysByEnv.get(name);
    // An unknown variable may belong to a wrapper script, so it causes only a warning.
    if (row !== undefined) config.set({ key: row.key, value: value.trim(), origin: `variable ${name}` });
    else if (!otherEnv.has(name))
      config.warn(`unknown variable ${name}${didYouMean(name, keysByEnv.keys())}`);
  }
}

function applyFlags(config: Config, flags: NonNullable<ConfigSources["flags"]>): void {
  for (const [key, given] of Object.entries(flags)) {
    if (given === undefined) continue;
    const row = keysByName.get(key);
    const value = String(given).trim();
    if (row === undefined) config.reportUnknown([{ key, value, origin: "flag" }]);
    else config.set({ key, value, origin: `flag --${row.flag}` });
  }
}

function assemble(config: Config): ServerConfig {
  const peers = parsePeers(config.valid("dLegerPeers") ?? "") ?? [];
  const self = config.get("dLegerSelfId");
  if (!config.has("dLegerSelfId")) config.missing("dLegerSelfId");
  checkPeers(config, peers, self);
  const own = peers.find((peer) => peer.node === self);
  const address = own === undefined ? { host: "127.0.0.1", port: 0 } : splitAddress(own.address);
  const listenHost = config.get("listenHost") ?? address.host;
  const httpPort = config.get("httpPort") ?? address.port + 1_000;
  const httpHost = config.get("httpHost");
  if (httpPort > 65_535)
    config.problem(
      `the default httpPort, the node's port plus 1000, would be ${httpPort}. Set httpPort to at most 65535, or to 0 to disable it.`,
    );
  if (httpPort !== 0 && httpPort === address.port)
    config.wrong("httpPort", "a port other than the node's own in dLegerPeers");
  const joins = config.get("join");
  // An invalid value is an error even while TLS is off.
  config.get("tlsClientAuth");
  const listener = { key: config.has("listenHost") ? "listenHost" : "dLegerPeers", host: listenHost };
  const tls = readServerTls(config, {
    owners:
      own === undefined ? [] : [{ node: own.node, host: address.host, dials: joins || peers.length > 1 }],
    listeners: [listener, { key: "httpHost", host: httpHost }],
  });
  checkClientAuth(config, listener, tls);
  const dataDirectory = config.get("storePathRootDir") || `data/${self}`;
  checkDurability(config, { storePathRootDir: [dataDirectory] }, [listenHost, address.host]);
  const limits = checkedLimits(config);
  return {
    node: {
      self: nodeId(own?.node ?? "unknown"),
      processId: process.pid,
      listen: own === undefined ? "" : joinAddress(listenHost, address.port),
      groups: [
        {
          group: groupId(config.get("dLegerGroup")),
          peers,
          directory: groupDirectory,
          forceBootstrap: config.get("bootstrap"),
          ...(joins && { join: true }),
          ...retentionOf(config),
        },
      ],
      readOnly: config.get("readOnly"),
      compatibleWith: config.get("compatibleWith") || undefined,
      limits,
    },
    tls,
    dataDirectory,
    httpHost,
    httpPort,
    program: config.get("program") || undefined,
    logLevel: config.get("logLevel"),
    stopTimeoutMs: config.get("stopTimeoutMs"),
    settings: configKeys.map(({ key }) => config.setting(key)),
    warnings: config.warnings,
  };
}

/** All entries are retained unless a retention key is set. */
function retentionOf(config: Config): Pick<GroupConfig, "keeping"> {
  const hours = config.get("retentionHours");
  const bytes = config.get("retentionBytes");
  if (hours === 0 && bytes === 0) return {};
  return {
    keeping: { ...(hours > 0 && { ageMax: hours * 3_600 * second }), ...(bytes > 0 && { bytesMax: bytes }) },
  };
}

function checkPeers(config: Config, peers: readonly PeerAddress[], self: string | undefined): void {
  if (peers.length === 0) return;
  const ids = peers.map((peer) => peer.node as string);
  // `node-1-host:port;node-2-host:port` has the id `node` twice.
  const hint = peers.some(({ address }) => address.includes("-")) ? ' (an id ends at the first "-")' : "";
  if (new Set(ids).size < ids.length) config.wrong("dLegerPeers", `each id once${hint}`);
  else if (new Set(peers.map((peer) => peer.address)).size < ids.length)
    config.wrong("dLegerPeers", "each address once");
  // A joining node need not list all members.
  else if (![1, 2, 3, 5, 7].includes(ids.length) && !config.get("join"))
    config.wrong("dLegerPeers", "1, 2, 3, 5 or 7 voters");
  if (self !== undefined && !ids.includes(self))
    config.wrong("dLegerSelfId", `one of the ids in dLegerPeers (${ids.join(", ")})`);
}

const limitRatios: readonly KeyRatio<string>[] = [
  ...timingRatios,
  ["reserveBytes", "segmentBytes", 2],
  // When a leader's unsynced backlog is full, at least half of it is committed, and the leader then transfers
  // leadership.
  ["uncommittedBytesMax", "unsyncedBytesMax", 2],
  // The entries that precede a new leader's no-op must fit into every follower's reserved space.
  ["uncommittedBytesMax", "reserveBytes", 2],
];

function checkedLimits(config: Config): NodeLimits {
  const numberOf = (key: string) => config.valid(key) as number | undefined;
  const limits: { -readonly [name in keyof NodeLimits]: number } = { ...defaultLimits };
  for (const { key, limit } of configKeys) {
    const value = limit === undefined ? undefined : numberOf(key);
    if (limit !== undefined && value !== undefined) limits[limit.name] = value * limit.scale;
  }
  checkRatios(config, limitRatios);
  return limits;
}
