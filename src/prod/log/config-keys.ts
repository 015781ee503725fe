import { sessionsCeiling } from "../../core/commitlog/limits.ts";
import type { NodeLimits } from "../../core/node/config.ts";
import { defaultLimits } from "../../core/node/config.ts";
import { segmentHeaderBytes } from "../../core/storage/format/format.ts";
import { defaultGroup, defaultPeers } from "../base/defaults.ts";
import { peerListAllowed } from "../base/peer-list.ts";

type LimitName = keyof NodeLimits & string;

/** The allowed values of a key; `config-value.ts` checks them. */
export type ConfigRule =
  | { readonly kind: "integer"; readonly min: number; readonly max: number; readonly multipleOf: number }
  | { readonly kind: "flag" }
  | { readonly kind: "word"; readonly words: readonly string[] }
  | { readonly kind: "pattern"; readonly pattern: RegExp }
  | { readonly kind: "path" }
  /** A PEM file: its path, or its text, because secrets are often passed in environment variables. */
  | { readonly kind: "pem" }
  | { readonly kind: "peers" };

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
  readonly rule: ConfigRule;
  readonly doc: string;
  /** The core limit that this key sets, and the factor from the key's unit to the limit's. */
  readonly limit?: { readonly name: LimitName; readonly scale: number };
}

function integer(min: number, max: number, multipleOf = 1): Pick<ConfigKey, "rule" | "allowed"> {
  const kind = multipleOf === 1 ? "a whole number" : `a multiple of ${multipleOf}`;
  return { rule: { kind: "integer", min, max, multipleOf }, allowed: `${kind} from ${min} to ${max}` };
}

const flag: Pick<ConfigKey, "rule" | "allowed"> = { rule: { kind: "flag" }, allowed: "true or false" };

const host: Pick<ConfigKey, "rule" | "allowed"> = {
  rule: { kind: "pattern", pattern: /^[A-Za-z0-9.:_-]{1,253}$/ },
  allowed: "a host name or an address",
};

const certificateAllowed =
  "a PEM file with a certificate for the node's id (common name), the unit node and its host in dLegerPeers";

/** `electionTimeoutMsMin` → `ELECTION_TIMEOUT_MS_MIN`; the prefix of DLedger's keys is dropped. */
function words(key: string): string[] {
  return key
    .replace(/^dLeger/, "")
    .replace(/([a-z0-9])([A-Z])/g, "$1 $2")
    .split(" ")
    .map((word) => word.toLowerCase());
}

type KeyOptions = Pick<ConfigKey, "doc" | "rule" | "allowed"> &
  Partial<Pick<ConfigKey, "fallback" | "flag" | "env" | "limit">>;

function define(key: string, options: KeyOptions): ConfigKey {
  const parts = words(key);
  return {
    fallback: undefined,
    flag: parts.join("-"),
    env: `QUORUMLOG_${parts.join("_").toUpperCase()}`,
    ...options,
    key,
  };
}

/** Defines the user-facing key for a core limit: a time in milliseconds, a size in bytes or a count. */
function limit(
  name: LimitName,
  unit: "Ms" | "Bytes" | "",
  range: [min: number, max: number, multipleOf?: number],
  doc: string,
): ConfigKey {
  const scale = unit === "Ms" ? 1_000 : 1;
  const named: { readonly [limit: string]: string } = { heartbeatInterval: "heartBeatTimeIntervalMs" };
  const timed = /^(.*?)(Min|Max)?$/.exec(name);
  const key = named[name] ?? (unit === "Ms" ? `${timed?.[1]}Ms${timed?.[2] ?? ""}` : name);
  return define(key, {
    ...integer(...range),
    doc,
    fallback: String(defaultLimits[name] / scale),
    limit: { name, scale },
  });
}

const mebi = 1_024 * 1_024;

