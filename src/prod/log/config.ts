import * as path from "node:path";
import { groupId, nodeId } from "../../core/base/brand.ts";
import { LogError } from "../../core/base/errors.ts";
import { second } from "../../core/base/units.ts";
import type { GroupConfig, NodeConfig, NodeLimits, PeerAddress } from "../../core/node/config.ts";
import { checkNodeConfig, defaultLimits } from "../../core/node/config.ts";
import { joinAddress, splitAddress } from "../base/address.ts";
import { escapeControls } from "../base/escape-controls.ts";
import { parsePeers } from "../base/peer-list.ts";
import { whyUnreadable } from "../base/read-file.ts";
import { didYouMean } from "../base/suggest.ts";
import { brokerKeyProblems } from "../config/broker-keys.ts";
import { readConfigFile, whyMisread } from "../config/config-file.ts";
import type { ConfigValue } from "../config/config-value.ts";
import { readValue } from "../config/config-value.ts";
import type { Environment } from "../config/environment.ts";
import { variablesOf } from "../config/environment.ts";
import { exposureOf } from "../config/exposure.ts";
import { checkOptionNames } from "../config/option-names.ts";
import type { TlsMaterial, TlsOwner } from "../tls/tls-files.ts";
import { isPem, readTls } from "../tls/tls-files.ts";
import type { ConfigKey } from "./config-keys.ts";
import { brokerKeys, configKeys } from "./config-keys.ts";

/** The sources of settings, in increasing precedence: file, environment, flags. */
export interface ConfigSources {
  readonly file?: string | undefined;
  /** By default no variables are read: pass `process.env` to use them. */
  readonly environment?: Environment | undefined;
  /** Values by key name (`httpPort`), not by their command-line spelling. */
  readonly flags?: { readonly [key: string]: string | undefined } | undefined;
}

/** A key's effective value, and the file and line, variable or flag that set it. */
export interface Setting {
  readonly key: string;
  readonly value: string;
  readonly origin: string;
}

/** A setting, and why it would be misread, if so. */
interface Given extends Setting {
  readonly why?: string;
}

export interface ServerTls {
  readonly material: TlsMaterial;
  readonly clientAuth: boolean;
}

/** The complete configuration of a server process. */
export interface ServerConfig {
  readonly node: NodeConfig;
  readonly dataDirectory: string;
  /** Undefined for plaintext. */
  readonly tls: ServerTls | undefined;
  readonly httpHost: string;
  readonly httpPort: number;
  readonly logLevel: string;
  readonly stopTimeoutMs: number;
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
  "QUORUMLOG_NAMESPACE",
  "QUORUMLOG_METADATA",
  "QUORUMLOG_LEDGERS_ROOT",
  "QUORUMLOG_TIMEOUT",
  "QUORUMLOG_PEERS",
  "QUORUMLOG_CLIENT_CA",
  "QUORUMLOG_CLIENT_CERT",
  "QUORUMLOG_CLIENT_KEY",
]);

function isPath(key: string): boolean {
  return ["path", "pem"].includes(keysByName.get(key)?.rule.kind ?? "");
}

/** A garbage file has many stray lines; a few are enough to identify it. */
const strayLinesMax = 10;
/**
 * Enough to report every key of a broker's file in one run. Suggestions for thousands of keys would be slow.
 */
const unknownKeysMax = 50;

/**
 * Reads and validates the configuration of one node.
 * @throws LogError bad-configuration, with one line per problem: key, value, origin and allowed values.
 */
