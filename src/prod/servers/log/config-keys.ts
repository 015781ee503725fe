import type { Release } from "../../../core/base/releases.ts";
import { sessionsCeiling } from "../../../core/commitlog/limits.ts";
import { defaultLimits, type NodeLimits } from "../../../core/node/config.ts";
import { segmentHeaderBytes } from "../../../core/storage/format/format.ts";
import { defaultGroup, defaultPeers } from "../../platform/process/defaults.ts";
import {
  nodePath,
  nodePem,
  optional,
  peerList,
  type Rule,
  type RulesOf,
  textThat,
  trueOrFalse,
  wholeNumber,
} from "../../runtime/config/rules.ts";
import { holdRule, logRules } from "../../runtime/config/service-keys.ts";
import { timingSettings } from "../../runtime/config/timing-keys.ts";

type LimitName = Exclude<keyof NodeLimits, "snapshotReadBytes"> & string;

/** One configuration key: its sources, its allowed values and its description. */
export interface ConfigKey {
  readonly key: string;
  /** Its environment variable and its flag (without the dashes). */
  readonly env: string;
  readonly flag: string;
  /** The default. Undefined if the key is required or is derived from others. */
  readonly fallback: string | undefined;
  /** The allowed values, in words. */
  readonly allowed: string;
  readonly rule: Rule<unknown>;
  readonly doc: string;
  /** The core limit that this key sets, and the factor from the key's unit to the limit's. */
  readonly limit?: { readonly name: LimitName; readonly scale: number };
}

const host = (fallback: string): Rule<string> =>
  textThat(/^[A-Za-z0-9.:_-]{1,253}$/, "a host name or an address", fallback);

const selfId: Rule<string | undefined> = {
  ...optional(
    textThat(
      /^[A-Za-z0-9][A-Za-z0-9._]{0,31}$/,
      "an id in dLegerPeers: 1 to 32 letters, digits, '.' or '_', starting with a letter or digit",
    ),
  ),
  explain: (text) =>
    text.includes("-")
      ? 'A node id cannot contain "-", which separates the id from the host in dLegerPeers. ' +
        'Use letters, digits, "." and "_" in both keys, as in node_1.'
      : undefined,
};

const certificateAllowed =
  "a PEM file with a certificate for the node's id (as its common name) and its host in dLegerPeers, with OU=node";

/** `electionTimeoutMsMin` → `ELECTION_TIMEOUT_MS_MIN`; the prefix of DLedger's keys is dropped. */
function words(key: string): string[] {
  return key
    .replace(/^dLeger/, "")
    .replace(/([a-z0-9])([A-Z])/g, "$1 $2")
    .split(" ")
    .map((word) => word.toLowerCase());
}

interface KeyOptions<T> extends Partial<Pick<ConfigKey, "flag" | "env" | "limit">> {
  readonly rule: Rule<T>;
  readonly doc: string;
}

function define(key: string, options: KeyOptions<unknown>): ConfigKey {
  const parts = words(key);
  const { flag = parts.join("-"), env = `QUORUMLOG_${parts.join("_").toUpperCase()}`, rule } = options;
  return {
    ...options,
    key,
    flag,
    env,
    fallback: String(rule.fallback ?? "") || undefined,
    allowed: rule.allowed,
    rule: { ...rule, sources: `file, variable ${env} or flag --${flag}` },
  };
}

/** Defines the user-facing key for a core limit: a time in milliseconds, a size in bytes or a count. */
function limit(
  name: LimitName,
  unit: "Ms" | "Bytes" | "",
  [min, max, multipleOf]: [min: number, max: number, multipleOf?: number],
  doc: string,
): ConfigKey {
  const scale = unit === "Ms" ? 1_000 : 1;
  const timed = /^(.*?)(Min|Max)?$/.exec(name);
  const key = unit === "Ms" ? `${timed?.[1]}Ms${timed?.[2] ?? ""}` : name;
  return define(key, {
    rule: wholeNumber(min, max, defaultLimits[name] / scale, multipleOf),
    doc,
    limit: { name, scale },
  });
}

const mebi = 1_024 * 1_024;

/** The types of the keys that do not set a limit. */
export interface NodeValues {
  dLegerGroup: string;
  dLegerPeers: string;
  dLegerSelfId: string | undefined;
  storePathRootDir: string;
  program: string;
  listenHost: string | undefined;
  httpPort: number | undefined;
  httpHost: string;
  tlsCert: string;
  tlsKey: string;
  tlsCa: string;
  tlsClientAuth: boolean;
  allowInsecure: boolean;
  bootstrap: boolean;
  join: boolean;
  readOnly: boolean;
  compatibleWith: Release | "";
  retentionHours: number;
  retentionBytes: number;
  logLevel: string;
  stopTimeoutMs: number;
}

