import type { MethodDefinition } from "@grpc/grpc-js";
import { sameBytes } from "../../../core/base/bytes.ts";
import { text } from "../../../core/ledger/protocol/protobuf.ts";
import {
  bytesOfBigint,
  bytesOfDelimited,
  bytesOfInteger,
  lengthDelimited,
  ProtoReader,
  ProtoWriter,
} from "../../../core/ledger/protocol/protobuf-bytes.ts";
import type { Dlsn } from "../../../core/stream/dlsn.ts";
import { isStreamFaultCode, StreamFault } from "../../../core/stream/fault.ts";
import type { ProxyOutcome, ProxyWrite, RecordOrigin } from "../../../core/stream/proxy-protocol.ts";

/** The outcome of one record, with the record's id. */
export interface WriteResult {
  readonly id: number;
  readonly outcome: ProxyOutcome;
}

// The messages of `streams.proto`. A sender may omit any field that is zero or empty. They are coded field by field,
// because interpreting a description took a quarter of the CPU time of a client and of a proxy. Each tag is one byte.

const itemTag = 1 * 8 + lengthDelimited;
const recordTags = {
  id: 1 * 8,
  attempt: 2 * 8,
  stream: 3 * 8 + lengthDelimited,
  data: 4 * 8 + lengthDelimited,
  txid: 5 * 8,
  sequence: 6 * 8,
  firstPending: 7 * 8,
  writer: 8 * 8 + lengthDelimited,
  session: 9 * 8 + lengthDelimited,
  unreachable: 10 * 8 + lengthDelimited,
} as const;
const outcomeTags = {
  id: 1 * 8,
  place: 2 * 8 + lengthDelimited,
  owner: 3 * 8 + lengthDelimited,
  refusal: 4 * 8 + lengthDelimited,
  session: 5 * 8 + lengthDelimited,
} as const;
const placeTags = { segment: 1 * 8, entry: 2 * 8, slot: 3 * 8 } as const;
const refusalTags = { code: 1 * 8 + lengthDelimited, message: 2 * 8 + lengthDelimited } as const;

const noBytes: Uint8Array = new Uint8Array(0);
/** The header in which a client names the namespace that it expects. */
export const namespaceHeader = "quorumlog-namespace-id";
/** The header in which a proxy confirms that it deduplicates. */
export const deduplicationHeader = "quorumlog-deduplicates";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Encodes a message that consists of one repeated field. */
function encodeItems<T>(
  items: readonly T[],
  sizeOf: (item: T, at: number) => number,
  put: (to: ProtoWriter, item: T, at: number) => void,
): Buffer {
  const sizes = items.map(sizeOf);
  let total = 0;
  for (const size of sizes) total += 1 + bytesOfDelimited(size);
  // `finish` checks that every byte was written.
  const message = Buffer.allocUnsafe(total);
  const to = new ProtoWriter(plain(message));
  for (let at = 0; at < items.length; at++)
    put(to.uint32(itemTag).uint32(sizes[at] as number), items[at] as T, at);
  to.finish();
  return message;
}

function decodeItems<T>(message: Buffer, get: (from: ProtoReader) => T): T[] {
  const from = new ProtoReader(plain(message));
  const items: T[] = [];
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === itemTag) items.push(get(from.nested()));
    else from.skip(tag);
  }
  return items;
}