export function loadConfig(sources: ConfigSources): ServerConfig {
  checkOptionNames(sources, ["file", "environment", "flags"], (name) =>
    keysByName.has(name) ? "Put it into flags." : undefined,
  );
  const problems: string[] = [];
  const warnings: string[] = [];
  const given = new Map<string, Given>();
  const brokerSettings: Setting[] = [];
  const stray =
    sources.file === undefined ? [] : takeFile(sources.file, { given, brokerSettings }, problems, warnings);
  const environment = variablesOf(sources.environment ?? {});
  takeEnvironment(environment, given, warnings);
  takeFlags(sources.flags ?? {}, given, problems);
  problems.push(...brokerKeyProblems(brokerSettings, given));
  if (environment["QUORUMLOG_PEERS"] !== undefined && !given.has("dLegerPeers"))
    warnings.push("ignoring QUORUMLOG_PEERS, which is for clients: set dLegerPeers or QUORUMLOG_VOTERS");
  for (const { key, value, origin, why } of given.values())
    if (why !== undefined) problems.push(`${key} is ${escapeControls(value)} (${origin}): ${why}`);
  const values = new Values(given, problems);
  const config = assemble(values, warnings);
  // Include the stray lines: they may explain a missing key, as in a file with the wrong encoding.
  if (problems.length > 0) {
    const retry = values.transientProblems === problems.length ? "later" : "never";
    throw new LogError("bad-configuration", [...problems, ...stray].join("\n"), { retry });
  }
  checkNodeConfig(config.node);
  return config;
}

/** @returns the warnings about stray lines, which are also added to `warnings`. */
function takeFile(
  file: string,
  { given, brokerSettings }: { readonly given: Map<string, Given>; readonly brokerSettings: Setting[] },
  problems: string[],
  warnings: string[],
): readonly string[] {
  const relative = path.relative(process.cwd(), file);
  const shown = relative === "" || relative.startsWith("..") ? file : relative;
  try {
    const { settings, stray } = readConfigFile(file, (key) => keysByName.has(key));
    const strayWarnings = stray
      .slice(0, strayLinesMax)
      .map(({ line, text }) => `${shown}:${line} sets nothing and is ignored: ${escapeControls(text)}`);
    if (stray.length > strayWarnings.length)
      strayWarnings.push(`${shown}: ${stray.length - strayWarnings.length} more lines set nothing`);
    warnings.push(...strayWarnings);
    let unknown = 0;
    for (const { key, value, written, line } of settings) {
      const origin = `${shown}:${line}`;
      const before = given.get(key);
      if (keysByName.has(key)) {
        if (before !== undefined)
          warnings.push(`${key} is set twice, at ${before.origin} and ${origin}; the later one wins`);
        const why = isPath(key) && !isPem(value) ? whyMisread(written) : undefined;
        given.set(key, why === undefined ? { key, value, origin } : { key, value: written, origin, why });
      } else if (brokerKeys.has(key)) {
        warnings.push(`${key} (${origin}) is a broker setting and is ignored`);
        brokerSettings.push({ key, value, origin });
      } else if (++unknown <= unknownKeysMax)
        problems.push(`unknown key ${escapeControls(key)} (${origin})${didYouMean(key, keysByName.keys())}`);
    }
    if (unknown > unknownKeysMax) problems.push(`${shown}: ${unknown - unknownKeysMax} more unknown keys`);
    return strayWarnings;
  } catch (error) {
    const why = whyUnreadable(error as NodeJS.ErrnoException);
    problems.push(`cannot read the configuration ${shown}: ${why}`);
    return [];
  }
}

function takeEnvironment(environment: Environment, given: Map<string, Given>, warnings: string[]): void {
  for (const name of Object.keys(environment).sort()) {
    const value = environment[name];
    if (value === undefined) continue;
    const row = keysByEnv.get(name);
    // An unknown variable may belong to a wrapper script, so it causes only a warning.
    if (row !== undefined)
      given.set(row.key, { key: row.key, value: value.trim(), origin: `variable ${name}` });
    else if (!otherEnv.has(name))
      warnings.push(`unknown variable ${name}${didYouMean(name, keysByEnv.keys())}`);
  }
}

function takeFlags(
  flags: NonNullable<ConfigSources["flags"]>,
  given: Map<string, Given>,
  problems: string[],
): void {
  for (const [key, value] of Object.entries(flags)) {
    if (value === undefined) continue;
    const row = keysByName.get(key);
    if (row === undefined) problems.push(`unknown key ${key} (flag)${didYouMean(key, keysByName.keys())}`);
    else given.set(key, { key, value: String(value).trim(), origin: `flag --${row.flag}` });
  }
}

/** Validates values against the key table, and reports each problem once. */
class Values {
  private readonly given: ReadonlyMap<string, Given>;
  private readonly problems: string[];
  /** The number of problems that may resolve on their own. */
  transientProblems = 0;

