import type { GroupId, NodeId } from "../base/brand.ts";
import { entryBodyBytesMax } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import { kibibyte, type Micros, mebibyte, millisecond, second } from "../base/units.ts";
import type { Address } from "../io/network.ts";

/** A node that the client may connect to. */
export interface ClientPeer {
  /** Empty for whichever node is at the address; the handshake reveals it. */
  readonly node: NodeId | "";
  readonly address: Address;
  /** The fallback if the host does not resolve: `a-b:1` may be node `a` on host `b`, or the host `a-b`. */
  readonly otherwise?: ClientPeer;
}

/**
 * A client's limits and timeouts. Every queue is bounded; a call beyond a bound is rejected with
 * `pending-full`.
 */
export interface ClientConfig {
  readonly group: GroupId;
  /** At least one of the group's nodes, and no id twice. Each handshake reveals the others. */
  readonly peers: readonly ClientPeer[];
  /** The expected cluster, as 32 hex digits; empty for any. */
  readonly cluster: string;
  /** For the nodes' logs, at most 64 characters; may be empty. */
  readonly name: string;
  /** Credentials; empty for none. */
  readonly token: string;
  /**
   * If true, appends use a session, which makes retries idempotent. If false, an append whose response is
   * lost fails with `outcome-unknown`; this saves a round trip for callers that append only once.
   */
  readonly sessions: boolean;

  /** Bytes of one entry; beyond it `entry-too-large`. */
  readonly entryBodyBytesMax: number;
  /** Entries of one append call, and of one frame; beyond it `batch-too-large`. */
  readonly appendEntriesMax: number;
  /** Body bytes of one append call, and of one frame; beyond it `batch-too-large`. */
  readonly appendBytesMax: number;
  /**
   * A frame takes no more calls beyond this many body bytes. Several small frames keep the client, network,
   * leader and disks busy in parallel, where one large frame would make them wait for each other.
   */
  readonly frameBytesMax: number;
  /** In-flight entries. Nodes remember this many sequences per session, so a retry is never too old. */
  readonly inFlightMax: number;
  /** Append calls that are not answered yet, and the bytes of their bodies. */
  readonly pendingAppendsMax: number;
  readonly pendingBytesMax: number;
  /** Other calls (get, read index, status, transfer) that are not answered yet. As many queries may wait besides. */
  readonly pendingCallsMax: number;
  readonly tailsMax: number;

  /** From the start of connecting to the node's hello. */
  readonly connectTimeout: Micros;
  /** A node that leaves a request unanswered for this long is dropped, and the next one tried. */
  readonly requestTimeout: Micros;
  /** A connection that has been idle for this long is pinged. */
  readonly keepaliveInterval: Micros;
  /** The same while responses are pending, so that a node that stopped silently is detected sooner. */
  readonly keepaliveBusyInterval: Micros;
  /** A connection is dropped if it stays silent for this long after a ping. */
  readonly keepaliveTimeout: Micros;
  /** A retry waits for 50-100% of a delay that doubles from min to max. */
  readonly retryDelayMin: Micros;
  readonly retryDelayMax: Micros;
}

export const defaultClientConfig: Omit<ClientConfig, "group" | "peers"> = {
  cluster: "",
  name: "",
  token: "",
  sessions: true,
  entryBodyBytesMax,
  appendEntriesMax: 1_024,
  appendBytesMax: entryBodyBytesMax,
  frameBytesMax: 32 * kibibyte,
  inFlightMax: 1_024,
  pendingAppendsMax: 4_096,
  pendingBytesMax: 6 * mebibyte,
  pendingCallsMax: 1_024,
  tailsMax: 64,
  connectTimeout: 1 * second,
  requestTimeout: 3 * second,
  keepaliveInterval: 1 * second,
  keepaliveBusyInterval: 300 * millisecond,
  keepaliveTimeout: 500 * millisecond,
  retryDelayMin: 20 * millisecond,
  retryDelayMax: 500 * millisecond,
};

/** Fills in the defaults and validates the result. */
export function clientConfig(
  parts: Partial<ClientConfig> & Pick<ClientConfig, "group" | "peers">,
): ClientConfig {
  const config = { ...defaultClientConfig, ...parts };
  checkClientConfig(config);
  return config;
}

/** @throws LogError `bad-configuration` that names the key, its value and what is allowed. */
export function checkClientConfig(config: ClientConfig): void {
  const ids = config.peers.flatMap(({ node }) => (node === "" ? [] : [node]));
  if (config.peers.length === 0 || new Set(ids).size !== ids.length) {
    throw new LogError("bad-configuration", "peers: at least one node, and no id twice");
  }
  if (config.name.length > 64) throw new LogError("bad-configuration", "name: at most 64 characters");
  const longest = 3_600 * second;
  for (const [key, low, high] of [
    ["entryBodyBytesMax", 1, entryBodyBytesMax],
    ["inFlightMax", 1, 65_536],
    ["appendEntriesMax", 1, config.inFlightMax],
    ["appendBytesMax", config.entryBodyBytesMax, 6 * mebibyte],
    ["frameBytesMax", 1, 6 * mebibyte],
    ["pendingAppendsMax", 1, 1_000_000],
    ["pendingBytesMax", config.appendBytesMax, 1_024 * mebibyte],
    ["pendingCallsMax", 1, 1_000_000],
    ["tailsMax", 1, 1_000_000],
    ["connectTimeout", millisecond, longest],
    ["requestTimeout", millisecond, longest],
    ["keepaliveInterval", millisecond, longest],
    ["keepaliveBusyInterval", millisecond, config.keepaliveInterval],
    ["keepaliveTimeout", millisecond, longest],
    ["retryDelayMin", millisecond, config.retryDelayMax],
    ["retryDelayMax", millisecond, longest],
  ] as const) {
    const value = config[key];
    if (Number.isSafeInteger(value) && value >= low && value <= high) continue;
    throw new LogError(
      "bad-configuration",
      `${key} is ${value}; it must be an integer from ${low} to ${high}`,
    );
  }
}
