import { LogError, QuorumlogError, type Retry } from "../base/errors.ts";
import { MetadataFault } from "../io/metadata.ts";
import { denialOf } from "../ledger/denial.ts";
import { LedgerFault } from "../ledger/fault.ts";
import { type Dlsn, shortDlsnText } from "./dlsn.ts";

/** The error codes of a stream. */
export type StreamFaultCode =
  /** The stream does not exist, or was deleted while it was being read. */
  | "no-such-stream"
  /**
   * Another writer has taken over the stream. A record that was in flight may or may not have been stored.
   */
  | "stream-taken"
  /** The transaction id is lower than the previous one. */
  | "txid-too-low"
  /** The record exceeds the size limit. It was not stored. */
  | "record-too-large"
  /** The record could not have been stored in time, or too many are waiting. It was not stored. */
  | "pending-full"
  /** The stream has been marked as ended, and accepts no more records. */
  | "end-of-stream"
  /** The reader's next record has expired or was truncated. The error has `oldest`. */
  | "records-deleted"
  /** A record or the stream's metadata is corrupt. */
  | "damaged"
  /** An argument is invalid, or a position is beyond the end of the stream or was lost in a restore. */
  | "bad-arguments"
  /** The client's certificate does not permit writes. */
  | "not-authorised"
  /** Proxies, bookies or metadata servers are unreachable. The record was not stored. */
  | "unavailable"
  /** The process that had the record failed or timed out. The record may or may not have been stored. */
  | "outcome-unknown"
  /** The call's `timeoutMs` has passed. It had no effect. */
  | "timeout"
  /** The call's signal was aborted. It had no effect. */
  | "cancelled"
  /** The client was closed. */
  | "closed";

const retries: { readonly [code in StreamFaultCode]: Retry } = {
  "no-such-stream": "never",
  "stream-taken": "unknown",
  "txid-too-low": "never",
  "record-too-large": "never",
  "pending-full": "later",
  "end-of-stream": "never",
  "records-deleted": "never",
  damaged: "never",
  "bad-arguments": "never",
  "not-authorised": "never",
  unavailable: "later",
  "outcome-unknown": "unknown",
  timeout: "later",
  cancelled: "never",
  closed: "never",
};

export function isStreamFaultCode(text: string): text is StreamFaultCode {
  return Object.hasOwn(retries, text);
}

/** An operational error of a stream, as opposed to a bug. Callers branch on the code. */
export class StreamFault extends QuorumlogError<StreamFaultCode> {
  override readonly name = "StreamFault";
  /** For `records-deleted`: the position at which the retained records begin. */
  declare readonly oldest?: Dlsn;

  constructor(code: StreamFaultCode, message: string, cause?: unknown) {
    super(code, message, retries[code], cause);
  }
}

/** The error of a reader that would have to skip the records from `next` to `oldest`. */
export function recordsDeleted(stream: string, next: Dlsn, oldest: Dlsn): StreamFault {
  const text = `cannot read stream ${stream} from ${shortDlsnText(next)}: records have expired or were truncated, and its oldest position is ${shortDlsnText(oldest)}. To skip them, read from there`;
  return Object.assign(new StreamFault("records-deleted", text), { oldest });
}

/**
 * Like `streamFaultOf`, for a client's own connections. A proxy that is denied access is merely unavailable to its
 * clients, who may use another.
 */
export function clientFaultOf(stream: string, error: unknown): StreamFault {
  const denial = error instanceof StreamFault ? undefined : denialOf(error);
  if (denial === undefined) return streamFaultOf(stream, error);
  return new StreamFault("not-authorised", `stream ${stream}: ${denial.message}`, error);
}

/** Whether an error says that stored records or metadata cannot be decoded. */
export function isUndecodable(error: unknown): error is LogError {
  return error instanceof LogError && ["malformed-frame", "wrong-version", "damaged"].includes(error.code);
}

/** Converts an error from bookies or metadata servers to a stream fault. */
export function streamFaultOf(stream: string, error: unknown): StreamFault {
  if (error instanceof StreamFault) return error;
  const faultWith = (code: StreamFaultCode): StreamFault =>
    new StreamFault(code, `stream ${stream}: ${(error as Error).message}`, error);
  if (error instanceof LedgerFault) {
    if (["ledger-fenced", "ledger-closed", "no-such-ledger"].includes(error.code))
      return faultWith("stream-taken");
    if (error.code === "damaged" || error.code === "no-such-entry") return faultWith("damaged");
    return faultWith(error.code === "client-closed" ? "closed" : "unavailable");
  }
  if (error instanceof MetadataFault) {
    if (["bad-version", "node-exists"].includes(error.code)) return faultWith("stream-taken");
    if (error.code === "bad-arguments") return faultWith("bad-arguments");
    if (error.code === "no-node")
      return new StreamFault("no-such-stream", `stream ${stream} does not exist`, error);
    // Omit the znode's path, which is of no use here.
    if (error.code === "connection-lost" || error.code === "session-expired")
      return new StreamFault("unavailable", `stream ${stream}: no metadata server is reachable`, error);
    return faultWith(error.code === "closed" ? "closed" : "unavailable");
  }
  if (isUndecodable(error)) return faultWith("damaged");
  // Anything else is a bug, so rethrow it.
  throw error;
}
