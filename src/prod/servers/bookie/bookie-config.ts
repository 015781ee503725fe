import * as os from "node:os";
import type { Release } from "../../../core/base/releases.ts";
import { defaultUsageLimits, type UsageLimits } from "../../../core/ledger/bookie/store/disk-space.ts";
import { isBookieId } from "../../../core/ledger/metadata/ledger-metadata.ts";
import type { StoreLimits } from "../../../core/storage/options.ts";
import { joinAddress } from "../../platform/process/address.ts";
import { readApacheConfig } from "../../runtime/config/apache-config.ts";
import { checkDurability } from "../../runtime/config/durability.ts";
import { bookkeeperKeys } from "../../runtime/config/keys/bookkeeper-keys.ts";
import { type Machine, thisMachine } from "../../runtime/config/machine.ts";
import type { ConfigReader } from "../../runtime/config/reader.ts";
import {
  advisory,
  directoryList,
  fraction,
  hostName,
  oneDirectory,
  type Rules,
  serverList,
  textThat,
  trueOrFalse,
  type ValuesOf,
  wholeNumber,
} from "../../runtime/config/rules.ts";
import { holdRules, logRules } from "../../runtime/config/service-keys.ts";
import { refuseForeignStorageKeys } from "../../runtime/config/storage-keys.ts";
import { bookieDirectories } from "./bookie-directories.ts";
import { type BookieSecurity, readBookieSecurity, securityRules } from "./bookie-security.ts";

/** Where a cluster of bookies keeps its metadata. */
export interface MetadataLocation {
  readonly zkServers: string;
  readonly ledgersRoot: string;
}

/** The supported settings of a bookie's configuration file. */
export interface BookieSettings extends MetadataLocation, BookieSecurity {
  readonly zkTimeoutMs: number;
  /** Where a release that ignored `metadataServiceUri` may have registered this bookie, and the cluster id in its cookie. */
  readonly formerMetadata?: (MetadataLocation & { readonly instanceId: string }) | undefined;
  /** The name of the bookie in the metadata: `bookieId`, or its advertised address. */
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly advertised: string;
  readonly journalDirectory: string;
  /** The ledger directory that holds the cookie and the checkpoint. */
  readonly ledgerDirectory: string;
  readonly extraLedgerDirectories: readonly string[];
  readonly usage: UsageLimits;
  /** For the journal. */
  readonly storeLimits?: StoreLimits;
  /** 0 disables HTTP. */
  readonly httpPort: number;
  readonly collectIntervalMs: number;
  readonly checkpointIntervalMs: number;
  /** 0 disables the scrub. */
  readonly scrubIntervalSeconds: number;
  readonly scrubBytesPerSecond: number;
  readonly readOnly: boolean;
  /** Whether this bookie re-replicates entries that other bookies have lost. */
  readonly repairs: boolean;
  /** A bookie that is down for longer is considered lost. */
  readonly lostAfterSeconds: number;
  /** How long an idle writer has to replace a lost bookie before its ledger is closed. */
  readonly openLedgerGraceMs: number;
  /** The interval between audits of all ledgers, including those that were verified before. 0 disables them. */
  readonly fullAuditSeconds: number;
  readonly logLevel: string;
  readonly compatibleWith?: Release | undefined;
  readonly warnings: readonly string[];
}

const zkServers = serverList("localhost:2181", 2_181, ",");
const isZnode = (value: string): boolean => /^(\/[^/\s]+)+$/.test(value);

/** Ignores the layout in the scheme, because the cluster's `LAYOUT` znode defines it. */
function locationOfUri(uri: string): MetadataLocation | undefined {
  const form = /^zk(?:\+(?:null|flat|hierarchical|longhierarchical))?:\/\/([^/]+)(\/.*?)\/?$/i;
  const [, hosts = "", ledgersRoot = ""] = form.exec(uri) ?? [];
  const servers = zkServers.parse(hosts);
  return servers !== undefined && isZnode(ledgersRoot) ? { zkServers: servers, ledgersRoot } : undefined;
}

const rules = {
  metadataServiceUri: textThat(
    (text) => locationOfUri(text) !== undefined,
    "zk+hierarchical://host:port;host:port/path",
  ),
  zkServers,
  zkTimeout: wholeNumber(100, 600_000, 10_000),
  zkLedgersRootPath: textThat(isZnode, "the path of a znode", "/ledgers"),
  bookiePort: wholeNumber(1, 65_535, 3_181),
  bookieId: textThat((text) => text === "" || isBookieId(text), "up to 255 letters, digits and . : _ -", ""),
  advertisedAddress: hostName(),
  listenHost: hostName(),
  journalDirectory: oneDirectory,
  journalDirectories: oneDirectory,
  ledgerDirectories: directoryList,
  indexDirectories: directoryList,
  diskUsageThreshold: fraction(defaultUsageLimits.full),
  diskUsageLwmThreshold: advisory(fraction(defaultUsageLimits.lowWater)),
  diskUsageWarnThreshold: advisory(fraction(defaultUsageLimits.warn)),
  codahaleStatsHttpPort: wholeNumber(0, 65_535, 0),
  gcWaitTime: wholeNumber(100, 2_000_000_000, 900_000),
  flushInterval: wholeNumber(10, 2_000_000_000, 10_000),
  localScrubInterval: wholeNumber(0, 100_000_000, 86_400),
  scrubBytesPerSecond: wholeNumber(65_536, 10_000_000_000, 8_388_608),
  forceReadOnlyBookie: trueOrFalse(false),
  autoRecoveryDaemonEnabled: trueOrFalse(true),
  lostBookieRecoveryDelay: wholeNumber(0, 10_000_000, 300),
  openLedgerRereplicationGracePeriod: wholeNumber(0, 2_000_000_000, 30_000),
  auditorPeriodicCheckInterval: wholeNumber(0, 1_000_000_000, 604_800),
  ...securityRules,
  ...logRules,
  ...holdRules,
} satisfies Rules;