const nodeKeys: { readonly [Key in keyof NodeValues]: KeyOptions<NodeValues[Key]> } = {
  dLegerGroup: {
    rule: textThat(
      /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/,
      "1 to 64 letters, digits, '.', '_' or '-', starting with a letter or digit",
      defaultGroup,
    ),
    doc: "The Raft group this node belongs to.",
  },
  dLegerPeers: {
    rule: peerList(defaultPeers),
    // Not QUORUMLOG_PEERS, which lists the nodes that clients contact and must never change the voters.
    env: "QUORUMLOG_VOTERS",
    doc: "All voters of the group, this node included, and where each listens for peers and clients.",
  },
  dLegerSelfId: {
    rule: selfId,
    doc: "This node's id in dLegerPeers.",
  },
  storePathRootDir: {
    rule: nodePath("a path, relative to the working directory or absolute"),
    flag: "data",
    doc: "The node's data directory. By default `data/` and its id.",
  },
  program: {
    rule: nodePath("events, jobs, or a module that exports the class of a program"),
    doc: "The program that runs on the log. Every node of a group needs the same.",
  },
  listenHost: {
    rule: optional(host("")),
    doc: "The address to listen on for peers and clients, if it differs from the node's host in dLegerPeers. 0.0.0.0 listens on all interfaces.",
  },
  httpPort: {
    rule: optional(wholeNumber(0, 65_535, 0)),
    doc: "The port for health checks and metrics; 0 disables it. By default the node's port in dLegerPeers plus 1000.",
  },
  httpHost: {
    rule: host("127.0.0.1"),
    doc: "The address for health checks and metrics.",
  },
  tlsCert: {
    rule: nodePem(certificateAllowed),
    doc: "The node's certificate. When it is set, peers and clients must use TLS 1.3. Requires tlsKey and tlsCa.",
  },
  tlsKey: {
    rule: nodePem("a PEM file with the private key of tlsCert, without a passphrase"),
    doc: "The private key of the node's certificate.",
  },
  tlsCa: {
    rule: nodePem("a PEM file with one or more CA certificates"),
    doc: "The CAs that signed the certificates of nodes and clients.",
  },
  tlsClientAuth: {
    rule: trueOrFalse(true),
    doc: "Require client certificates, whose roles determine what a client may do. With false, a client without a certificate may append and read. Nodes always authenticate each other.",
  },
  allowInsecure: {
    rule: trueOrFalse(false),
    doc: "Allow listening on a non-loopback address without tlsCert, and so without encryption or authentication.",
  },
  bootstrap: {
    rule: trueOrFalse(false),
    doc: "Create a new group from an empty directory without waiting for every voter. Use it once, and never for a voter that lost its disk.",
  },
  join: {
    rule: trueOrFalse(false),
    doc: "With an empty directory, wait to be added to a group (`quorumlog log add`) instead of creating one.",
  },
  readOnly: {
    rule: trueOrFalse(false),
    flag: "readonly",
    doc: "Reject appends. The node still replicates, votes and serves reads, and leads only if no writable voter's log is as up to date as its own.",
  },
  compatibleWith: {
    rule: holdRule,
    doc: "During an upgrade, write only formats that this version reads, so that the node can be rolled back.",
  },
  retentionHours: {
    rule: wholeNumber(0, 1_000_000, 0),
    doc: "Delete segments older than this, oldest first. 0 disables time-based retention. The leader's setting applies.",
  },
  retentionBytes: {
    rule: wholeNumber(0, Number.MAX_SAFE_INTEGER, 0),
    doc: "Delete the oldest segments when the log exceeds this size. 0 disables size-based retention. The leader's setting applies.",
  },
  logLevel: {
    rule: logRules.logLevel,
    doc: "The lowest level that is logged.",
  },
  stopTimeoutMs: {
    rule: wholeNumber(100, 600_000, 5_000),
    doc: "How long a graceful shutdown (leadership transfer, final sync) may take before the process exits anyway.",
  },
};

