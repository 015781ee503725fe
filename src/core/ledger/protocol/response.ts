import { bytes, int64, integer, type MessageType, message, optional, required, text } from "./protobuf.ts";
import type { AuthMessage } from "./request.ts";
import { type Status, status } from "./status.ts";

/** Responses from a bookie. The byte fields of a decoded response are views into its frame. */
export type BookieResponse =
  | ReadResponse
  | AddResponse
  | AuthResponse
  | WriteLacResponse
  | ReadLacResponse
  | BookieInfoResponse
  | StartTlsResponse
  | ForceResponse
  | ListEntriesResponse
  | BareResponse;

interface Response {
  /** The transaction id of the request. */
  readonly txnId: bigint;
  readonly status: Status;
}

export interface ReadResponse extends Response {
  readonly type: "read";
  readonly ledgerId: bigint;
  /** The requested id, or the id of the piggybacked entry for a long poll. */
  readonly entryId: number;
  /** The encoded entry, as it was added. */
  readonly body?: Uint8Array | undefined;
  /** The highest last add confirmed that the bookie knows. */
  readonly maxLac?: number | undefined;
  /** When the LAC advanced, in milliseconds since the Unix epoch. Set only if a long poll waited for it. */
  readonly lacUpdateTimestamp?: number | undefined;
}

export interface AddResponse extends Response {
  readonly type: "add";
  readonly ledgerId: bigint;
  readonly entryId: number;
  /**
   * Readers are tailing the ledger at this bookie, so the writer should confirm the entry without delay. This field is
   * our extension: Apache's bookies never send it, and Apache's clients skip it.
   */
  readonly tailed?: boolean | undefined;
  /** Only for the adds of a batch: the response applies to this many consecutive transaction ids, from `txnId` on. */
  readonly count?: number | undefined;
}

export interface AuthResponse extends Response, AuthMessage {
  readonly type: "auth";
}

export interface WriteLacResponse extends Response {
  readonly type: "write-lac";
  readonly ledgerId: bigint;
}

export interface ReadLacResponse extends Response {
  readonly type: "read-lac";
  readonly ledgerId: bigint;
  /** The body of the writer's last WRITE_LAC. */
  readonly lacBody?: Uint8Array | undefined;
  /** The encoded last entry. */
  readonly lastEntryBody?: Uint8Array | undefined;
}

export interface BookieInfoResponse extends Response {
  readonly type: "bookie-info";
  /** In bytes. */
  readonly totalDiskCapacity?: number | undefined;
  readonly freeDiskSpace?: number | undefined;
  /** Our own field, sent only if `statusReport` was requested. */
  readonly report?: string | undefined;
  /** Our own field, sent only if `bookieIdentity` was requested. */
  readonly identity?: StatedIdentity | undefined;
  /** Our own field, sent only if `addBatches` was requested: how many adds a batch on this connection may have. */
  readonly batchAddsMax?: number | undefined;
}

export interface StatedIdentity {
  readonly bookieId: string;
  /** The cluster, as the bookie's cookie records it. */
  readonly instanceId: string;
}

export interface StartTlsResponse extends Response {
  readonly type: "start-tls";
}

export interface ForceResponse extends Response {
  readonly type: "force";
  readonly ledgerId: bigint;
}

export interface ListEntriesResponse extends Response {
  readonly type: "list-entries";
  readonly ledgerId: bigint;
  /** See `availability.ts`. */
  readonly availability?: Uint8Array | undefined;
}

/**
 * A refusal without a body: for an unserved operation, or for any request before the connection is
 * authenticated.
 */
export interface BareResponse extends Response {
  readonly type: "bare";
  /** The number of the request's operation. */
  readonly operation: number;
}

/** The fields of a response's body, which repeats the status. */
type Part<T> = Omit<T, "type" | "txnId">;

const ownStatus = required(1, status);
const ledgerId = required(2, int64);

export const readResponse: MessageType<Part<ReadResponse>> = message<Part<ReadResponse>>({
  status: ownStatus,
  ledgerId,
  entryId: required(3, integer),
  body: optional(4, bytes),
  maxLac: optional(5, integer),
  lacUpdateTimestamp: optional(6, integer),
});

/** For WRITE_LAC and FORCE_LEDGER. */
export const ledgerResponse: MessageType<Part<ForceResponse>> = message<Part<ForceResponse>>({
  status: ownStatus,
  ledgerId,
});

export const readLacResponse: MessageType<Part<ReadLacResponse>> = message<Part<ReadLacResponse>>({
  status: ownStatus,
  ledgerId,
  lacBody: optional(3, bytes),
  lastEntryBody: optional(4, bytes),
});

export const bookieInfoResponse: MessageType<Part<BookieInfoResponse>> = message<Part<BookieInfoResponse>>({
  status: ownStatus,
  totalDiskCapacity: optional(2, integer),
  freeDiskSpace: optional(3, integer),
  report: optional(1_000, text),
  identity: optional(
    1_001,
    message<StatedIdentity>({ bookieId: required(1, text), instanceId: required(2, text) }),
  ),
  batchAddsMax: optional(1_002, integer),
});

export const listEntriesResponse: MessageType<Part<ListEntriesResponse>> = message<Part<ListEntriesResponse>>(
  { status: ownStatus, ledgerId, availability: optional(3, bytes) },
);