const identityKeys: readonly ConfigKey[] = [
  define("dLegerGroup", {
    rule: { kind: "pattern", pattern: /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/ },
    allowed: "1 to 64 letters, digits, '.', '_' or '-', starting with a letter or digit",
    fallback: defaultGroup,
    doc: "The Raft group this node belongs to.",
  }),
  define("dLegerPeers", {
    rule: { kind: "peers" },
    allowed: peerListAllowed,
    fallback: defaultPeers,
    // Not QUORUMLOG_PEERS, which lists the nodes that clients contact and must never change the voters.
    env: "QUORUMLOG_VOTERS",
    doc: "All voters of the group, this node included, and where each listens for peers and clients.",
  }),
  define("dLegerSelfId", {
    rule: { kind: "pattern", pattern: /^[A-Za-z0-9][A-Za-z0-9._]{0,31}$/ },
    allowed: "one of the ids in dLegerPeers",
    doc: "This node's id in dLegerPeers.",
  }),
  define("storePathRootDir", {
    rule: { kind: "path" },
    allowed: "a path, relative to the working directory or absolute",
    flag: "data",
    doc: "The node's data directory. By default `data/` and its id.",
  }),
  define("listenHost", {
    ...host,
    doc: "The address to listen on for peers and clients, if it differs from the node's host in dLegerPeers. 0.0.0.0 listens on all interfaces.",
  }),
  define("httpPort", {
    ...integer(1, 65_535),
    doc: "The port for health checks and metrics. By default the node's port in dLegerPeers plus 1000.",
  }),
  define("httpHost", {
    ...host,
    fallback: "127.0.0.1",
    doc: "The address for health checks and metrics.",
  }),
  define("tlsCert", {
    rule: { kind: "pem" },
    allowed: certificateAllowed,
    doc: "The node's certificate. When it is set, peers and clients must use TLS 1.3. Requires tlsKey and tlsCa.",
  }),
  define("tlsKey", {
    rule: { kind: "pem" },
    allowed: "a PEM file with the private key of tlsCert, without a passphrase",
    doc: "The private key of the node's certificate.",
  }),
  define("tlsCa", {
    rule: { kind: "pem" },
    allowed: "a PEM file with one or more CA certificates",
    doc: "The CAs that signed the certificates of nodes and clients.",
  }),
  define("tlsClientAuth", {
    ...flag,
    fallback: "true",
    doc: "Require client certificates, whose roles determine what a client may do. With false, a client without a certificate may append and read. Nodes always authenticate each other.",
  }),
  define("allowInsecure", {
    ...flag,
    fallback: "false",
    doc: "Allow listening on a non-loopback address without tlsCert, and so without encryption or authentication.",
  }),
  define("bootstrap", {
    ...flag,
    fallback: "false",
    doc: "Create a new group from an empty directory without waiting for every voter. Use it once, and never for a voter that lost its disk.",
  }),
  define("join", {
    ...flag,
    fallback: "false",
    doc: "With an empty directory, wait to be added to a group (`quorumlog log add`) instead of creating one.",
  }),
  define("readOnly", {
    ...flag,
    fallback: "false",
    flag: "readonly",
    doc: "Reject appends. The node still replicates, votes and serves reads, and leads only if no writable voter's log is as complete.",
  }),
  define("retentionHours", {
    ...integer(0, 1_000_000),
    fallback: "0",
    doc: "Delete segments older than this, oldest first. 0 disables time-based retention. The leader's setting applies.",
  }),
  define("retentionBytes", {
    ...integer(0, Number.MAX_SAFE_INTEGER),
    fallback: "0",
    doc: "Delete the oldest segments when the log exceeds this size. 0 disables size-based retention. The leader's setting applies.",
  }),
  define("logLevel", {
    rule: { kind: "word", words: ["trace", "debug", "info", "warn", "error", "silent"] },
    allowed: "trace, debug, info, warn, error or silent",
    fallback: "info",
    doc: "The lowest level that is logged.",
  }),
  define("stopTimeoutMs", {
    ...integer(100, 600_000),
    fallback: "5000",
    doc: "How long a graceful shutdown (leadership transfer, final sync) may take before the process exits anyway.",
  }),
];

const limitKeys: readonly ConfigKey[] = [
  limit("heartbeatInterval", "Ms", [1, 60_000], "Interval between a leader's heartbeats."),
  limit(
    "electionTimeoutMin",
    "Ms",
    [2, 600_000],
    "Shortest time without a leader before a follower campaigns.",
  ),
  limit(
    "electionTimeoutMax",
    "Ms",
    [2, 600_000],
    "Longest time without a leader before a follower campaigns.",
  ),
  limit(
    "hintDelayMax",
    "Ms",
    [0, 60_000],
    "Longest delay before a pre-vote after the connection to the leader breaks.",
  ),
  limit("transferTimeout", "Ms", [10, 600_000], "A leadership transfer is aborted after this long."),
  limit(
    "retransmitTimeout",
    "Ms",
    [10, 600_000],
    "Entries that a follower has not acknowledged are resent after this long.",
  ),
  limit("reconnectDelayMin", "Ms", [1, 600_000], "Initial delay before reconnecting to a peer."),
  limit("reconnectDelayMax", "Ms", [1, 600_000], "Longest delay before reconnecting to a peer."),
  limit(
    "helloInterval",
    "Ms",
    [10, 600_000],
    "Interval between handshake attempts with a peer that has not responded.",
  ),
  limit(
    "repairInterval",
    "Ms",
    [10, 600_000],
    "Interval between a node's repair requests for corrupt records.",
  ),
  limit("idleMarkDelay", "Ms", [1, 60_000], "An idle log writes a sync marker after this long."),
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
    "Uncommitted bytes at a leader. Further appends are rejected, as is any single larger entry.",
  ),
  limit(
    "uncommittedEntriesMax",
    "",
    [1, 1_048_576],
    "Uncommitted entries at a leader. Further appends are rejected.",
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
    "Bytes of appends accepted and not yet acknowledged.",
  ),
  limit("tailsMax", "", [1, 1_048_576], "Concurrent tails."),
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
    "Bytes of responses buffered for a client that is not reading.",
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
  limit("segmentBytes", "Bytes", [65_536, 1_024 * mebi, segmentHeaderBytes], "Size of a log segment."),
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
    "Bytes zero-filled at a time when the next segment is preallocated.",
  ),
  limit(
    "checkpointBytes",
    "Bytes",
    [0, 1_024 * mebi],
    "Write a checkpoint after this many bytes of log, so that a restart reads little more than that. 0 disables checkpoints.",
  ),
];

/** All keys, in documentation order. */
export const configKeys: readonly ConfigKey[] = [...identityKeys, ...limitKeys];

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
