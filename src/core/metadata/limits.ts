import type { Micros } from "../base/units.ts";
import { kibibyte, mebibyte, second } from "../base/units.ts";

/**
 * What a metadata server keeps of its log behind a snapshot: a server that was away for less goes on where it was, one that was
 * away for longer gets the snapshot.
 */
export const keptLog: { readonly bytesMax: number } = { bytesMax: 64 * mebibyte };

/** Limits and times of a server of ZooKeeper's protocol, by name. */
export interface MetadataLimits {
  /** The unit of ZooKeeper's times. A session ends at the first tick behind its time-out. */
  readonly tick: Micros;
  readonly sessionTimeoutMin: Micros;
  readonly sessionTimeoutMax: Micros;
  /** A server that has had no leader for so long sends its clients away. */
  readonly leaderlessMax: Micros;
  /** The same after its start, while the others may still be starting. */
  readonly firstLeaderMax: Micros;
  /** Who has connected and asked for no session by then is sent away. */
  readonly greetingTimeout: Micros;
  /** How often the leader looks for containers whose last child went. */
  readonly sweepInterval: Micros;
  /** Sessions of the ensemble. Servers count them before they open one, so a few more may come to be. */
  readonly sessionsMax: number;
  /** Connections of clients to one server. */
  readonly connectionsMax: number;
  /** Of these, from one address; 0 for no limit of its own. */
  readonly connectionsPerAddressMax: number;
  /** Watches at one server. Beyond this, the client that has the most is disconnected. */
  readonly watchesMax: number;
  /** The same for the memory of their paths. */
  readonly watchBytesMax: number;
  /** Requests of one connection that are being answered. No more are read meanwhile. */
  readonly requestsInFlightMax: number;
  /** The same for the bytes of those requests and of their unsent responses. */
  readonly bytesInFlightMax: number;
  /** One response. A read whose result is larger fails with a marshalling error. */
  readonly responseBytesMax: number;
  /** Answers and events that a client does not take; with more it is sent away. */
  readonly answerBytesMax: number;
  /** Users that one connection proves to be. */
  readonly identitiesMax: number;
  /** Their names together. Every write of the connection carries them into the log. */
  readonly identityBytesMax: number;
  /** What the `auth` entries in the ACLs of one write expand to. A larger write fails with an invalid ACL. */
  readonly expandedAclBytesMax: number;
}

export const defaultMetadataLimits: MetadataLimits = {
  tick: 2 * second,
  sessionTimeoutMin: 4 * second,
  sessionTimeoutMax: 40 * second,
  leaderlessMax: 10 * second,
  firstLeaderMax: 20 * second,
  greetingTimeout: 10 * second,
  sweepInterval: 60 * second,
  sessionsMax: 100_000,
  connectionsMax: 10_000,
  connectionsPerAddressMax: 60,
  watchesMax: 1_000_000,
  watchBytesMax: 512 * mebibyte,
  requestsInFlightMax: 1_000,
  bytesInFlightMax: 8 * mebibyte,
  // Leaves space for the header within the largest frame.
  responseBytesMax: 64 * mebibyte - kibibyte,
  answerBytesMax: 64 * mebibyte,
  identitiesMax: 64,
  identityBytesMax: 64 * kibibyte,
  expandedAclBytesMax: 4 * mebibyte,
};
