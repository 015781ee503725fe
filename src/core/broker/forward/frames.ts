import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import type { RemoteEnd } from "../../io/wire.ts";
import { requests } from "../protocol/codes.ts";

/**
 * Frames on the channel from a broker to its leader.
 *
 *     request:  version u8, id u64, term u64, client's host (text), port u32, loopback u8, remoting request
 *     response: version u8, id u64, remoting response; nothing if the receiver no longer serves in that term
 */
const version = 1;
const hostBytesMax = 255;

/** A reply is not among them: it is pushed to a client of the broker that receives it. */
export const forwardedCodes: ReadonlySet<number> = new Set([
  requests.sendMessage,
  requests.sendMessageV2,
  requests.sendBatch,
  requests.sendKeyedBatch,
  requests.endTransaction,
  // Apache's admin API sends it to every member, and stops at the first refusal.
  requests.deleteTopicInBroker,
]);

/**
 * What Apache's consumers send to the id 0 of their cached route, wherever they pull. A leader executes these for
 * other members.
 */
export const forwardedConsumerCodes: ReadonlySet<number> = new Set([
  requests.updateConsumerOffset,
  requests.queryConsumerOffset,
  requests.sendMessageBack,
  requests.lockQueues,
  requests.unlockQueues,
]);

/** Our own field in a response that came from another broker. It notifies a client that its route is out of date. */
export const forwardedField = "quorumlogForwarded";

/**
 * The remark of a forwarded request that its client has sent one-way. The leader responds to it, but must not refuse it
 * for overload. A signature does not cover the remark, and release 0.5 ignores it.
 */
export const oneWayRemark = "one-way";

/** A client's request, with its account and signature unchanged. */
export interface ClientRequest {
  readonly client: RemoteEnd;
  readonly frame: Uint8Array;
}

export interface ForwardedRequest extends ClientRequest {
  readonly id: number;
  /** Only the leader of this term may execute it. */
  readonly term: number;
}

export const responseHeader = (id: number): Uint8Array => new ByteWriter(16).u8(version).u64(id).finish();

export function requestHeader(id: number, term: number, { host, port, isLoopback }: RemoteEnd): Uint8Array {
  return new ByteWriter(64)
    .u8(version)
    .u64(id)
    .u64(term)
    .text(host)
    .u32(port)
    .u8(Number(isLoopback))
    .finish();
}

function readId(reader: ByteReader): number {
  if (reader.u8() !== version)
    throw new LogError("wrong-version", "a forwarded frame has an unknown version");
  return reader.u64();
}

/** @throws LogError */
export function decodeRequest(bytes: Uint8Array): ForwardedRequest {
  const reader = new ByteReader(bytes);
  const [id, term] = [readId(reader), reader.u64()];
  const client = { host: reader.text(hostBytesMax), port: reader.u32(), isLoopback: reader.u8() === 1 };
  return { id, term, client, frame: reader.raw(reader.remaining) };
}

/** @throws LogError */
export function decodeResponse(bytes: Uint8Array): { readonly id: number; readonly frame: Uint8Array } {
  const reader = new ByteReader(bytes);
  return { id: readId(reader), frame: reader.raw(reader.remaining) };
}
