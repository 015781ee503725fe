import { getU32, putU32 } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import { masterKeyBytes } from "./digest.ts";
import { entryHeadOf, getBigint, getInteger, putBigint } from "./entry.ts";
import { ProtoReader, ProtoWriter } from "./protobuf-bytes.ts";
import { authMessage, type BookieRequest, highPriority, type ReadRequest } from "./request.ts";
import type { BookieResponse } from "./response.ts";
import type { Status } from "./status.ts";

/**
 * Version 2 of the protocol, which many clients still prefer. It has fixed layouts after `version 1 |
 * operation 1 | flags 2`. There are no transaction ids; a response identifies the operation, the ledger and
 * the entry. Requests and responses mean the same as in version 3.
 */
const operations = { add: 1, read: 2, auth: 3, batchRead: 7 } as const;
const fencing = 1;
const recoveryAdd = 2;
const urgent = 4;

const headBytes = 4;
const idBytes = 16;
const batchBytes = 20;

const codes: { readonly [status in Status]: number } = {
  EOK: 0,
  ENOLEDGER: 1,
  ENOENTRY: 2,
  EBADREQ: 100,
  EIO: 101,
  EUA: 102,
  EBADVERSION: 103,
  EFENCED: 104,
  EREADONLY: 105,
  ETOOMANYREQUESTS: 106,
  EUNKNOWNLEDGERSTATE: 107,
};

/** Reads several entries, starting at `first`, in one response. */
export interface BatchRead {
  readonly first: ReadRequest;
  readonly requestId: bigint;
  /** 0 or less for no limit. */
  readonly entriesMax: number;
  readonly bytesMax: number;
}

/** A version 2 request, with the encoder for its response. */
export type V2Request =
  | {
      readonly type: "single";
      readonly request: BookieRequest;
      readonly encode: (response: BookieResponse) => Uint8Array;
    }
  | {
      readonly type: "batch";
      readonly batch: BatchRead;
      readonly encode: (status: Status, entries: readonly Uint8Array[]) => Uint8Array;
    };

/** @throws LogError malformed-frame; the caller closes the connection. */
export function decodeV2Request(frame: Uint8Array): V2Request {
  if (frame.length < headBytes) throw malformed("the frame has no header");
  const head = getU32(frame, 0);
  const given = head >>> 24;
  const operation = (head >>> 16) & 255;
  const flags = head & 0xffff;
  if (given === 0) throw malformed("protocol version 0 is not supported");
  const common = {
    txnId: 0n,
    // Map versions 1 and 2 to 3, the only version that a bookie serves. Any other is refused.
    version: given <= 2 ? 3 : 1,
    ...((flags & urgent) !== 0 ? { priority: highPriority } : {}),
  };
  // A response echoes the version and the operation, without the flags.
  const responseHead = (head & 0xffff_0000) >>> 0;
  switch (operation) {
    case operations.add: {
      const bodyAt = headBytes + masterKeyBytes;
      const body = frame.subarray(bodyAt);
      const ids = entryHeadOf(body);
      if (ids === undefined) throw malformed("the entry's header is truncated");
      const masterKey = frame.subarray(headBytes, bodyAt);
      const { ledgerId, entryId } = ids;
      const flag = (flags & recoveryAdd) !== 0 ? "RECOVERY_ADD" : undefined;
      const request: BookieRequest = { type: "add", ...common, ledgerId, entryId, masterKey, body, flag };
      return {
        type: "single",
        request,
        encode: (response) => encodeV2Response(responseHead, response.status, request),
      };
    }
    case operations.read: {
      const request = { ...common, ...readOf(frame, flags, headBytes + idBytes, given) };
      const encode = (response: BookieResponse): Uint8Array =>
        encodeV2Response(
          responseHead,
          response.status,
          request,
          response.type === "read" ? response.body : undefined,
        );
      return { type: "single", request, encode };
    }
    case operations.batchRead:
      return batchOf(frame, responseHead, {
        ...common,
        ...readOf(frame, flags, headBytes + idBytes + batchBytes, given),
      });
    case operations.auth: {
      const message = authMessage.getFields(new ProtoReader(frame, headBytes), {});
      return {
        type: "single",
        request: { type: "auth", ...common, ...message },
        encode: (response) => encodeAuthResponse(responseHead, response),
      };
    }
    default:
      throw malformed(`unknown operation ${operation}`);
  }
}

