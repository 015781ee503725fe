import { concatBytes } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { kibibyte } from "../../base/units.ts";
import type { WireProtocol } from "../../io/wire.ts";
import { type AddBatch, addBatchFields, encodeBatchBody, type OutgoingAdd } from "./add-batch.ts";
import {
  addResponse,
  bytesOfAddPrefix,
  encodeAddSuffix,
  getAddRequest,
  putAddPrefix,
} from "./add-messages.ts";
import { entryBytesMax } from "./entry.ts";
import { type MessageType, missingField } from "./protobuf.ts";
import {
  bytesOfBigint,
  bytesOfDelimited,
  bytesOfInteger,
  bytesOfTag,
  lengthDelimited,
  ProtoReader,
  ProtoWriter,
} from "./protobuf-bytes.ts";
import {
  authMessage,
  type BookieRequest,
  bookieInfoRequest,
  empty,
  ledgerRequest,
  readRequest,
  writeLacRequest,
} from "./request.ts";
import {
  type BookieResponse,
  bookieInfoResponse,
  ledgerResponse,
  listEntriesResponse,
  readLacResponse,
  readResponse,
} from "./response.ts";
import { type Status, status as statusType } from "./status.ts";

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

export function unlessMalformed<T>(decode: (frame: Uint8Array) => T, frame: Uint8Array): T | undefined {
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
  readonly response: Body;
}

type Body = Pick<MessageType<object>, "sizeOfFields" | "putFields" | "getFields">;

/** The request of an add is coded in pieces, so it has no `request`. */
const shapes: { readonly add: Shape } & {
  readonly [operation in Exclude<Operation, "add">]: Shape & { readonly request: Body };
} = {
  read: { operation: 1, field: 100, request: readRequest, response: readResponse },
  add: { operation: 2, field: 101, response: addResponse },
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

/**
 * Our own operation. A bookie that lacks it cannot decode the frame, whereas it would skip a new field of an add, and
 * acknowledge all entries as one.
 */
const addBatch = { operation: 2_000, field: 2_000 } as const;

interface Header {
  readonly version: number;
  readonly operation: number;
  readonly txnId: bigint;
  readonly priority?: number | undefined;
}

const headerTag = 8 + lengthDelimited;
const statusTag = 16;
const headerTags = { version: 1 * 8, operation: 2 * 8, txnId: 3 * 8, priority: 4 * 8 } as const;

/** Starts a frame: writes its header, and leaves `restBytes` for the caller. */
function frameWriter({ version, operation, txnId, priority }: Header, restBytes: number): ProtoWriter {
  let size = 3 + bytesOfInteger(version) + bytesOfInteger(operation) + bytesOfBigint(txnId);
  if (priority !== undefined) size += 1 + bytesOfInteger(priority);
  const to = new ProtoWriter(new Uint8Array(1 + bytesOfDelimited(size) + restBytes));
  to.uint32(headerTag).uint32(size);
  to.uint32(headerTags.version).integer(version);
  to.uint32(headerTags.operation).integer(operation);
  to.uint32(headerTags.txnId).bigint(txnId);
  if (priority !== undefined) to.uint32(headerTags.priority).integer(priority);
  return to;
}

function getHeader(from: ProtoReader): Header {
  let version: number | undefined;
  let operation: number | undefined;
  let txnId: bigint | undefined;
  let priority: number | undefined;
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === headerTags.version) version = from.integer();
    else if (tag === headerTags.operation) operation = from.integer();
    else if (tag === headerTags.txnId) txnId = from.bigint(false);
    else if (tag === headerTags.priority) priority = from.integer();
    else from.skip(tag);
  }
  if (version === undefined) throw missingField("version");
  if (operation === undefined) throw missingField("operation");
  if (txnId === undefined) throw missingField("txnId");
  return { version, operation, txnId, priority };
}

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

/** A frame in the form of `Connection.send`. An add refers to its entry, which all its bookies share, without a copy. */
export interface FramePieces {
  readonly first: Uint8Array;
  readonly rest: readonly Uint8Array[];
}

const noBytes: Uint8Array = new Uint8Array(0);
const noPieces: readonly Uint8Array[] = [];

export function encodeOutgoingRequest(outgoing: OutgoingRequest, txnId: bigint): Uint8Array {
  const { first, rest } = encodePieces(outgoing, txnId);
  return rest.length === 0 ? first : concatBytes([first, ...rest]);
}