const limitKeys: readonly ConfigKey[] = [
  ...timingSettings.map(({ key, limit: name, rule, doc }) =>
    define(key, { rule, doc, limit: { name, scale: 1_000 } }),
  ),
  limit(
    "repairInterval",
    "Ms",
    [10, 600_000],
    "Interval between a node's repair requests for corrupt records.",
  ),
  limit(
    "idleMarkDelay",
    "Ms",
    [1, 60_000],
    "After this long without writes, the log records on disk how far it is synced.",
  ),
  limit("roomInterval", "Ms", [10, 600_000], "Interval between checks for free space on a full disk."),
  limit(
    "tailWaitMax",
    "Ms",
    [1, 600_000],
    "A tail request with no new entries gets an empty response after this long.",
  ),
  limit("inFlightMessagesMax", "", [1, 65_536], "Batches of entries in flight to one follower."),
  limit("inFlightBytesMax", "Bytes", [65_536, 1_024 * mebi], "Bytes of entries in flight to one follower."),
  limit("messageBytesMax", "Bytes", [1_024, 3 * mebi], "Bytes of entries in one message to a follower."),
  limit(
    "loadBytesMax",
    "Bytes",
    [1_024, 16 * mebi],
    "Bytes of entries read from disk at a time for a lagging follower.",
  ),
  limit("messageEntriesMax", "", [1, 65_536], "Entries in one message to a follower."),
  limit("windowBytesMax", "Bytes", [65_536, 1_024 * mebi], "Bytes of the newest entries kept in memory."),
  limit("windowEntriesMax", "", [16, 1_048_576], "Newest entries kept in memory."),
  limit(
    "uncommittedBytesMax",
    "Bytes",
    [65_536, 1_024 * mebi],
    "Maximum uncommitted bytes at a leader. Further appends are rejected, as is any larger entry or batch.",
  ),
  limit(
    "uncommittedEntriesMax",
    "",
    [1, 1_048_576],
    "Maximum uncommitted entries at a leader. Further appends are rejected.",
  ),
  limit(
    "unsyncedBytesMax",
    "Bytes",
    [65_536, 1_024 * mebi],
    "Bytes that a leader has not yet synced to its own disk, committed or not. Further appends are rejected.",
  ),
  limit(
    "pendingReadsMax",
    "",
    [1, 1_048_576],
    "Linearizable reads waiting for leadership confirmation or for entries to be applied.",
  ),
  limit("pendingAppendsMax", "", [1, 1_048_576], "Appends accepted and not yet acknowledged."),
  limit(
    "pendingAppendBytesMax",
    "Bytes",
    [65_536, 1_024 * mebi],
    "Bytes of appends accepted and not yet acknowledged. Also limits one append.",
  ),
  limit(
    "tailsMax",
    "",
    [1, 1_048_576],
    "Concurrent tails (reads that follow the log). As many queries may wait.",
  ),
  limit(
    "sessionsMax",
    "",
    [1, sessionsCeiling],
    "Sessions retained; the least recently used is evicted. The leader's setting applies, so it can be changed one node at a time.",
  ),
  limit("sessionInFlightMax", "", [1, 65_536], "In-flight appends per session. It may differ between nodes."),
  limit("connectionRequestsMax", "", [1, 1_048_576], "Outstanding requests per client connection."),
  limit(
    "connectionAnswerBytesMax",
    "Bytes",
    [65_536, 1_024 * mebi],
    "Bytes of responses buffered for a client that is not reading. One response counts as at most half of this.",
  ),
  limit(
    "connectionsMax",
    "",
    [1, 65_536],
    "Concurrent client connections, including gRPC. Capped at 7/8 of the open file limit.",
  ),
  limit(
    "clientHelloTimeout",
    "Ms",
    [10, 600_000],
    "A client that has not completed its handshake is disconnected after this long.",
  ),
  limit(
    "segmentBytes",
    "Bytes",
    [65_536, 1_024 * mebi, segmentHeaderBytes],
    "Size of a log segment. The first is smaller.",
  ),
  limit(
    "reserveBytes",
    "Bytes",
    [16_384, 512 * mebi],
    "Space reserved for elections when the disk is full. Client appends never use it.",
  ),
  limit("batchBytesMax", "Bytes", [65_536, 64 * mebi], "Bytes in one write of the log."),
  limit("readBytesMax", "Bytes", [4_096, 64 * mebi], "Bytes in one read of the log."),
  limit("indexIntervalBytes", "Bytes", [1_024, 64 * mebi], "Bytes of log between two entries of its index."),
  limit(
    "aheadBytes",
    "Bytes",
    [4_096, 64 * mebi],
    "Bytes zero-filled per write when the next segment is preallocated.",
  ),
  limit(
    "checkpointBytes",
    "Bytes",
    [0, 1_024 * mebi],
    "Write a checkpoint after this many bytes of log, so that a restart reads little more than that. 0 disables checkpoints.",
  ),
];

/** All keys, in documentation order. */
export const configKeys: readonly ConfigKey[] = [
  ...Object.entries(nodeKeys).map(([key, options]) => define(key, options)),
  ...limitKeys,
];

/** The keys of the limits are derived from their names, so they are not typed individually. */
export type NodeConfigValues = NodeValues & { [limitKey: string]: unknown };

export const nodeRules = Object.fromEntries(
  configKeys.map(({ key, rule }) => [key, rule]),
) as RulesOf<NodeConfigValues>;

/** Keys of a RocketMQ broker's file that apply only to a broker. They cause a warning, not an error. */
export const brokerKeys: ReadonlySet<string> = new Set([
  "autoCreateTopicEnable",
  "brokerClusterName",
  "brokerId",
  "brokerIP1",
  "brokerName",
  "brokerRole",
  "deleteWhen",
  "enableDLegerCommitLog",
  "fileReservedTime",
  "flushDiskType",
  "listenPort",
  "mappedFileSizeCommitLog",
  "namesrvAddr",
  "sendMessageThreadPoolNums",
  "storePathCommitLog",
]);