function malformed(what: string): LogError {
  return new LogError("malformed-frame", what);
}

/** @param keyAt the offset of a fencing read's master key. Version 1 has none. */
function readOf(
  frame: Uint8Array,
  flags: number,
  keyAt: number,
  version: number,
): Omit<ReadRequest, "txnId"> {
  const isFencing = (flags & fencing) !== 0;
  const hasKey = isFencing && version > 1;
  if (frame.length < keyAt + (hasKey ? masterKeyBytes : 0)) throw malformed("the read request is truncated");
  const entryId = getInteger(frame, headBytes + 8);
  if (Number.isNaN(entryId)) throw malformed("the entry id exceeds 2^53 - 1");
  return {
    type: "read",
    ledgerId: getBigint(frame, headBytes),
    entryId,
    ...(isFencing ? { flag: "FENCE_LEDGER" as const } : {}),
    ...(hasKey ? { masterKey: frame.subarray(keyAt, keyAt + masterKeyBytes) } : {}),
  };
}

interface Ids {
  readonly ledgerId: bigint;
  readonly entryId: number;
}

/** Writes `head 4 | code 4 | ledgerId 8 | entryId 8`, and leaves `moreBytes` for the rest. */
function allocateResponse(
  head: number,
  status: Status,
  { ledgerId, entryId }: Ids,
  moreBytes: number,
): Uint8Array {
  const encoded = new Uint8Array(2 * headBytes + idBytes + moreBytes);
  putU32(encoded, 0, head);
  putU32(encoded, 4, codes[status]);
  putBigint(encoded, 8, ledgerId);
  putBigint(encoded, 16, BigInt(entryId));
  return encoded;
}

function encodeV2Response(
  head: number,
  status: Status,
  ids: Ids,
  body: Uint8Array = new Uint8Array(0),
): Uint8Array {
  const encoded = allocateResponse(head, status, ids, body.length);
  encoded.set(body, encoded.length - body.length);
  return encoded;
}

function batchOf(frame: Uint8Array, head: number, first: ReadRequest): V2Request {
  const at = headBytes + idBytes;
  const requestId = getBigint(frame, at);
  const batch: BatchRead = {
    first,
    requestId,
    entriesMax: getU32(frame, at + 8) | 0,
    bytesMax: Math.max(0, Number(getBigint(frame, at + 12))),
  };
  const encode = (status: Status, entries: readonly Uint8Array[]): Uint8Array => {
    let bytes = 8;
    for (const entry of entries) bytes += 4 + entry.length;
    const encoded = allocateResponse(head, status, first, bytes);
    let to = encoded.length - bytes;
    putBigint(encoded, to, requestId);
    to += 8;
    for (const entry of entries) {
      putU32(encoded, to, entry.length);
      encoded.set(entry, to + 4);
      to += 4 + entry.length;
    }
    return encoded;
  };
  return { type: "batch", batch, encode };
}

/** The overhead of a batch response and of each entry in it. Both count towards the batch's size limit. */
export const batchHeadBytes = 36;
export const batchEntryBytes = 4;

function encodeAuthResponse(head: number, response: BookieResponse): Uint8Array {
  if (response.type !== "auth") return encodeV2Response(head, response.status, { ledgerId: 0n, entryId: 0 });
  const to = new ProtoWriter(new Uint8Array(headBytes + authMessage.sizeOfFields(response)));
  const start = new Uint8Array(headBytes);
  putU32(start, 0, head);
  to.raw(start);
  authMessage.putFields(to, response);
  return to.finish();
}
