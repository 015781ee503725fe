import type { Release } from "../../../core/base/releases.ts";
import type { ConsumerSettings } from "../../../core/broker/consume/consumer-settings.ts";
import type { MessagingSettings } from "../../../core/broker/messaging-settings.ts";
import type { OperationSettings } from "../../../core/broker/operation-settings.ts";
import type { PeerAddress } from "../../../core/node/config.ts";
import type { StoreLimits } from "../../../core/storage/options.ts";
import { splitAddress } from "../../platform/process/address.ts";
import { parsePeers } from "../../platform/process/peer-list.ts";
import type { ServerTls } from "../../platform/tls/tls-files.ts";
import { readApacheConfig } from "../../runtime/config/apache-config.ts";
import { checkDurability } from "../../runtime/config/durability.ts";
import { checkClientAuth } from "../../runtime/config/exposure.ts";
import { raftOnly, rocketmqBrokerKeys } from "../../runtime/config/keys/rocketmq-keys.ts";
import { type Machine, thisMachine } from "../../runtime/config/machine.ts";
import type { ConfigReader } from "../../runtime/config/reader.ts";
import {
  apachePath,
  hostName,
  oneDirectory,
  oneOf,
  peerList,
  type Rule,
  textThat,
  trueOrFalse,
  type ValuesOf,
  wholeNumber,
} from "../../runtime/config/rules.ts";
import {
  drainSecondsMax,
  drainVariable,
  holdRules,
  httpRules,
  logRules,
  type ServiceSettings,
  serviceSettingsOf,
} from "../../runtime/config/service-keys.ts";
import { refuseForeignStorageKeys } from "../../runtime/config/storage-keys.ts";
import { readTiming, type Timing, timingRules } from "../../runtime/config/timing-keys.ts";
import { readServerTls, servingOn, tlsRules } from "../../runtime/config/tls-settings.ts";
import { type AclSettings, aclRules, readAclSettings } from "./access/acl-settings.ts";
import { consumerRules, consumerSettingsOf } from "./consumer-config.ts";
import { messagingRules, messagingSettingsOf } from "./messaging-config.ts";
import { nameServersOf, nameServersRule } from "./port-config.ts";
import { storeDirectory } from "./store-directory.ts";

/** The supported settings of a broker's configuration file. */
export interface BrokerSettings extends ServiceSettings {
  readonly cluster: string;
  readonly name: string;
  readonly port: number;
  /** The address that clients connect to. */
  readonly host: string;
  readonly nameServers: readonly string[];
  readonly directory: string;
  /** The directory of a legacy broker's commit log, if there is one. */
  readonly commitLog: string;
  /** Whether to import that log even if consumers will miss some of its messages. */
  readonly acceptsImportLoss: boolean;
  readonly consumers: ConsumerSettings;
  /** The longest delay of a message. */
  readonly delayMsMax: number;
  readonly self: string;
  readonly peers: readonly PeerAddress[];
  /** Applies to all of the broker's ports. */
  readonly tls: ServerTls | undefined;
  readonly acl?: AclSettings | undefined;
  /** How long finished messages are retained. With `operation.expiresUnfinished`, all others too. */
  readonly retentionHours: number;
  /** 0 for no limit. */
  readonly retentionBytes: number;
  /** For how long a stopping broker may keep forwarding. */
  readonly drainSeconds: number;
  readonly messaging: MessagingSettings;
  readonly operation: OperationSettings;
  /** The port of the VIP channel, unless it is disabled. */
  readonly vipPort: number | undefined;
  /** `diskSpaceWarningLevelRatio`, if it is set. */
  readonly diskPercentMax: number | undefined;
  readonly timing?: Timing;
  readonly storeLimits?: StoreLimits;
  readonly compatibleWith?: Release | undefined;
  readonly warnings: readonly string[];
}

/**
 * The rule for a broker group's name. It must remain a valid Raft group name with a legacy commit log's
 * digest appended.
 */
const groupName = (fallback: string): Rule<string> =>
  textThat(
    /^[A-Za-z0-9][\w-]{0,47}$/,
    "at most 48 letters, digits, _ and -, starting with a letter or digit",
    fallback,
  );