  constructor(given: ReadonlyMap<string, Given>, problems: string[]) {
    this.given = given;
    this.problems = problems;
  }

  /** @returns undefined if the key is unset and has no default, or is invalid (which is reported). */
  get(key: string): ConfigValue | undefined {
    const row = keysByName.get(key);
    const text = this.given.get(key)?.value ?? row?.fallback;
    if (row === undefined || text === undefined) return undefined;
    const value = readValue(row.rule, text);
    if (value === undefined) this.wrong(key, row.allowed);
    return value;
  }

  text(key: string): string | undefined {
    const value = this.get(key);
    return value === undefined ? undefined : String(value);
  }

  number(key: string): number | undefined {
    const value = this.get(key);
    return typeof value === "number" ? value : undefined;
  }

  wrong(key: string, allowed: string): void {
    const { value, origin } = this.setting(key);
    const shown = isPem(value) ? "given" : escapeControls(JSON.stringify(value));
    const problem = `${key} is ${shown} (${origin}); allowed: ${allowed}`;
    if (!this.problems.includes(problem)) this.problems.push(problem);
  }

  /** Reports an error whose message already names the key. */
  report({ message, retry }: LogError): void {
    this.problems.push(message);
    if (retry === "later") this.transientProblems += 1;
  }

  /** The key's configured value, or its default. */
  setting(key: string): Setting {
    return this.given.get(key) ?? { key, value: keysByName.get(key)?.fallback ?? "", origin: "default" };
  }

  missing(key: string, since = ""): void {
    const row = keysByName.get(key);
    this.problems.push(
      `${key} is not set${since}; allowed: ${row?.allowed} (file, variable ${row?.env} or flag --${row?.flag})`,
    );
  }

  isGiven(key: string): boolean {
    return this.given.has(key);
  }
}

function assemble(values: Values, warnings: string[]): ServerConfig {
  const peers = parsePeers(values.text("dLegerPeers") ?? "") ?? [];
  const self = values.text("dLegerSelfId");
  if (self === undefined && !values.isGiven("dLegerSelfId")) values.missing("dLegerSelfId");
  checkPeers(values, peers, self);
  const own = peers.find((peer) => peer.node === self);
  const address = own === undefined ? { host: "127.0.0.1", port: 0 } : splitAddress(own.address);
  const listenHost = values.text("listenHost") ?? address.host;
  const httpPort = values.number("httpPort") ?? address.port + 1_000;
  const httpHost = values.text("httpHost") ?? "127.0.0.1";
  if (httpPort > 65_535) values.wrong("httpPort", "a whole number from 1 to 65535");
  if (httpPort === address.port) values.wrong("httpPort", "a port other than the node's own in dLegerPeers");
  const joins = values.get("join") === true;
  const tls = tlsOf(values, own && { node: own.node, host: address.host, dials: joins || peers.length > 1 });
  if (!tlsKeys.some((key) => values.isGiven(key)))
    checkHosts(
      values,
      [
        [values.isGiven("listenHost") ? "listenHost" : "dLegerPeers", listenHost],
        ["httpHost", httpHost],
      ],
      warnings,
    );
  const limits = checkedLimits(values);
  const group = values.text("dLegerGroup");
  return {
    node: {
      self: nodeId(own?.node ?? "unknown"),
      processId: process.pid,
      listen: own === undefined ? "" : joinAddress(listenHost, address.port),
      groups: [
        {
          group: groupId(group ?? "unknown"),
          peers,
          directory: groupDirectory,
          forceBootstrap: values.get("bootstrap") === true,
          ...(joins && { join: true }),
          ...retentionOf(values),
        },
      ],
      readOnly: values.get("readOnly") === true,
      limits,
    },
    tls,
    dataDirectory: values.text("storePathRootDir") ?? `data/${self}`,
    httpHost,
    httpPort,
    logLevel: values.text("logLevel") ?? "info",
    stopTimeoutMs: values.number("stopTimeoutMs") ?? 5_000,
    settings: configKeys.map(({ key }) => values.setting(key)),
    warnings,
  };
}

