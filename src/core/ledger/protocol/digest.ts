import { concatBytes, getU32, putU32, sameBytes } from "../../base/bytes.ts";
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
      return checksum(type, 8, crc32);
    case "CRC32C":
      return checksum(type, 4, crc32c);
    case "HMAC":
      return hmacSha1(keyOf("mac", password));
    case "DUMMY":
      return { type, bytes: 0, seal: () => undefined, verify: () => true };
  }
}

/** @param bytes 4, or 8 for a checksum that is stored after four zeros. */
function checksum(type: DigestType, bytes: number, crc: typeof crc32c): Digest {
  const compute = (packet: Uint8Array, at: number): number =>
    crc(packet, at + bytes, packet.length, crc(packet, 0, at));
  return {
    type,
    bytes,
    seal(packet, at) {
      putU32(packet, at, 0);
      putU32(packet, at + bytes - 4, compute(packet, at));
    },
    verify: (packet, at) =>
      packet.length >= at + bytes &&
      (bytes === 4 || getU32(packet, at) === 0) &&
      getU32(packet, at + bytes - 4) === compute(packet, at),
  };
}

/** Source: RFC 2104. */
function hmacSha1(key: Uint8Array): Digest {
  const bytes = 20;
  const inner = new Uint8Array(64).fill(0x36);
  const outer = new Uint8Array(64).fill(0x5c);
  for (const [i, byte] of key.entries()) {
    inner[i] = byte ^ 0x36;
    outer[i] = byte ^ 0x5c;
  }
  const compute = (packet: Uint8Array, at: number): Uint8Array =>
    sha1(
      concatBytes([outer, sha1(concatBytes([inner, packet.subarray(0, at), packet.subarray(at + bytes)]))]),
    );
  return {
    type: "HMAC",
    bytes,
    seal: (packet, at) => packet.set(compute(packet, at), at),
    verify: (packet, at) => sameBytes(packet.subarray(at, at + bytes), compute(packet, at)),
  };
}