/** RocketMQ's keys that we support, plus quorumlog's own. */
const rules = {
  brokerClusterName: textThat(/^[\w-]{1,127}$/, "letters, digits, _ and -", "DefaultCluster"),
  brokerName: groupName("RaftNode00"),
  brokerIP1: hostName("127.0.0.1"),
  bindAddress: hostName("0.0.0.0"),
  listenPort: wholeNumber(1, 65_535, 10_911),
  namesrvAddr: nameServersRule,
  storePathRootDir: apachePath("a directory", (text) => !/\t/.test(text)),
  storePathCommitLog: oneDirectory,
  storePathDLedgerCommitLog: oneDirectory,
  acceptImportLoss: trueOrFalse(false),
  brokerId: wholeNumber(-1, 1_000_000, 0),
  brokerRole: oneOf(["ASYNC_MASTER", "SYNC_MASTER", "SLAVE"], "ASYNC_MASTER"),
  totalReplicas: wholeNumber(1, 255, 1),
  inSyncReplicas: wholeNumber(1, 255, 1),
  minInSyncReplicas: wholeNumber(1, 255, 1),
  dLegerSelfId: textThat(/^n\d{1,4}$/, "n and a number, such as n0", "n0"),
  dLegerPeers: peerList("n0-127.0.0.1:40911"),
  enableDLegerCommitLog: trueOrFalse(true),
  dLegerGroup: groupName(""),
  finishedRetentionHours: wholeNumber(1, 87_600, 72),
  fileReservedTime: wholeNumber(1, 87_600, 72),
  retentionBytes: wholeNumber(0, Number.MAX_SAFE_INTEGER, 0),
  autoCreateTopicEnable: trueOrFalse(true),
  brokerPermission: wholeNumber(0, 7, 6),
  diskSpaceWarningLevelRatio: wholeNumber(1, 100, 90),
  vipChannelEnabled: trueOrFalse(true),
  drainSeconds: wholeNumber(0, drainSecondsMax, 5),
  ...aclRules,
  ...messagingRules,
  ...tlsRules,
  ...consumerRules,
  ...timingRules,
  ...logRules,
  ...holdRules,
  ...httpRules,
};

type Config = ConfigReader<ValuesOf<typeof rules>>;

/** The keys that a broker honours. */
export const brokerSettingKeys: readonly string[] = Object.keys(rules);

/**
 * @param nameServers overrides `namesrvAddr`.
 * @throws LogError bad-configuration, with one line per problem.
 */
export function loadBrokerSettings(
  file: string,
  machine: Machine = thisMachine(),
  nameServers?: string,
): BrokerSettings {
  const config = readApacheConfig(file, rules, rocketmqBrokerKeys, machine.environment);
  if (nameServers !== undefined) config.set({ key: "namesrvAddr", value: nameServers, origin: "option -n" });
  const drainSeconds = machine.environment[drainVariable]?.trim();
  if (drainSeconds && !config.has("drainSeconds"))
    config.set({ key: "drainSeconds", value: drainSeconds, origin: `variable ${drainVariable}` });
  const peers = parsePeers(config.get("dLegerPeers")) ?? [];
  const self = config.get("dLegerSelfId");
  const name = config.get("brokerName");
  const host = config.get("brokerIP1");
  const own = peers.filter(({ node }) => node === self);
  if (own.length === 0) config.problem(`dLegerSelfId is ${self}; allowed: one of dLegerPeers`);
  if (![host, "0.0.0.0"].includes(config.get("bindAddress")))
    config.refuse("bindAddress", `A broker listens on brokerIP1, here ${host}. Set that key instead.`);
  checkReplication(config, peers.length);
  const group = config.get("dLegerGroup");
  if (group !== "" && group !== name)
    config.warn(
      `dLegerGroup is ${group} and is ignored: the group is named after the broker, as RocketMQ recommends`,
    );
  const listeners = [
    { key: "brokerIP1", host },
    ...own.map(({ address }) => ({ key: "dLegerPeers", host: splitAddress(address).host })),
  ];
  const tls = readServerTls(config, servingOn(listeners, self, true));
  const settings = {
    ...serviceSettingsOf(config),
    timing: readTiming(config),
    compatibleWith: config.get("compatibleWith") || undefined,
    cluster: config.get("brokerClusterName"),
    name,
    port: config.get("listenPort"),
    host,
    nameServers: nameServersOf(config, machine.environment),
    ...storeDirectory(config, { name, self }, machine),
    acceptsImportLoss: config.get("acceptImportLoss"),
    consumers: consumerSettingsOf(config),
    delayMsMax: config.get("timerMaxDelaySec") * 1_000,
    self,
    peers,
    tls,
    acl: readAclSettings(config, config.get("aclEnable"), file, machine.environment),
    retentionBytes: config.get("retentionBytes"),
    retentionHours: retentionHoursOf(config),
    drainSeconds: config.get("drainSeconds"),
    messaging: messagingSettingsOf(config, config.get("brokerClusterName")),
    diskPercentMax: config.has("diskSpaceWarningLevelRatio")
      ? config.get("diskSpaceWarningLevelRatio")
      : undefined,
    warnings: config.warnings,
  };
  if (settings.acl === undefined) checkClientAuth(config, { key: "brokerIP1", host }, tls);
  checkDurability(
    config,
    { storePathRootDir: [settings.directory] },
    listeners.map(({ host }) => host),
  );
  refuseForeignStorageKeys(config, "a broker", [settings.directory]);
  config.check();
  return { ...settings, operation: operationOf(config, settings), vipPort: vipPortOf(config, settings) };
}

