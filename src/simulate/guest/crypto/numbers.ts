/**
 * Integers and their encodings. OpenSSL's randomness cannot be seeded, so this folder performs the random steps of
 * each algorithm and leaves the rest to OpenSSL. The results are valid but predictable.
 */
import { checkPrimeSync } from "node:crypto";
import type { Guest } from "../guest.ts";

export type Bytes = ArrayBuffer | ArrayBufferView;

export function toBuffer(bytes: Bytes): Buffer {
  return ArrayBuffer.isView(bytes)
    ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    : Buffer.from(bytes);
}

export function toInteger(bytes: Bytes): bigint {
  return BigInt(`0x0${toBuffer(bytes).toString("hex")}`);
}

export function bitLength(value: bigint): number {
  return value.toString(2).length;
}

/** Big-endian, with leading zeros up to `bits`. */
export function toBytes(value: bigint, bits: number = bitLength(value)): Buffer {
  return Buffer.from(value.toString(16).padStart(2 * Math.ceil(bits / 8), "0"), "hex");
}

export function randomBytes(guest: Guest, length: number): Buffer {
  return toBuffer(Uint8Array.from({ length }, () => guest.draw()));
}

export function randomBits(guest: Guest, bits: number): bigint {
  return BigInt.asUintN(bits, toInteger(randomBytes(guest, Math.ceil(bits / 8))));
}

/** @returns 0 if there is none. */
export function modularInverse(value: bigint, modulus: bigint): bigint {
  let [a, b, x, y] = [value % modulus, modulus, 1n, 0n];
  while (b !== 0n) [a, b, x, y] = [b, a % b, y, x - (a / b) * y];
  return a === 1n ? (x + modulus) % modulus : 0n;
}

/** Its two highest bits are set, so that the product of two has their total length. */
export function randomPrime(
  guest: Guest,
  bits: number,
  isSuitable: (candidate: bigint) => boolean = () => true,
): bigint {
  for (;;) {
    const candidate = randomBits(guest, bits) | (3n << BigInt(bits - 2)) | 1n;
    if (checkPrimeSync(candidate) && isSuitable(candidate)) return candidate;
  }
}

const derTags = { integer: 2, octets: 4, identifier: 6, sequence: 48 };

export function der(
  type: "integer" | "octets" | "identifier" | "sequence",
  ...parts: readonly Uint8Array[]
): Buffer {
  const content = Buffer.concat(parts);
  const length = toBytes(BigInt(content.length));
  const head = content.length < 128 ? [derTags[type]] : [derTags[type], 128 + length.length];
  return Buffer.concat([Buffer.from(head), length, content]);
}

export function derInteger(value: bigint): Buffer {
  return der("integer", toBytes(value, bitLength(value) + 1));
}