/** Byte fields are plain Uint8Array views, because Buffer's `slice` does not copy. */
function plain({ buffer, byteOffset, length }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

/** One message carries records or outcomes up to this, or a single larger one. Both ends accept four times as much. */
export const messageBytesMax: number = 1_024 * 1_024;
/** An upper bound on the tags, lengths and numbers of one record or outcome. */
const fieldBytesMax = 64;
/** The same for a record's origin, whose texts are ASCII. */
const originFieldBytesMax = 24;

/** An upper bound: a UTF-16 code unit takes up to three bytes. */
export function bytesOfWrite({ stream, payload, origin, unreachable = "" }: ProxyWrite): number {
  const originBytes =
    origin === undefined ? 0 : originFieldBytesMax + origin.writer.length + origin.session.length;
  return fieldBytesMax + 3 * (stream.length + unreachable.length) + payload.length + originBytes;
}

export function bytesOfResult({ outcome }: WriteResult): number {
  if ("dlsn" in outcome) return fieldBytesMax;
  const text =
    "fault" in outcome ? outcome.fault.message : "owner" in outcome ? outcome.owner : outcome.session;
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
  const names = new Map<string, Uint8Array>();
  for (const { stream } of writes) if (!names.has(stream)) names.set(stream, encoder.encode(stream));
  const sizeOf = (
    { id, attempt, stream, payload, txid, origin, unreachable }: ProxyWrite,
    at: number,
  ): number => {
    const numbers =
      bytesOfInteger(id) + bytesOfInteger(attempt) + (txid === undefined ? 0 : 1 + bytesOfBigint(txid));
    return (
      4 +
      numbers +
      (origin === undefined ? 0 : sizeOfOrigin(origin, writes[at - 1]?.origin)) +
      (unreachable === undefined ? 0 : 1 + text.size(unreachable)) +
      bytesOfDelimited((names.get(stream) as Uint8Array).length) +
      bytesOfDelimited(payload.length)
    );
  };
  return encodeItems(
    writes,
    sizeOf,
    (to, { id, attempt, stream, payload, txid, origin, unreachable }, at) => {
      to.uint32(recordTags.id).integer(id);
      to.uint32(recordTags.attempt).integer(attempt);
      to.uint32(recordTags.stream).delimited(names.get(stream) as Uint8Array);
      to.uint32(recordTags.data).delimited(payload);
      if (txid !== undefined) to.uint32(recordTags.txid).bigint(txid);
      if (origin !== undefined) putOrigin(to, origin, writes[at - 1]?.origin);
      if (unreachable !== undefined) text.put(to.uint32(recordTags.unreachable), unreachable);
    },
  );
}

function sizeOfOrigin(
  { writer, sequence, firstPending, session }: RecordOrigin,
  previous?: RecordOrigin,
): number {
  const writerBytes = writer === previous?.writer ? 0 : 1 + text.size(writer);
  const sessionBytes = session === previous?.session ? 0 : 1 + text.size(session);
  return 2 + bytesOfInteger(sequence) + bytesOfInteger(firstPending) + writerBytes + sessionBytes;
}

function putOrigin(to: ProtoWriter, origin: RecordOrigin, previous?: RecordOrigin): void {
  to.uint32(recordTags.sequence).integer(origin.sequence);
  to.uint32(recordTags.firstPending).integer(origin.firstPending);
  if (origin.writer !== previous?.writer) text.put(to.uint32(recordTags.writer), origin.writer);
  if (origin.session !== previous?.session) text.put(to.uint32(recordTags.session), origin.session);
}

/** @throws LogError malformed-frame */
export function decodeWrites(request: Buffer): readonly ProxyWrite[] {
  // Consecutive records usually share their stream, so they share its decoded name too.
  let lastName = noBytes;
  let stream = "";
  let writer = "";
  let session = "";
  return decodeItems(request, (from) => {
    let id = 0;
    let attempt = 0;
    let name = noBytes;
    let payload = noBytes;
    let txid: bigint | undefined;
    let sequence = 0;
    let firstPending = 0;
    let unreachable: string | undefined;
    while (from.hasMore) {
      const tag = from.tag();
      if (tag === recordTags.id) id = from.integer();
      else if (tag === recordTags.attempt) attempt = from.integer();
      else if (tag === recordTags.stream) name = from.slice();
      else if (tag === recordTags.data) payload = from.slice();
      else if (tag === recordTags.txid) txid = from.bigint(true);
      else if (tag === recordTags.sequence) sequence = from.integer();
      else if (tag === recordTags.firstPending) firstPending = from.integer();
      else if (tag === recordTags.writer) writer = decoder.decode(from.slice());
      else if (tag === recordTags.session) session = decoder.decode(from.slice());
      else if (tag === recordTags.unreachable) unreachable = decoder.decode(from.slice()) || undefined;
      else from.skip(tag);
    }
    if (!sameBytes(name, lastName)) stream = decoder.decode(name);
    lastName = name;
    const origin = sequence === 0 ? undefined : { writer, sequence, firstPending, session };
    return { id, attempt, stream, txid, payload, origin, unreachable };
  });
}

/** `WriteResponse`. */
export function encodeResults(results: readonly WriteResult[]): Buffer {
  return encodeItems(results, sizeOfResult, putResult);
}

function sizeOfResult({ id, outcome }: WriteResult): number {
  const idAndTags = 2 + bytesOfInteger(id);
  if ("dlsn" in outcome) return idAndTags + bytesOfDelimited(sizeOfPlace(outcome.dlsn));
  if ("owner" in outcome) return idAndTags + text.size(outcome.owner);
  if ("session" in outcome) return idAndTags + text.size(outcome.session);
  return idAndTags + bytesOfDelimited(sizeOfRefusal(outcome.fault));
}

function sizeOfPlace({ segment, entryId, slot }: Dlsn): number {
  return 3 + bytesOfInteger(segment) + bytesOfInteger(entryId) + bytesOfInteger(slot);
}

function sizeOfRefusal({ code, message }: StreamFault): number {
  return 2 + text.size(code) + text.size(message);
}

function putResult(to: ProtoWriter, { id, outcome }: WriteResult): void {
  to.uint32(outcomeTags.id).integer(id);
  if ("dlsn" in outcome) {
    const { dlsn } = outcome;
    to.uint32(outcomeTags.place).uint32(sizeOfPlace(dlsn));
    to.uint32(placeTags.segment).integer(dlsn.segment);
    to.uint32(placeTags.entry).integer(dlsn.entryId);
    to.uint32(placeTags.slot).integer(dlsn.slot);
  } else if ("owner" in outcome) text.put(to.uint32(outcomeTags.owner), outcome.owner);
  else if ("session" in outcome) text.put(to.uint32(outcomeTags.session), outcome.session);
  else {
    to.uint32(outcomeTags.refusal).uint32(sizeOfRefusal(outcome.fault));
    text.put(to.uint32(refusalTags.code), outcome.fault.code);
    text.put(to.uint32(refusalTags.message), outcome.fault.message);
  }
}

/** @throws LogError malformed-frame */
export function decodeResults(response: Buffer): readonly WriteResult[] {
  // A proxy refuses many records for one reason, and an error is expensive to create.
  let last: StreamFault | undefined;
  const faultOf = ({ code: given, message }: Refusal): StreamFault => {
    const code = isStreamFaultCode(given) ? given : "outcome-unknown";
    if (last?.code !== code || last.message !== message) last = new StreamFault(code, message);
    return last;
  };
  return decodeItems<WriteResult>(response, (from) => {
    let id = 0;
    let dlsn: Dlsn | undefined;
    let owner: string | undefined;
    let session: string | undefined;
    let refusal = missingOutcome;
    while (from.hasMore) {
      const tag = from.tag();
      if (tag === outcomeTags.id) id = from.integer();
      else if (tag === outcomeTags.place) dlsn = getPlace(from.nested());
      else if (tag === outcomeTags.owner) owner = decoder.decode(from.slice());
      else if (tag === outcomeTags.session) session = decoder.decode(from.slice());
      else if (tag === outcomeTags.refusal) refusal = getRefusal(from.nested());
      else from.skip(tag);
    }
    if (dlsn !== undefined) return { id, outcome: { dlsn } };
    if (session !== undefined) return { id, outcome: { session } };
    return { id, outcome: owner === undefined ? { fault: faultOf(refusal) } : { owner } };
  });
}

function getPlace(from: ProtoReader): Dlsn {
  const dlsn = { segment: 0, entryId: 0, slot: 0 };
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === placeTags.segment) dlsn.segment = from.integer();
    else if (tag === placeTags.entry) dlsn.entryId = from.integer();
    else if (tag === placeTags.slot) dlsn.slot = from.integer();
    else from.skip(tag);
  }
  return dlsn;
}