export function encodePieces(outgoing: OutgoingRequest, txnId: bigint): FramePieces {
  const { priority, version = protocolVersion } = outgoing;
  const head = { version, operation: operationOf(outgoing), txnId, priority };
  if (outgoing.type === "unserved") return { first: frameWriter(head, 0).finish(), rest: noPieces };
  if (outgoing.type === "add") {
    const { body } = outgoing;
    const suffix = encodeAddSuffix(outgoing);
    const restBytes = body.length + (suffix?.length ?? 0);
    const bytes = bytesOfAddPrefix(outgoing) + restBytes;
    const to = frameWriter(head, sizeOfPart(shapes.add, bytes) - restBytes);
    putAddPrefix(startPart(to, shapes.add, bytes), outgoing);
    return { first: to.finish(), rest: suffix === undefined ? [body] : [body, suffix] };
  }
  const shape = shapes[outgoing.type];
  const bytes = shape.request.sizeOfFields(outgoing);
  const to = frameWriter(head, sizeOfPart(shape, bytes));
  shape.request.putFields(startPart(to, shape, bytes), outgoing);
  return { first: to.finish(), rest: noPieces };
}

/** @param txnId that of the first add. The others have the following ones. */
export function encodeAddBatch(adds: readonly OutgoingAdd[], txnId: bigint): FramePieces {
  const rest = encodeBatchBody(adds);
  let bytes = 0;
  for (const piece of rest) bytes += piece.length;
  const head = { version: protocolVersion, operation: addBatch.operation, txnId, priority: undefined };
  const to = frameWriter(head, sizeOfPart(addBatch, bytes) - bytes);
  return { first: startPart(to, addBatch, bytes).finish(), rest };
}

function sizeOfPart({ field }: Pick<Shape, "field">, bytes: number): number {
  return bytesOfTag(field * 8) + bytesOfDelimited(bytes);
}

function startPart(to: ProtoWriter, { field }: Pick<Shape, "field">, bytes: number): ProtoWriter {
  return to.uint32(field * 8 + lengthDelimited).uint32(bytes);
}

/** @returns a frame for the wire port. */
export function encodeResponse(response: BookieResponse): Uint8Array {
  const { txnId, status } = response;
  const head = { version: protocolVersion, operation: operationOf(response), txnId, priority: undefined };
  const shape = response.type === "bare" ? undefined : shapes[response.type];
  const bytes = shape?.response.sizeOfFields(response) ?? 0;
  const partBytes = shape === undefined ? 0 : sizeOfPart(shape, bytes);
  const to = frameWriter(head, bytesOfTag(statusTag) + statusType.size(status) + partBytes);
  statusType.put(to.uint32(statusTag), status);
  shape?.response.putFields(startPart(to, shape, bytes), response);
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

function decodeEnvelope(frame: Uint8Array, mayBeBatch = false): Envelope {
  const from = new ProtoReader(frame);
  let head: Header | undefined;
  let status: Status | undefined;
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === headerTag) head = getHeader(from.nested());
    else if (tag === statusTag) status = statusType.get(from);
    else from.skip(tag);
  }
  if (head === undefined) throw new LogError("malformed-frame", "the frame has no header");
  if (head.version < 1 || head.version > protocolVersion)
    throw new LogError("malformed-frame", `protocol version ${head.version} is not supported`);
  if (mayBeBatch && head.operation === addBatch.operation)
    return { head, status, operation: undefined, part: partOf(frame, addBatch.field) };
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
  return requestOf(decodeEnvelope(frame));
}

/** Like `decodeRequest`, for a bookie that accepts batches. */
export function decodeRequestOrBatch(frame: Uint8Array): BookieRequest | AddBatch {
  const envelope = decodeEnvelope(frame, true);
  const { head, part } = envelope;
  if (head.operation !== addBatch.operation) return requestOf(envelope);
  if (part === undefined) throw missingField("addBatch");
  const { txnId, priority, version } = head;
  return addBatchFields.getFields(part, {
    type: "add-batch",
    txnId,
    priority,
    version,
  } as object) as AddBatch;
}

function requestOf({ head, operation, part }: Envelope): BookieRequest {
  if (operation === "add" && part !== undefined) return getAddRequest(part, head);
  const { txnId, priority, version } = head;
  const common = { txnId, priority, version };
  if (operation === undefined) return { type: "unserved", ...common, operation: head.operation };
  if (operation !== "add" && part !== undefined)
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
