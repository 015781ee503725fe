import type { Retry } from "../base/errors.ts";
import { LogError } from "../base/errors.ts";
import { MetadataFault } from "../io/metadata.ts";
import { LedgerFault } from "../ledger/fault.ts";

/** Whatever a stream reports. */
export type StreamFaultCode =
  | "no-such-stream"
  /** Somebody else writes the stream now. A record that was under way may be in it or not. */
  | "stream-taken"
  /** A transaction id below the last one. */
  | "txid-too-low"
  | "record-too-large"
  | "pending-full"
  | "end-of-stream"
  | "damaged"
  | "bad-arguments"
  /** The client's certificate does not let it write. */
  | "not-authorised"
  /** Proxies, bookies or metadata servers do not answer. A record that is refused so is not in the stream. */
  | "unavailable"
  /** Whoever had the record went away, or did not get it stored in time: it may be in the stream or not. */
  | "outcome-unknown"
  | "closed";

const retries: { readonly [code in StreamFaultCode]: Retry } = {
  "no-such-stream": "never",
  "stream-taken": "unknown",
  "txid-too-low": "never",
  "record-too-large": "never",
  "pending-full": "later",
  "end-of-stream": "never",
  damaged: "never",
  "bad-arguments": "never",
  "not-authorised": "never",
  unavailable: "later",
  "outcome-unknown": "unknown",
  closed: "never",
};

export function isStreamFaultCode(text: string): text is StreamFaultCode {
  return Object.hasOwn(retries, text);
}

/** A fault of the world, as a stream's user sees it. Callers branch on the code. */
export class StreamFault extends Error {
  override readonly name = "StreamFault";
  readonly code: StreamFaultCode;
  readonly retry: Retry;

  constructor(code: StreamFaultCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.retry = retries[code];
  }
}

/** What a failed call to bookies or metadata servers means for the stream. */
export function streamFaultOf(stream: string, error: unknown): StreamFault {
  if (error instanceof StreamFault) return error;
  const told = (code: StreamFaultCode): StreamFault =>
    new StreamFault(code, `stream ${stream}: ${(error as Error).message}`, error);
  if (error instanceof LedgerFault) {
    if (["ledger-fenced", "ledger-closed", "no-such-ledger"].includes(error.code))
      return told("stream-taken");
    if (error.code === "damaged" || error.code === "no-such-entry") return told("damaged");
    return told(error.code === "client-closed" ? "closed" : "unavailable");
  }
  if (error instanceof MetadataFault) {
    if (["bad-version", "node-exists"].includes(error.code)) return told("stream-taken");
    if (error.code === "bad-arguments") return told("bad-arguments");
    if (error.code === "no-node")
      return new StreamFault("no-such-stream", `there is no stream ${stream}`, error);
    // Which znode it was about helps nobody.
    if (error.code === "connection-lost" || error.code === "session-expired")
      return new StreamFault("unavailable", `stream ${stream}: no metadata server answers`, error);
    return told(error.code === "closed" ? "closed" : "unavailable");
  }
  // Stored records or metadata that cannot be decoded.
  if (error instanceof LogError && ["malformed-frame", "wrong-version", "damaged"].includes(error.code))
    return told("damaged");
  // A bug is no fault of the world: it goes on up.
  throw error;
}