interface Refusal {
  readonly code: string;
  readonly message: string;
}

const missingOutcome: Refusal = { code: "", message: "the proxy's response is malformed" };

function getRefusal(from: ProtoReader): Refusal {
  const refusal = { code: "", message: "" };
  while (from.hasMore) {
    const tag = from.tag();
    if (tag === refusalTags.code) refusal.code = decoder.decode(from.slice());
    else if (tag === refusalTags.message) refusal.message = decoder.decode(from.slice());
    else from.skip(tag);
  }
  return refusal;
}

type WriteMethod = MethodDefinition<readonly ProxyWrite[], readonly WriteResult[]>;

function writeMethod(name: string): WriteMethod {
  return {
    path: `/quorumlog.v1.Streams/${name}`,
    requestStream: true,
    responseStream: true,
    requestSerialize: encodeWrites,
    requestDeserialize: decodeWrites,
    responseSerialize: encodeResults,
    responseDeserialize: decodeResults,
  };
}

/** The service `Streams` of `streams.proto`. */
export const streamsService: {
  readonly Write: WriteMethod;
  readonly WriteOnce: WriteMethod;
  readonly Ping: MethodDefinition<object, object>;
} = {
  Write: writeMethod("Write"),
  WriteOnce: writeMethod("WriteOnce"),
  Ping: {
    path: "/quorumlog.v1.Streams/Ping",
    requestStream: false,
    responseStream: false,
    requestSerialize: () => Buffer.alloc(0),
    requestDeserialize: () => ({}),
    responseSerialize: () => Buffer.alloc(0),
    responseDeserialize: () => ({}),
  },
};

/** A ping or its response may wait behind a whole flow-control window, which takes 8.4 s at 1 Mbit/s. */
export const keepaliveMsMax = 15_000;
