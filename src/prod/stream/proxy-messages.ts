import type { MethodDefinition } from "@grpc/grpc-js";
import type { MessageType } from "../../core/ledger/protocol/protobuf.ts";
import {
  bytes,
  int64,
  integer,
  message,
  optional,
  repeated,
  text,
} from "../../core/ledger/protocol/protobuf.ts";
import { ProtoReader, ProtoWriter } from "../../core/ledger/protocol/protobuf-bytes.ts";
import { isStreamFaultCode, StreamFault } from "../../core/stream/fault.ts";
import type { ProxyOutcome, ProxyWrite } from "../../core/stream/proxy-protocol.ts";

/** The outcome of one record, with the record's id. */
export interface WriteResult {
  readonly id: number;
  readonly outcome: ProxyOutcome;
}

// The messages of `streams.proto`. A sender may omit any field that is zero or empty.

interface WireRecord {
  readonly id?: number;
  readonly attempt?: number;
  readonly stream?: string;
  readonly data?: Uint8Array;
  readonly txid?: bigint | undefined;
}

interface WireDlsn {
  readonly segment?: number;
  readonly entry?: number;
  readonly slot?: number;
}

interface WireRefusal {
  readonly code?: string;
  readonly message?: string;
}

interface WireOutcome {
  readonly id?: number;
  readonly place?: WireDlsn;
  readonly owner?: string;
  readonly refusal?: WireRefusal;
}

const writeRequest = message<{ readonly records: readonly WireRecord[] }>({
  records: repeated(
    1,
    message<WireRecord>({
      id: optional(1, integer),
      attempt: optional(2, integer),
      stream: optional(3, text),
      data: optional(4, bytes),
      txid: optional(5, int64),
    }),
  ),
});

const place = message<WireDlsn>({
  segment: optional(1, integer),
  entry: optional(2, integer),
  slot: optional(3, integer),
});

const writeResponse = message<{ readonly outcomes: readonly WireOutcome[] }>({
  outcomes: repeated(
    1,
    message<WireOutcome>({
      id: optional(1, integer),
      place: optional(2, place),
      owner: optional(3, text),
      refusal: optional(4, message<WireRefusal>({ code: optional(1, text), message: optional(2, text) })),
    }),
  ),
});

function encoded<T>(type: MessageType<T>, value: T): Buffer {
  const writer = new ProtoWriter(type.sizeOfFields(value));
  type.putFields(writer, value);
  const { buffer, byteOffset, length } = writer.finish();
  return Buffer.from(buffer, byteOffset, length);
}

/** Byte fields are plain Uint8Array views, because Buffer's `slice` does not copy. */
function decoded<T>(type: MessageType<T>, { buffer, byteOffset, length }: Buffer): T {
  return type.getFields(new ProtoReader(new Uint8Array(buffer, byteOffset, length)), {});
}

/** One message carries records or outcomes up to this, or a single larger one. Both ends accept four times as much. */
export const messageBytesMax: number = 1_024 * 1_024;
/** An upper bound on the tags, lengths and numbers of one record or outcome. */
const fieldBytesMax = 64;

/** An upper bound: a UTF-16 code unit takes up to three bytes. */
export function bytesOfWrite({ stream, payload }: ProxyWrite): number {
  return fieldBytesMax + 3 * stream.length + payload.length;
}

export function bytesOfResult({ outcome }: WriteResult): number {
  const text = "fault" in outcome ? outcome.fault.message : "owner" in outcome ? outcome.owner : "";
  return fieldBytesMax + 3 * text.length;
}

/** Splits records or outcomes into messages, preserving their order. */
export function splitIntoMessages<T>(items: readonly T[], bytesOf: (item: T) => number): T[][] {
  const messages: T[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const item of items) {
    const more = bytesOf(item);
    if (bytes + more > messageBytesMax) {
      messages.push([]);
      bytes = 0;
    }
    messages.at(-1)?.push(item);
    bytes += more;
  }
  return messages;
}

/** `WriteRequest`. */
export function encodeWrites(writes: readonly ProxyWrite[]): Buffer {
  return encoded(writeRequest, {
    records: writes.map(({ payload, ...write }) => ({ ...write, data: payload })),
  });
}

/** @throws LogError malformed-frame */
export function decodeWrites(request: Buffer): readonly ProxyWrite[] {
  return decoded(writeRequest, request).records.map(
    ({ id = 0, attempt = 0, stream = "", txid, data = new Uint8Array(0) }) => {
      return { id, attempt, stream, txid, payload: data };
    },
  );
}

/** `WriteResponse`. */
export function encodeResults(results: readonly WriteResult[]): Buffer {
  return encoded(writeResponse, {
    outcomes: results.map(({ id, outcome }) => ({ id, ...wireOutcome(outcome) })),
  });
}

function wireOutcome(outcome: ProxyOutcome): WireOutcome {
  if ("owner" in outcome) return { owner: outcome.owner };
  if ("fault" in outcome) return { refusal: { code: outcome.fault.code, message: outcome.fault.message } };
  const { segment, entryId, slot } = outcome.dlsn;
  return { place: { segment, entry: entryId, slot } };
}

/** @throws LogError malformed-frame */
export function decodeResults(response: Buffer): readonly WriteResult[] {
  return decoded(writeResponse, response).outcomes.map(({ id = 0, ...outcome }) => {
    return { id, outcome: outcomeOf(outcome) };
  });
}

function outcomeOf({ place: at, owner, refusal }: WireOutcome): ProxyOutcome {
  if (at !== undefined) {
    const { segment = 0, entry = 0, slot = 0 } = at;
    return { dlsn: { segment, entryId: entry, slot } };
  }
  if (owner !== undefined) return { owner };
  const { code = "", message = "" } = refusal ?? { message: "the proxy's response is malformed" };
  return { fault: new StreamFault(isStreamFaultCode(code) ? code : "outcome-unknown", message) };
}

/** The service `Streams` of `streams.proto`. */
export const streamsService: {
  readonly Write: MethodDefinition<readonly ProxyWrite[], readonly WriteResult[]>;
} = {
  Write: {
    path: "/quorumlog.v1.Streams/Write",
    requestStream: true,
    responseStream: true,
    requestSerialize: encodeWrites,
    requestDeserialize: decodeWrites,
    responseSerialize: encodeResults,
    responseDeserialize: decodeResults,
  },
};