/** All entries are retained unless a retention key is set. */
function retentionOf(values: Values): Pick<GroupConfig, "keeping"> {
  const hours = values.number("retentionHours") ?? 0;
  const bytes = values.number("retentionBytes") ?? 0;
  if (hours === 0 && bytes === 0) return {};
  return {
    keeping: { ...(hours > 0 && { ageMax: hours * 3_600 * second }), ...(bytes > 0 && { bytesMax: bytes }) },
  };
}

function checkPeers(values: Values, peers: readonly PeerAddress[], self: string | undefined): void {
  if (peers.length === 0) return;
  const ids = peers.map((peer) => peer.node as string);
  if (new Set(ids).size < ids.length) values.wrong("dLegerPeers", "each id once");
  else if (new Set(peers.map((peer) => peer.address)).size < ids.length)
    values.wrong("dLegerPeers", "each address once");
  // A joining node need not list all members.
  else if (![1, 2, 3, 5, 7].includes(ids.length) && values.get("join") !== true)
    values.wrong("dLegerPeers", "1, 2, 3, 5 or 7 voters");
  if (self !== undefined && !ids.includes(self))
    values.wrong("dLegerSelfId", `one of the ids in dLegerPeers (${ids.join(", ")})`);
}

const tlsKeys = ["tlsCert", "tlsKey", "tlsCa"] as const;

/** The three TLS keys must be set together. Reports any problem and then returns undefined. */
function tlsOf(values: Values, owner: TlsOwner | undefined): ServerTls | undefined {
  const clientAuth = values.get("tlsClientAuth") !== false;
  const given = tlsKeys.filter((key) => values.isGiven(key));
  if (given.length === 0) return undefined;
  const missing = tlsKeys.filter((key) => !values.isGiven(key));
  for (const key of missing) values.missing(key, `, since ${given.join(" and ")} is given`);
  const wrong = given.some((key) => values.get(key) === undefined);
  if (missing.length > 0 || wrong) return undefined;
  const own = { cert: values.setting("tlsCert"), key: values.setting("tlsKey") };
  try {
    return { material: readTls({ ca: values.setting("tlsCa"), own }, owner), clientAuth };
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    values.report(error);
    return undefined;
  }
}

function checkHosts(values: Values, hosts: readonly (readonly [string, string])[], warnings: string[]): void {
  const allowInsecure = values.get("allowInsecure") === true;
  for (const [key, host] of hosts) {
    const exposure = exposureOf({ key, host, hasTls: false, allowInsecure });
    if (exposure?.allowed !== undefined) values.wrong(key, exposure.allowed);
    else if (exposure !== undefined) warnings.push(exposure.warning);
  }
}

/** Pairs of limits that must satisfy `low * ratio <= high`. */
const limitRatios: readonly (readonly [low: string, high: string, ratio: number])[] = [
  ["heartBeatTimeIntervalMs", "electionTimeoutMsMin", 2],
  ["electionTimeoutMsMin", "electionTimeoutMsMax", 1],
  ["reconnectDelayMsMin", "reconnectDelayMsMax", 1],
  ["reserveBytes", "segmentBytes", 2],
  // When a leader's unsynced backlog is full, at least half of it is committed, and the leader then transfers
  // leadership.
  ["uncommittedBytesMax", "unsyncedBytesMax", 2],
  // The entries that precede a new leader's no-op must fit into every follower's reserved space.
  ["uncommittedBytesMax", "reserveBytes", 2],
];

function checkedLimits(values: Values): NodeLimits {
  const limits: { -readonly [name in keyof NodeLimits]: number } = { ...defaultLimits };
  for (const { key, limit } of configKeys) {
    const value = limit === undefined ? undefined : values.number(key);
    if (limit !== undefined && value !== undefined) limits[limit.name] = value * limit.scale;
  }
  for (const [low, high, ratio] of limitRatios) {
    const [below, above] = [values.number(low), values.number(high)];
    if (below === undefined || above === undefined || below * ratio <= above) continue;
    const share = ratio === 1 ? "at most" : "at most half of";
    values.wrong(low, `${share} ${high}, which is ${above}`);
  }
  return limits;
}
