/**
 * Every fault that quorumlog reports, on the wire and in the library. Callers branch on the code, never on
 * the message. The numbers are used on the wire and are never reused.
 */
export const faultCodes = {
  /** The node is not the leader. `LogClient` follows the leader automatically. */
  "not-leader": 1,
  /** The new leader has not applied its log yet. */
  "leader-not-ready": 2,
  /** The leader is transferring its leadership. */
  "leader-transferring": 3,
  /** A majority of the voters cannot be reached. */
  "no-quorum": 4,
  /** The service is overloaded, too many calls are waiting, or the server has too many clients. */
  "pending-full": 5,
  /** The entry exceeds the size limit. */
  "entry-too-large": 6,
  /** The batch has too many entries or bytes. */
  "batch-too-large": 7,
  /** The session has been evicted. */
  "session-expired": 8,
  /** The previous append of the session is not in the log yet. */
  "sequence-gap": 9,
  /** The append is so old that the session no longer remembers its result. */
  "sequence-too-old": 10,
  /** Reserved. A server evicts the oldest session instead. */
  "sessions-full": 11,
  /** The index is beyond the end of the log, or its entry was lost in a restore. */
  "index-out-of-range": 12,
  /** The entry is internal, such as a new leader's no-op. */
  "internal-entry": 13,
  /** The node does not serve this Raft group. */
  "unknown-group": 14,
  /** The node is not a member, or another node answers at its address. */
  "unknown-node": 15,
  /** The node belongs to another cluster, as after a restore. Create a new client. */
  "wrong-cluster": 16,
  /** The other side, or a data directory, has a version or format that is not supported. */
  "wrong-version": 17,
  /** Reserved. No server reports it. */
  "wrong-incarnation": 18,
  /** A request, a response or a program's command is invalid. */
  "malformed-frame": 19,
  /** A request or response exceeds the size limit of the protocol. */
  "frame-too-large": 20,
  /** The disk of the leader, or of a majority, is full. */
  "disk-full": 21,
  /** A read, write or sync of the node's disk has failed. */
  "disk-error": 22,
  /** The data is corrupt. */
  damaged: 23,
  /** The node has an empty directory, and has not caught up yet. */
  wiped: 24,
  /** No writable node can lead. */
  "read-only": 25,
  /** The call's `timeoutMs` has passed, and it had no effect. The message names what it was waiting for. */
  timeout: 26,
  /** A request was sent, and no response arrived. The call may have taken effect. */
  "outcome-unknown": 27,
  /** The node cannot be reached, or cannot serve the request now. */
  unavailable: 28,
  /** The node is stopping. */
  stopping: 29,
  /** Access is denied, or only one side uses TLS. */
  "not-authorised": 30,
  /** An option, an argument or a configuration key is invalid. */
  "bad-configuration": 31,
  /** Another process has locked the data directory. */
  "directory-in-use": 32,
  /** The data directory belongs to another node or group, or cannot be used as it is. */
  "wrong-directory": 33,
  /** The call's signal was aborted, or the client was closed. */
  cancelled: 34,
  /** The leader has aborted the transfer of its leadership. */
  "transfer-failed": 35,
  /** The entry is no longer retained. The error has `firstIndex`. */
  "index-below-start": 36,
  /** The log's program has failed to answer a query. */
  "program-failed": 37,
} as const;

/** The error codes of a `LogError`. */
export type FaultCode = keyof typeof faultCodes;

/**
 * Whether the call may be retried.
 * - `now`: it had no effect; retry, at the leader if the error names one.
 * - `later`: it had no effect; retry after a delay.
 * - `never`: a retry would fail too.
 * - `unknown`: it may have taken effect; a retry is safe only within a session.
 */
export type Retry = "now" | "later" | "never" | "unknown";

const retries: { readonly [code in FaultCode]: Retry } = {
  "not-leader": "now",
  "leader-not-ready": "later",
  "leader-transferring": "later",
  "no-quorum": "later",
  "pending-full": "later",
  "entry-too-large": "never",
  "batch-too-large": "never",
  "session-expired": "never",
  "sequence-gap": "now",
  "sequence-too-old": "never",
  "sessions-full": "later",
  "index-out-of-range": "never",
  "internal-entry": "never",
  "unknown-group": "never",
  "unknown-node": "never",
  "wrong-cluster": "never",
  "wrong-version": "never",
  "wrong-incarnation": "never",
  "malformed-frame": "never",
  "frame-too-large": "never",
  "disk-full": "later",
  "disk-error": "later",
  damaged: "later",
  wiped: "later",
  "read-only": "later",
  timeout: "later",
  "outcome-unknown": "unknown",
  unavailable: "later",
  stopping: "now",
  "not-authorised": "never",
  "bad-configuration": "never",
  "directory-in-use": "never",
  "wrong-directory": "never",
  cancelled: "never",
  "transfer-failed": "later",
  "index-below-start": "never",
  "program-failed": "never",
};

const codeOfNumber = new Map<number, FaultCode>();
for (const [code, number] of Object.entries(faultCodes)) codeOfNumber.set(number, code as FaultCode);

/** @returns undefined if this version does not know the number. */
export function faultCodeOf(number: number): FaultCode | undefined {
  return codeOfNumber.get(number);
}

/** V8's limit on captured stack frames. Other engines ignore it. */
const stacks = Error as { stackTraceLimit?: number | undefined };

/**
 * The base of every operational error, as opposed to a bug: `LogError`, `LedgerFault` and `StreamFault`.
 * Callers branch on `code` and `retry`, never on the message.
 */
export class QuorumlogError<Code extends string = string> extends Error {
  override readonly name: string = "QuorumlogError";
  readonly code: Code;
  readonly retry: Retry;

  constructor(code: Code, message: string, retry: Retry, cause?: unknown) {
    // Retryable errors are frequent under load, and their stack is of no use. Do not capture one.
    const { stackTraceLimit } = stacks;
    if (retry !== "never") stacks.stackTraceLimit = 0;
    super(message, cause === undefined ? undefined : { cause });
    stacks.stackTraceLimit = stackTraceLimit;
    this.code = code;
    this.retry = retry;
  }
}

/** An external fault, caused by a disk, a peer or a caller. Carries the cause and whether to retry. */
export class LogError extends QuorumlogError<FaultCode> {
  override readonly name = "LogError";
  /** For `index-below-start`: the first index of the log. */
  readonly firstIndex?: number;

  constructor(
    code: FaultCode,
    message: string,
    options?: { readonly retry?: Retry; readonly cause?: unknown; readonly firstIndex?: number | undefined },
  ) {
    super(code, message, options?.retry ?? retries[code], options?.cause);
    if (options?.firstIndex !== undefined) this.firstIndex = options.firstIndex;
  }
}
