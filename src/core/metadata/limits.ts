import { entryBodyBytesMax } from "../base/entry.ts";
import { kibibyte, type Micros, mebibyte, second } from "../base/units.ts";

/**
 * How much log a metadata server retains before its snapshot. A server that lags by less catches up from the
 * log; one that lags by more receives the snapshot.
 */
export const keptLog: { readonly bytesMax: number } = { bytesMax: 64 * mebibyte };

/** A write is one entry of the log, together with the identities of its connection. */
export const requestBytesCeiling: number = entryBodyBytesMax - 128 * kibibyte;

/** Limits and timeouts of a metadata server. */
export interface MetadataLimits {
  /** ZooKeeper's unit of time. A session expires at the first tick after its timeout. */
  readonly tick: Micros;
  /** What servers assume about each other's ticks. It must be the same on all of them, so it cannot be configured. */
  readonly commonTick: Micros;
  readonly sessionTimeoutMin: Micros;
  readonly sessionTimeoutMax: Micros;
  /** A server that has had no leader for this long disconnects its clients. */
  readonly leaderlessMax: Micros;
  /** The same limit after startup, while other servers may still be starting. */
  readonly firstLeaderMax: Micros;
  /** A client that has not requested a session within this time is disconnected. */
  readonly greetingTimeout: Micros;
  /** How often the leader checks for containers whose last child was deleted. */
  readonly sweepInterval: Micros;
  /**
   * Sessions in the ensemble. Servers check the count before they propose a new one, so it can be exceeded
   * slightly.
   */
  readonly sessionsMax: number;
  /** Client connections per server. */
  readonly connectionsMax: number;
  /** Client connections per server from one address; 0 for no separate limit. */
  readonly connectionsPerAddressMax: number;
  /** Watches per server. Beyond this, the client that has the most is disconnected. */
  readonly watchesMax: number;
  /** The same limit for the memory of their paths. */
  readonly watchBytesMax: number;
  /** Size of one request, up to `requestBytesCeiling`. A larger one closes the connection. */
  readonly requestBytesMax: number;
  /** Requests in flight per connection. At the limit, the server stops reading. */
  readonly requestsInFlightMax: number;
  /** The same limit for the bytes of those requests and of their unsent responses. */
  readonly bytesInFlightMax: number;
  /** Size of one response. A read whose result is larger fails with a marshalling error. */
  readonly responseBytesMax: number;
  /** Bytes of responses and events that a client has not read. Beyond this, it is disconnected. */
  readonly answerBytesMax: number;
  /** Identities per connection. */
  readonly identitiesMax: number;
  /** Total size of their names. Every write of the connection carries them into the log. */
  readonly identityBytesMax: number;
  /** What the `auth` entries in the ACLs of one write expand to. A larger write fails with an invalid ACL. */
  readonly expandedAclBytesMax: number;
}

export const defaultMetadataLimits: MetadataLimits = {
  tick: 2 * second,
  commonTick: 2 * second,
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
  requestBytesMax: 1_048_575,
  requestsInFlightMax: 1_000,
  bytesInFlightMax: 8 * mebibyte,
  // Leaves space for the header within the largest frame.
  responseBytesMax: 64 * mebibyte - kibibyte,
  answerBytesMax: 64 * mebibyte,
  identitiesMax: 64,
  identityBytesMax: 64 * kibibyte,
  expandedAclBytesMax: 4 * mebibyte,
};
