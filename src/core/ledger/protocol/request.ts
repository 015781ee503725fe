import {
  bytes,
  enumeration,
  int64,
  integer,
  type MessageType,
  message,
  optional,
  required,
  text,
} from "./protobuf.ts";

/**
 * Requests from clients to a bookie. Responses arrive in any order, and echo the request's transaction id.
 * The byte fields of a decoded request are views into its frame.
 */
export type BookieRequest =
  | ReadRequest
  | AddRequest
  | AuthRequest
  | WriteLacRequest
  | ReadLacRequest
  | BookieInfoRequest
  | StartTlsRequest
  | ForceRequest
  | ListEntriesRequest
  | UnservedRequest;

interface Request {
  /** Chosen by the client, unique within a connection. All 64 bits. */
  readonly txnId: bigint;
  /** `highPriority` for recovery; absent is 0. */
  readonly priority?: number | undefined;
  /** The protocol version. A bookie serves only 3, which is the default. */
  readonly version?: number | undefined;
}

/** The priority of recovery requests. A read-only bookie still accepts adds with it. */
export const highPriority = 100;

/** The entry id that denotes the last entry of a ledger. */
export const lastEntry = -1;

export interface ReadRequest extends Request {
  readonly type: "read";
  readonly ledgerId: bigint;
  /** `lastEntry` for the last one. */
  readonly entryId: number;
  /** Needed to fence. */
  readonly masterKey?: Uint8Array | undefined;
  /** With `timeoutMs`: wait until the last add confirmed is above this. */
  readonly previousLac?: number | undefined;
  readonly timeoutMs?: number | undefined;
  /**
   * - `FENCE_LEDGER`: once it has responded, the bookie accepts only recovery adds to this ledger.
   * - `ENTRY_PIGGYBACK`: include the entry after `previousLac` in the response. `entryId` must be
   *   `lastEntry`.
   */
  readonly flag?: "FENCE_LEDGER" | "ENTRY_PIGGYBACK" | undefined;
}

/** The bit of `AddRequest.writeFlags` that allows a response before the entry is synced. */
export const deferredSync = 1;

export interface AddRequest extends Request {
  readonly type: "add";
  readonly ledgerId: bigint;
  readonly entryId: number;
  readonly masterKey: Uint8Array;
  /** The encoded entry: header, digest, payload. */
  readonly body: Uint8Array;
  readonly writeFlags?: number | undefined;
  readonly flag?: "RECOVERY_ADD" | undefined;
}

export interface AuthRequest extends Request, AuthMessage {
  readonly type: "auth";
}

export interface AuthMessage {
  readonly authPluginName: string;
  readonly payload: Uint8Array;
}

export interface WriteLacRequest extends Request {
  readonly type: "write-lac";
  readonly ledgerId: bigint;
  readonly lac: number;
  readonly masterKey: Uint8Array;
  /** The LAC with its digest, for readers. */
  readonly body: Uint8Array;
}

export interface ReadLacRequest extends Request {
  readonly type: "read-lac";
  readonly ledgerId: bigint;
}

/** Bits of `BookieInfoRequest.requested`. */
export const totalDiskCapacity = 1;
export const freeDiskSpace = 2;
/** Our own bit, for `quorumlog status`. Apache's bookies ignore it. */
export const statusReport = 0x10_0000;
/** Our own bit, with which a client starts each connection. Apache's bookies ignore it. */
export const bookieIdentity = 0x20_0000;
/** Our own bit, which asks whether the connection may carry an `AddBatch`. Apache's bookies and 0.4 ignore it. */
export const addBatches = 0x40_0000;

export function asksIdentity(request: BookieRequest): boolean {
  return request.type === "bookie-info" && ((request.requested ?? 0) & bookieIdentity) !== 0;
}

export interface BookieInfoRequest extends Request {
  readonly type: "bookie-info";
  readonly requested?: number | undefined;
}

export interface StartTlsRequest extends Request {
  readonly type: "start-tls";
}

export interface ForceRequest extends Request {
  readonly type: "force";
  readonly ledgerId: bigint;
}

export interface ListEntriesRequest extends Request {
  readonly type: "list-entries";
  readonly ledgerId: bigint;
}

/**
 * An operation that the protocol defines but no bookie serves in this version. The response is a bare
 * EBADREQ.
 */
export interface UnservedRequest extends Request {
  readonly type: "unserved";
  readonly operation: number;
}

/** The fields of a request's body. */
type Part<T> = Omit<T, "type" | keyof Request>;

const ledgerId = required(1, int64);

export const readRequest: MessageType<Part<ReadRequest>> = message<Part<ReadRequest>>({
  ledgerId,
  entryId: required(2, integer),
  masterKey: optional(3, bytes),
  previousLac: optional(4, integer),
  timeoutMs: optional(5, integer),
  flag: optional(100, enumeration({ FENCE_LEDGER: 1, ENTRY_PIGGYBACK: 2 })),
});

export const authMessage: MessageType<AuthMessage> = message<AuthMessage>({
  authPluginName: required(1, text),
  payload: required(2, bytes),
});

export const writeLacRequest: MessageType<Part<WriteLacRequest>> = message<Part<WriteLacRequest>>({
  ledgerId,
  lac: required(2, integer),
  masterKey: required(3, bytes),
  body: required(4, bytes),
});

export const ledgerRequest: MessageType<{ readonly ledgerId: bigint }> = message<{
  readonly ledgerId: bigint;
}>({ ledgerId });

export const bookieInfoRequest: MessageType<Part<BookieInfoRequest>> = message<Part<BookieInfoRequest>>({
  requested: optional(1, integer),
});

export const empty: MessageType<object> = message<object>({});
