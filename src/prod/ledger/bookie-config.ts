import * as os from "node:os";
import { joinAddress } from "../base/address.ts";
import { ApacheConfig } from "../config/apache-config.ts";
import type { Rule } from "../config/apache-rules.ts";
import {
  anyText,
  hostName,
  oneDirectory,
  serverList,
  trueOrFalse,
  wholeNumber,
} from "../config/apache-rules.ts";
import { exposureOf } from "../config/exposure.ts";
import { bookkeeperKeys } from "../config/keys/bookkeeper-keys.ts";
import type { Machine } from "../config/machine.ts";
import { thisMachine } from "../config/machine.ts";
import { logRules } from "../config/service-keys.ts";
import { bookieDirectories } from "./bookie-directories.ts";

/** Where a cluster of bookies keeps its metadata. */
export interface MetadataLocation {
  readonly zkServers: string;
  readonly ledgersRoot: string;
}

/** The supported settings of a bookie's configuration file. */
export interface BookieSettings extends MetadataLocation {
  readonly zkTimeoutMs: number;
  /** Where a release that ignored `metadataServiceUri` may have registered this bookie, and the cluster id in its cookie. */
  readonly formerMetadata?: (MetadataLocation & { readonly instanceId: string }) | undefined;
  readonly host: string;
  readonly port: number;
  readonly advertised: string;
  readonly journalDirectory: string;
  readonly ledgerDirectory: string;
  /** 0 disables HTTP. */
  readonly httpPort: number;
  readonly collectIntervalMs: number;
  readonly checkpointIntervalMs: number;
  readonly readOnly: boolean;
  /** Whether this bookie re-replicates entries that other bookies have lost. */
  readonly repairs: boolean;
  /** A bookie that is down for longer is considered lost. */
  readonly lostAfterSeconds: number;
  readonly logLevel: string;
  readonly warnings: readonly string[];
}

const zkServers = serverList("localhost:2181", 2_181, ",");
const isZnode = (value: string): boolean => /^(\/[^/\s]+)+$/.test(value);

/** Ignores the layout in the scheme, because the cluster's `LAYOUT` znode defines it. */
function locationOfUri(uri: string): MetadataLocation | undefined {
  const form = /^zk(?:\+(?:null|flat|hierarchical|longhierarchical))?:\/\/([^/]+)(\/.*?)\/?$/i;
  const [, hosts = "", ledgersRoot = ""] = form.exec(uri) ?? [];
  const servers = zkServers.normalise?.(hosts) ?? "";
  return zkServers.fits(servers) && isZnode(ledgersRoot) ? { zkServers: servers, ledgersRoot } : undefined;
}

const rules = {
  metadataServiceUri: {
    fallback: "",
    allowed: "zk+hierarchical://host:port;host:port/path",
    fits: (value) => locationOfUri(value) !== undefined,
  },
  zkServers,
  zkTimeout: wholeNumber(100, 600_000, 10_000),
  zkLedgersRootPath: { fallback: "/ledgers", allowed: "the path of a znode", fits: isZnode },
  bookiePort: wholeNumber(1, 65_535, 3_181),
  bookieId: anyText(""),
  advertisedAddress: hostName(""),
  listenHost: hostName(""),
  journalDirectory: oneDirectory,
  journalDirectories: oneDirectory,
  ledgerDirectories: oneDirectory,
  indexDirectories: oneDirectory,
  codahaleStatsHttpPort: wholeNumber(0, 65_535, 0),
  gcWaitTime: wholeNumber(100, 2_000_000_000, 900_000),
  flushInterval: wholeNumber(10, 2_000_000_000, 10_000),
  forceReadOnlyBookie: trueOrFalse,
  autoRecoveryDaemonEnabled: { ...trueOrFalse, fallback: "true" },
  lostBookieRecoveryDelay: wholeNumber(0, 10_000_000, 300),
  allowInsecure: trueOrFalse,
  ...logRules,
} satisfies { readonly [key: string]: Rule };

type Config = ApacheConfig<keyof typeof rules>;

/** The keys that a bookie honours. */
export const bookieKeys: readonly string[] = Object.keys(rules);

/** @throws LogError bad-configuration, with one line per problem. */
export function loadBookieSettings(
  file: string,
  readOnly = false,
  machine: Machine = thisMachine(),
): BookieSettings {
  const config: Config = new ApacheConfig(file, rules, bookkeeperKeys, machine.environment);
  const advertised = config.value("advertisedAddress") || os.hostname();
  const host = config.value("listenHost") || advertised;
  const port = config.number("bookiePort");
  const id = joinAddress(advertised, port);
  if (![id, ""].includes(config.value("bookieId")))
    config.refuse("bookieId", `A bookie's id is advertisedAddress:bookiePort, here ${id}. Remove this line.`);
  const { cookie, ...directories } = bookieDirectories(config, id, machine);
  const settings: BookieSettings = {
    ...metadataOf(config, cookie?.instanceId),
    ...directories,
    zkTimeoutMs: config.number("zkTimeout"),
    host,
    port,
    advertised,
    httpPort: config.number("codahaleStatsHttpPort"),
    collectIntervalMs: config.number("gcWaitTime"),
    checkpointIntervalMs: config.number("flushInterval"),
    readOnly: config.flag("forceReadOnlyBookie") || readOnly,
    repairs: config.flag("autoRecoveryDaemonEnabled"),
    lostAfterSeconds: config.number("lostBookieRecoveryDelay"),
    logLevel: config.value("logLevel"),
    warnings: config.warnings,
  };
  checkExposure(config, host);
  config.check();
  return settings;
}

/** As in BookKeeper, `metadataServiceUri` overrides the two older keys. */
function metadataOf(
  config: Config,
  instanceId: string | undefined,
): Pick<BookieSettings, "zkServers" | "ledgersRoot" | "formerMetadata"> {
  const older = { zkServers: config.value("zkServers"), ledgersRoot: config.value("zkLedgersRootPath") };
  const location = locationOfUri(config.value("metadataServiceUri")) ?? older;
  if (location.zkServers === older.zkServers && location.ledgersRoot === older.ledgersRoot) return location;
  for (const key of ["zkServers", "zkLedgersRootPath"] as const)
    if (config.has(key)) config.warnings.push(`${config.named(key)}, but metadataServiceUri overrides it`);
  return { ...location, formerMetadata: instanceId === undefined ? undefined : { ...older, instanceId } };
}

function checkExposure(config: Config, host: string): void {
  const key = config.has("listenHost") ? "listenHost" : "advertisedAddress";
  const exposure = exposureOf({ key, host, hasTls: false, allowInsecure: config.flag("allowInsecure") });
  if (exposure?.allowed !== undefined)
    config.refuse(
      key,
      `Refusing to listen on ${host} without encryption or authentication. ` +
        `Set ${key}=127.0.0.1, or allowInsecure=true.`,
    );
  else if (exposure !== undefined) config.warnings.push(exposure.warning);
}