type Config = ConfigReader<ValuesOf<typeof rules>>;

/** The keys that a bookie honours. */
export const bookieKeys: readonly string[] = Object.keys(rules);

/** @throws LogError bad-configuration, with one line per problem. */
export function loadBookieSettings(
  file: string,
  readOnly = false,
  machine: Machine = thisMachine(),
): BookieSettings {
  const config = readApacheConfig(file, rules, bookkeeperKeys, machine.environment);
  const advertised = config.get("advertisedAddress") || os.hostname();
  const host = config.get("listenHost") || advertised;
  const port = config.get("bookiePort");
  const address = joinAddress(advertised, port);
  const { cookie, ...directories } = bookieDirectories(config, address, machine);
  const hostKey = config.has("listenHost") ? "listenHost" : "advertisedAddress";
  const settings: BookieSettings = {
    ...readBookieSecurity(
      config,
      advertised,
      config.valid(hostKey) === undefined ? undefined : { key: hostKey, host },
    ),
    ...metadataOf(config, cookie?.instanceId),
    ...directories,
    id: idOf(config, address, cookie?.bookieHost),
    usage: usageOf(config),
    zkTimeoutMs: config.get("zkTimeout"),
    host,
    port,
    advertised,
    httpPort: config.get("codahaleStatsHttpPort"),
    collectIntervalMs: config.get("gcWaitTime"),
    checkpointIntervalMs: config.get("flushInterval"),
    scrubIntervalSeconds: config.get("localScrubInterval"),
    scrubBytesPerSecond: config.get("scrubBytesPerSecond"),
    readOnly: config.get("forceReadOnlyBookie") || readOnly,
    repairs: config.get("autoRecoveryDaemonEnabled"),
    lostAfterSeconds: config.get("lostBookieRecoveryDelay"),
    openLedgerGraceMs: config.get("openLedgerRereplicationGracePeriod"),
    fullAuditSeconds: config.get("auditorPeriodicCheckInterval"),
    logLevel: config.get("logLevel"),
    compatibleWith: config.get("compatibleWith") || undefined,
    warnings: config.warnings,
  };
  const journalKey = config.has("journalDirectories") ? "journalDirectories" : "journalDirectory";
  const { journalDirectory } = settings;
  const ledgerDirectories = [settings.ledgerDirectory, ...settings.extraLedgerDirectories];
  checkDurability(config, { [journalKey]: [journalDirectory], ledgerDirectories }, [host, advertised]);
  refuseForeignStorageKeys(config, "a bookie", [journalDirectory, ...ledgerDirectories]);
  config.check();
  return settings;
}

/** Earlier releases ignored `bookieId`, and ledgers know such a bookie by its address. */
function idOf(config: Config, address: string, recorded: string | undefined): string {
  const wanted = config.get("bookieId") || address;
  if (wanted === address || recorded !== address) return wanted;
  const remedy = "To rename it, decommission it and start it with empty directories";
  config.warn(
    `${config.named("bookieId")}, but this bookie joined the cluster as ${address} and keeps that id. ${remedy}`,
  );
  return address;
}

/** As in BookKeeper, `metadataServiceUri` overrides the two older keys. */
function metadataOf(
  config: Config,
  instanceId: string | undefined,
): Pick<BookieSettings, "zkServers" | "ledgersRoot" | "formerMetadata"> {
  const older = { zkServers: config.get("zkServers"), ledgersRoot: config.get("zkLedgersRootPath") };
  const location = locationOfUri(config.get("metadataServiceUri")) ?? older;
  if (location.zkServers === older.zkServers && location.ledgersRoot === older.ledgersRoot) return location;
  for (const key of ["zkServers", "zkLedgersRootPath"] as const)
    if (config.has(key)) config.warn(`${config.named(key)}, but metadataServiceUri overrides it`);
  return { ...location, formerMetadata: instanceId === undefined ? undefined : { ...older, instanceId } };
}

/** The other two thresholds cannot exceed `diskUsageThreshold`. Earlier releases accepted any value, so this only warns. */
function usageOf(config: Config): UsageLimits {
  const full = config.get("diskUsageThreshold");
  const capped = (key: "diskUsageLwmThreshold" | "diskUsageWarnThreshold"): number => {
    if (config.has(key) && config.get(key) > full)
      config.warn(`${config.named(key)}, which is above diskUsageThreshold: using ${full}`);
    return Math.min(full, config.get(key));
  };
  const lowWater = config.has("diskUsageLwmThreshold") ? capped("diskUsageLwmThreshold") : full;
  return { warn: capped("diskUsageWarnThreshold"), full, lowWater };
}
