import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import { LogError } from "../../../core/base/errors.ts";
import { frameItemsMax } from "../../../core/commitlog/limits.ts";
import { decodeFrames, encodeFrames } from "./frame-codec.ts";
import { loadService } from "./service-definition.ts";

export type Frames = readonly Uint8Array[];

const packageName = "quorumlog.v1";

/** A stream of frame batches, with the hand-written codec for the message `Frames`. */
const sessionMethod: MethodDefinition<Frames, Frames> = {
  path: `/${packageName}.Log/Session`,
  requestStream: true,
  responseStream: true,
  requestSerialize: encodeFrames,
  requestDeserialize: decodeFrames,
  responseSerialize: encodeFrames,
  responseDeserialize: decodeFrames,
};

/** The client service from the .proto file. 64-bit fields stay below 2^53 and are decoded as numbers. */
export function loadLogService(): ServiceDefinition {
  const methods = loadService("quorumlog", `${packageName}.Log`, { longs: Number, defaults: true });
  const stream = methods["AppendStream"] as MethodDefinition<object, object>;
  const requestDeserialize = (bytes: Buffer): Batch<object> => new Batch(bytes, stream.requestDeserialize);
  return { ...methods, Session: sessionMethod, AppendStream: { ...stream, requestDeserialize } };
}

/** The standard gRPC health service. */
export function loadHealthService(): ServiceDefinition {
  return loadService("health", "grpc.health.v1.Health", { enums: String, defaults: true });
}

/**
 * A message that is decoded lazily. Many may be queued, and decoded entries take more memory than their
 * encoding.
 */
export class Batch<Message> {
  private readonly bytes: Buffer;
  private readonly decode: (bytes: Buffer) => Message;

  constructor(bytes: Buffer, decode: (bytes: Buffer) => Message) {
    this.bytes = bytes;
    this.decode = decode;
  }

  /** @throws LogError malformed-frame, batch-too-large. */
  message(): Message {
    if (fieldsOf(this.bytes) > frameItemsMax)
      throw new LogError("batch-too-large", `more than ${frameItemsMax} entries in one message`);
    try {
      return this.decode(this.bytes);
    } catch (error) {
      throw new LogError("malformed-frame", "the message does not match the .proto definition", {
        cause: error,
      });
    }
  }
}

/** The size of a fixed-width value by protobuf wire type. Type 2 is length-prefixed. */
const wireBytes: { readonly [type: number]: number } = { 1: 8, 5: 4 };

/** Counts the fields of a protobuf message. Malformed input is left for the decoder to report. */
function fieldsOf(message: Uint8Array): number {
  let fields = 0;
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let factor = 1; at < message.length; factor *= 128) {
      const byte = message[at++] as number;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) break;
    }
    return value;
  };
  while (at < message.length) {
    fields += 1;
    const type = varint() % 8;
    const value = type === 0 || type === 2 ? varint() : 0;
    at += type === 2 ? value : (wireBytes[type] ?? 0);
  }
  return fields;
}