/** RocketMQ's key is a limit for all messages, so it has an effect only if the operator has set it. */
function retentionHoursOf(config: Config): number {
  if (!config.has("fileReservedTime")) return config.get("finishedRetentionHours");
  if (config.has("finishedRetentionHours"))
    config.refuse(
      "fileReservedTime",
      "It deletes all messages, and finishedRetentionHours only finished ones. Remove one of the two.",
    );
  return config.get("fileReservedTime");
}

function operationOf(
  config: Config,
  {
    nameServers,
    directory,
    retentionHours,
  }: Pick<BrokerSettings, "nameServers" | "directory" | "retentionHours">,
): OperationSettings {
  // A TLS key may hold the private key itself.
  const shown = brokerSettingKeys.filter((key) => !Object.hasOwn(tlsRules, key));
  return {
    createsTopics: config.get("autoCreateTopicEnable"),
    permission: config.get("brokerPermission"),
    expiresUnfinished: config.has("fileReservedTime"),
    config: {
      ...Object.fromEntries(shown.map((key) => [key, config.setting(key).value])),
      namesrvAddr: nameServers.join(";"),
      storePathRootDir: directory,
      fileReservedTime: String(retentionHours),
      finishedRetentionHours: String(retentionHours),
    },
  };
}

/** The VIP channel must not take the port of a server that the file names, which may be down now. */
function vipPortOf(
  config: Config,
  { port, peers, nameServers }: Pick<BrokerSettings, "port" | "peers" | "nameServers">,
): number | undefined {
  const vipPort = port - 2;
  if (!config.get("vipChannelEnabled") || vipPort < 1) return undefined;
  const named = [...nameServers, ...peers.map(({ address }) => address)];
  if (!named.some((address) => splitAddress(address).port === vipPort)) return vipPort;
  config.warn(`the VIP channel is not available: its port, ${vipPort}, is in namesrvAddr or dLegerPeers`);
  return undefined;
}

/** Keys of master/slave replication are accepted where the Raft group gives at least what they ask for. */
function checkReplication(config: Config, members: number): void {
  const isEnabled = config.get("enableDLegerCommitLog");
  if (!isEnabled && members > 1)
    config.refuse("enableDLegerCommitLog", "The members of dLegerPeers always replicate. Set it to true.");
  else if (!isEnabled)
    config.warn("enableDLegerCommitLog is false and is ignored: this broker always uses a replicated log");
  // With several members, the election assigns the role and id, as in RocketMQ.
  const singleMemberReason = `This broker would run as the only member of its group. ${raftOnly}`;
  if (config.get("brokerRole") !== "ASYNC_MASTER" && members === 1)
    config.refuse("brokerRole", singleMemberReason);
  if (config.get("brokerId") > 0 && members === 1) config.refuse("brokerId", singleMemberReason);
  const majority = Math.floor(members / 2) + 1;
  const given = { totalReplicas: members, inSyncReplicas: majority, minInSyncReplicas: majority };
  for (const key of ["totalReplicas", "inSyncReplicas", "minInSyncReplicas"] as const)
    if (config.get(key) > given[key])
      config.refuse(
        key,
        `A message is acknowledged once ${majority} of ${members} members have it. ${raftOnly}`,
      );
}
