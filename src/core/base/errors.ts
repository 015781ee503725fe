/**
 * Every fault that quorumlog reports, on the wire and in the library. Callers branch on the code, never on
 * the message. The numbers are used on the wire and are never reused.
 */
export const faultCodes = {
  "not-leader": 1,
  "leader-not-ready": 2,
  "leader-transferring": 3,
  "no-quorum": 4,
  "pending-full": 5,
  "entry-too-large": 6,
  "batch-too-large": 7,
  "session-expired": 8,
  "sequence-gap": 9,
  "sequence-too-old": 10,
  "sessions-full": 11,
  "index-out-of-range": 12,
  "internal-entry": 13,
  "unknown-group": 14,
  "unknown-node": 15,
  "wrong-cluster": 16,
  "wrong-version": 17,
  "wrong-incarnation": 18,
  "malformed-frame": 19,
  "frame-too-large": 20,
  "disk-full": 21,
  "disk-error": 22,
  damaged: 23,
  wiped: 24,
  "read-only": 25,
  timeout: 26,
  "outcome-unknown": 27,
  unavailable: 28,
  stopping: 29,
  "not-authorised": 30,
  "bad-configuration": 31,
  "directory-in-use": 32,
  "wrong-directory": 33,
  cancelled: 34,
  "transfer-failed": 35,
  "index-below-start": 36,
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
