import { getU16, getU32, putU16, putU32 } from "../../../core/base/bytes.ts";
import { type FaultCode, LogError } from "../../../core/base/errors.ts";
import type { Service } from "../../../core/io/network.ts";
import { escapeControls } from "../process/escape-controls.ts";

/**
 * The handshake that precedes the frames on every connection to a node, from a peer or a client:
 *
 * | offset | bytes | greeting | response |
 * |---|---|---|---|
 * | 0 | 4 | "QLOG" | "QLOG" |
 * | 4 | 1 | version | the server's version |
 * | 5 | 1 | 1 control, 2 bulk, 3 client, 4 channel | 0 accepted, 1 refused, 2 not understood, 3 full: retry later |
 * | 6 | 2 | 0 | length of the UTF-8 reason that follows |
 */
export interface Greeting {
  readonly version: number;
  /** Undefined for a service that this build does not know. */
  readonly service: Service | undefined;
}

export const greetingVersion = 1;
export const greetingBytes = 8;
/** The first bytes of every greeting. */
export const greetingMagic: Uint8Array = new TextEncoder().encode("QLOG");
const magic = getU32(greetingMagic, 0);
const reasonBytesMax = 4_096;

const services: readonly (Service | undefined)[] = [
  undefined,
  "peer-control",
  "peer-bulk",
  "client",
  "peer-channel",
];

export function encodeGreeting(service: Service): Uint8Array {
  const bytes = new Uint8Array(greetingBytes);
  putU32(bytes, 0, magic);
  bytes[4] = greetingVersion;
  bytes[5] = services.indexOf(service);
  return bytes;
}

/** Decodes the first `greetingBytes` of a connection that opens with the magic. */
export function decodeGreeting(bytes: Uint8Array): Greeting {
  return { version: bytes[4] as number, service: services[bytes[5] as number] };
}

const verdicts = ["welcome", "refused", "not-understood", "full"] as const;
export type Verdict = (typeof verdicts)[number];

/** @param why a human-readable reason for a rejection. */
export function encodeGreetingResponse(verdict: Verdict, why = ""): Uint8Array {
  const reason = new TextEncoder().encode(why).subarray(0, reasonBytesMax);
  const bytes = new Uint8Array(greetingBytes + reason.length);
  putU32(bytes, 0, magic);
  bytes[4] = greetingVersion;
  bytes[5] = verdicts.indexOf(verdict);
  putU16(bytes, 6, reason.length);
  bytes.set(reason, greetingBytes);
  return bytes;
}

/** Why a connection was rejected. `pending-full` may clear once another client disconnects. */
export interface Refused {
  readonly code: Extract<FaultCode, "not-authorised" | "pending-full">;
  readonly why: string;
}

/** A decoded response to a greeting, and its length in bytes. */
export interface GreetingResponse {
  /** Why the connection was rejected; undefined if it was accepted. */
  readonly refusal: Refused | undefined;
  readonly bytes: number;
}

/**
 * @returns undefined while the response is incomplete.
 * @throws LogError malformed-frame if this is not a valid response, wrong-version if the remote end did not
 * understand the greeting.
 */
export function decodeGreetingResponse(bytes: Uint8Array): GreetingResponse | undefined {
  for (let at = 0; at < Math.min(bytes.length, greetingMagic.length); at++)
    if (bytes[at] !== greetingMagic[at])
      throw new LogError("malformed-frame", "this is not a quorumlog node");
  if (bytes.length < greetingBytes) return undefined;
  const length = getU16(bytes, 6);
  if (length > reasonBytesMax)
    throw new LogError("malformed-frame", "the reason in the greeting response is too long");
  const end = greetingBytes + length;
  if (bytes.length < end) return undefined;
  const verdict = verdicts[bytes[5] as number];
  if (verdict === "welcome") return { refusal: undefined, bytes: end };
  const reason = escapeControls(new TextDecoder().decode(bytes.subarray(greetingBytes, end)));
  if (verdict === "refused") return { refusal: { code: "not-authorised", why: reason }, bytes: end };
  if (verdict === "full") return { refusal: { code: "pending-full", why: reason }, bytes: end };
  if (verdict === "not-understood") throw new LogError("wrong-version", reason);
  throw new LogError("malformed-frame", `unknown greeting response ${bytes[5]}`);
}
