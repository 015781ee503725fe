import type { SlabAllocator } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { kibibyte } from "../../base/units.ts";
import type { WireProtocol } from "../../io/wire.ts";
import { entryBytesMax } from "./entry.ts";
import type { MessageType } from "./protobuf.ts";
import { integer, message, optional, required, uint64 } from "./protobuf.ts";
import { bytesOfTag, bytesOfWords, lengthDelimited, ProtoReader, ProtoWriter } from "./protobuf-bytes.ts";
import type { BookieRequest } from "./request.ts";
import {
  addRequest,
  authMessage,
  bookieInfoRequest,
  empty,
  ledgerRequest,
  readRequest,
  writeLacRequest,
} from "./request.ts";
import type { BookieResponse } from "./response.ts";
import {
  addResponse,
  bookieInfoResponse,
  ledgerResponse,
  listEntriesResponse,
  readLacResponse,
  readResponse,
} from "./response.ts";
import type { Status } from "./status.ts";
import { status as statusType } from "./status.ts";

/**
 * Frames between clients and bookies: version 3 of BookKeeper's protocol. There is no handshake; the first
 * frame is a request.
 */
export const bookieProtocol: WireProtocol = {
  name: "bookkeeper",
  frameBytesMax: entryBytesMax + 2 * kibibyte,
  firstFrameBytesMax: entryBytesMax + 2 * kibibyte,
  // A read response carries the entry too, with slightly more overhead than the add request.
  answerBytesMax: entryBytesMax + 3 * kibibyte,
  // START_TLS is a request of protocol version 3, even from a client that goes on with version 2.
  upgrade: {
    request: () => encodeOutgoingRequest({ type: "start-tls" }, 0n),
    accept(frame) {
      const request = unlessMalformed(decodeRequest, frame);
      if (request?.type !== "start-tls") return undefined;
      return encodeResponse({ type: "start-tls", txnId: request.txnId, status: "EOK" });
    },
    isAccepted(frame) {
      const response = unlessMalformed(decodeResponse, frame);
      return response?.type === "start-tls" && response.status === "EOK";
    },
  },
};

function unlessMalformed<T>(decode: (frame: Uint8Array) => T, frame: Uint8Array): T | undefined {
  try {
    return decode(frame);
  } catch (error) {
    if (error instanceof LogError) return undefined;
    throw error;
  }
}

/** The protocol version in the headers of requests and responses. */
export const protocolVersion = 3;

type Operation = Exclude<BookieRequest["type"], "unserved">;

interface Shape {
  /** The operation's number in the header. */
  readonly operation: number;
  /** The field that holds the operation's body, in both requests and responses. */
  readonly field: number;
  readonly request: MessageType<object>;
  readonly response: MessageType<object>;
}

const shapes: { readonly [operation in Operation]: Shape } = {
  read: { operation: 1, field: 100, request: readRequest, response: readResponse },
  add: { operation: 2, field: 101, request: addRequest, response: addResponse },
  auth: { operation: 5, field: 102, request: authMessage, response: authMessage },
  "write-lac": { operation: 6, field: 103, request: writeLacRequest, response: ledgerResponse },
  "read-lac": { operation: 7, field: 104, request: ledgerRequest, response: readLacResponse },
  "bookie-info": { operation: 8, field: 105, request: bookieInfoRequest, response: bookieInfoResponse },
  "start-tls": { operation: 9, field: 106, request: empty, response: empty },
  force: { operation: 10, field: 107, request: ledgerRequest, response: ledgerResponse },
  "list-entries": { operation: 11, field: 108, request: ledgerRequest, response: listEntriesResponse },
};

const operationNames = new Map<number, Operation>();
for (const name of Object.keys(shapes) as Operation[]) operationNames.set(shapes[name].operation, name);

/**
 * RANGE_READ_ENTRY, RANGE_ADD_ENTRY and BATCH_READ_ENTRY: the protocol defines them, but no bookie serves
 * them.
 */
const unservedOperations: ReadonlySet<number> = new Set([3, 4, 12]);

interface Header {
  readonly version: number;
  readonly operation: number;
  readonly txnId: bigint;
  readonly priority?: number | undefined;
}

const header = message<Header>({
  version: required(1, integer),
  operation: required(2, integer),
  txnId: required(3, uint64),
  priority: optional(4, integer),
});

const headerTag = 8 + lengthDelimited;
const statusTag = 16;

export function operationOf(message: OutgoingRequest | BookieResponse): number {
  return message.type === "unserved" || message.type === "bare"
    ? message.operation
    : shapes[message.type].operation;
}

/** @returns a frame for the wire port. */
export function encodeRequest(request: BookieRequest): Uint8Array {
  return encodeOutgoingRequest(request, request.txnId);
}

type WithoutTransaction<T> = T extends unknown ? Omit<T, "txnId"> : never;
/** A request before its connection has assigned a transaction id. */
export type OutgoingRequest = WithoutTransaction<BookieRequest>;

/**
 * @param part the request's body, if it is already encoded; it is the same for every bookie. Empty if the
 * caller sends it as a separate buffer.
 */
