import { concatBytes, putU32, sameBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/crc32.ts";
import { crc32c } from "../../base/crc32c.ts";
import { sha1 } from "../../base/sha1.ts";

/** How a ledger's entries are protected. Only `HMAC` requires the password to compute. */
export type DigestType = "CRC32" | "CRC32C" | "HMAC" | "DUMMY";

export const masterKeyBytes = 20;

/** The key that a bookie checks before it adds an entry or fences the ledger. */
export function masterKeyOf(password: Uint8Array): Uint8Array {
  return keyOf("ledger", password);
}

function keyOf(purpose: "ledger" | "mac", password: Uint8Array): Uint8Array {
  return sha1(concatBytes([new TextEncoder().encode(purpose), password]));
}

/** The digest sits between an entry's header and its payload, and covers both. */
export interface Digest {
  readonly type: DigestType;
  readonly bytes: number;
  /** Computes the digest of the rest of the packet, and writes it at `at`. */
  seal(packet: Uint8Array, at: number): void;
  /** Whether the bytes at `at` are the digest of the rest of the packet. */
  verify(packet: Uint8Array, at: number): boolean;
}

export function digestOf(type: DigestType, password: Uint8Array): Digest {
  switch (type) {
    case "CRC32":
      return digest(type, 8, checksum(crc32));
    case "CRC32C":
      return digest(type, 4, checksum(crc32c));
    case "HMAC":
      return digest(type, 20, hmacSha1(keyOf("mac", password)));
    case "DUMMY":
      return digest(type, 0, () => {});
  }
}

/** Writes the digest of [0, at) and [from, end) of `packet` to the end of `to`, which is all zero. */
type Compute = (packet: Uint8Array, at: number, from: number, to: Uint8Array) => void;

function digest(type: DigestType, bytes: number, compute: Compute): Digest {
  return {
    type,
    bytes,
    seal(packet, at) {
      compute(packet, at, at + bytes, packet.subarray(at, at + bytes).fill(0));
    },
    verify(packet, at) {
      const expected = new Uint8Array(bytes);
      compute(packet, at, at + bytes, expected);
      return sameBytes(packet.subarray(at, at + bytes), expected);
    },
  };
}

function checksum(crc: typeof crc32c): Compute {
  return (packet, at, from, to) =>
    putU32(to, to.length - 4, crc(packet, from, packet.length, crc(packet, 0, at)));
}

/** Source: RFC 2104. */
function hmacSha1(key: Uint8Array): Compute {
  const inner = new Uint8Array(64).fill(0x36);
  const outer = new Uint8Array(64).fill(0x5c);
  for (const [i, byte] of key.entries()) {
    inner[i] = byte ^ 0x36;
    outer[i] = byte ^ 0x5c;
  }
  return (packet, at, from, to) =>
    to.set(
      sha1(concatBytes([outer, sha1(concatBytes([inner, packet.subarray(0, at), packet.subarray(from)]))])),
    );
}