export function encodeOutgoingRequest(
  outgoing: OutgoingRequest,
  txnId: bigint,
  part: Uint8Array = encodePart(outgoing),
): Uint8Array {
  const { priority, version = protocolVersion } = outgoing;
  const head = { version, operation: operationOf(outgoing), txnId, priority };
  const to = new ProtoWriter(bytesOfTag(headerTag) + header.size(head) + part.length);
  header.put(to.words(headerTag, 0), head);
  to.raw(part);
  return to.finish();
}

const noBytes: Uint8Array = new Uint8Array(0);

/** Encodes a request's body. @param space the shared buffer to allocate from. */
export function encodePart(outgoing: OutgoingRequest, space?: SlabAllocator): Uint8Array {
  if (outgoing.type === "unserved") return noBytes;
  const { field, request } = shapes[outgoing.type];
  const bytes = request.sizeOfFields(outgoing);
  const to = new ProtoWriter(sizeOfPart(field, bytes), space);
  request.putFields(to.words(field * 8 + lengthDelimited, 0).words(bytes, 0), outgoing);
  return to.finish();
}

function sizeOfPart(field: number, bytes: number): number {
  return bytesOfTag(field * 8) + bytesOfWords(bytes, 0) + bytes;
}

/** @returns a frame for the wire port. */
export function encodeResponse(response: BookieResponse): Uint8Array {
  const { txnId, status } = response;
  const head = { version: protocolVersion, operation: operationOf(response), txnId };
  let size = bytesOfTag(headerTag) + header.size(head) + bytesOfTag(statusTag) + statusType.size(status);
  const shape = response.type === "bare" ? undefined : shapes[response.type];
  const bytes = shape?.response.sizeOfFields(response) ?? 0;
  if (shape !== undefined) size += sizeOfPart(shape.field, bytes);
  const to = new ProtoWriter(size);
  header.put(to.words(headerTag, 0), head);
  statusType.put(to.words(statusTag, 0), status);
  if (shape !== undefined)
    shape.response.putFields(to.words(shape.field * 8 + lengthDelimited, 0).words(bytes, 0), response);
  return to.finish();
}

/** The top-level fields of a frame. */
interface Envelope {
  readonly head: Header;
  readonly status: Status | undefined;
  readonly operation: Operation | undefined;
  /** A reader for the operation's body. */
  readonly part: ProtoReader | undefined;
}

function decodeEnvelope(frame: Uint8Array): Envelope {
  const from = new ProtoReader(frame);
  let head: Header | undefined;
  let status: Status | undefined;
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === headerTag) head = header.get(from);
    else if (tag === statusTag) status = statusType.get(from);
    else from.skip(tag);
  }
  if (head === undefined) throw new LogError("malformed-frame", "the frame has no header");
  if (head.version < 1 || head.version > protocolVersion)
    throw new LogError("malformed-frame", `protocol version ${head.version} is not supported`);
  const operation = operationNames.get(head.operation);
  if (operation === undefined && !unservedOperations.has(head.operation))
    throw new LogError("malformed-frame", `unknown operation ${head.operation}`);
  return { head, status, operation, part: operation && partOf(frame, shapes[operation].field) };
}

/**
 * A second pass over the frame, because fields may appear in any order. If a field is repeated, the last one
 * wins.
 */
function partOf(frame: Uint8Array, field: number): ProtoReader | undefined {
  const from = new ProtoReader(frame);
  const wanted = field * 8 + lengthDelimited;
  let part: ProtoReader | undefined;
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === wanted) part = from.nested();
    else from.skip(tag);
  }
  return part;
}

/** The field values of a request without a body. */
const defaults = { ledgerId: 0n, entryId: 0, lac: 0, masterKey: noBytes, body: noBytes };

/**
 * Requests of versions 1 and 2 decode, and the bookie responds with EBADVERSION.
 * @throws LogError malformed-frame; the caller closes the connection.
 */
export function decodeRequest(frame: Uint8Array): BookieRequest {
  const { head, operation, part } = decodeEnvelope(frame);
  const { txnId, priority, version } = head;
  const common = { txnId, priority, version };
  if (operation === undefined) return { type: "unserved", ...common, operation: head.operation };
  if (part !== undefined)
    return shapes[operation].request.getFields(part, { type: operation, ...common }) as BookieRequest;
  if (operation === "auth") return { type: "auth", ...common, authPluginName: "", payload: noBytes };
  return { type: operation, ...common, ...defaults } as BookieRequest;
}

/** @throws LogError malformed-frame; the caller closes the connection. */
export function decodeResponse(frame: Uint8Array): BookieResponse {
  const { head, status, operation, part } = decodeEnvelope(frame);
  const { txnId } = head;
  if (status === undefined) throw new LogError("malformed-frame", "the response has no status");
  if (operation === undefined || part === undefined)
    return { type: "bare", txnId, status, operation: head.operation };
  const response = shapes[operation].response.getFields(part, { type: operation, txnId, status } as object);
  // The body has its own status. If either one is not EOK, that one applies.
  return (status === "EOK" ? response : { ...response, status }) as BookieResponse;
}
