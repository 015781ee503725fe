/** RSA keys and paddings. Source: RFC 8017. */
import * as crypto from "node:crypto";
import type { Guest } from "../guest.ts";
import { der, derInteger, modularInverse, randomBytes, randomPrime, toBytes, toInteger } from "./numbers.ts";

const { RSA_NO_PADDING: padding, RSA_PSS_SALTLEN_DIGEST } = crypto.constants;

function hashed(hash: string, ...parts: readonly Uint8Array[]): Buffer {
  return crypto.createHash(hash).update(Buffer.concat(parts)).digest();
}

/** Applies the mask of MGF1. */
function masked(bytes: Uint8Array, hash: string, seed: Uint8Array): Uint8Array {
  const mask: number[] = [];
  for (let counter = 0n; mask.length < bytes.length; counter++)
    mask.push(...hashed(hash, seed, toBytes(counter, 32)));
  return Uint8Array.from(bytes, (byte, at) => byte ^ (mask[at] ?? 0));
}

function modulusBits(key: crypto.KeyObject): number {
  return key.asymmetricKeyDetails?.modulusLength ?? 0;
}

export function generateRsaKey(guest: Guest, bits: number, e: bigint): crypto.KeyObject {
  const prime = (length: number): bigint =>
    randomPrime(guest, length, (candidate) => modularInverse(e, candidate - 1n) !== 0n);
  const [p, q] = [prime(Math.ceil(bits / 2)), prime(Math.floor(bits / 2))];
  const d = modularInverse(e, (p - 1n) * (q - 1n));
  const fields = [0n, p * q, e, d, p, q, d % (p - 1n), d % (q - 1n), modularInverse(q, p)];
  return crypto.createPrivateKey({
    key: der("sequence", ...fields.map(derInteger)),
    format: "der",
    type: "pkcs1",
  });
}

/** Section 9.1.1. @param saltLength a number of bytes or one of OpenSSL's constants. Default: the longest. */
export function signPss(
  guest: Guest,
  key: crypto.KeyObject,
  hash: string,
  digest: Buffer,
  saltLength?: number,
): Buffer {
  const bits = modulusBits(key);
  const saltBytesMax = Math.ceil((bits - 1) / 8) - digest.length - 2;
  const saltBytes = saltLength === RSA_PSS_SALTLEN_DIGEST ? digest.length : (saltLength ?? saltBytesMax);
  const salt = randomBytes(guest, saltBytes < 0 ? saltBytesMax : saltBytes);
  const seed = hashed(hash, Buffer.alloc(8), digest, salt);
  const block = Buffer.concat([Buffer.alloc(saltBytesMax - salt.length), Buffer.of(1), salt]);
  const encoded = toInteger(Buffer.concat([masked(block, hash, seed), seed, Buffer.of(0xbc)]));
  return crypto.privateEncrypt({ key, padding }, toBytes(BigInt.asUintN(bits - 1, encoded), bits));
}

/** Section 7.1.1. */
export function encryptOaep(
  guest: Guest,
  key: crypto.KeyObject,
  message: Buffer,
  { hash, maskHash, label }: { readonly hash: string; readonly maskHash: string; readonly label: Buffer },
): Buffer {
  const labelHash = hashed(hash, label);
  const zeros = Buffer.alloc(Math.ceil(modulusBits(key) / 8) - message.length - 2 * labelHash.length - 2);
  const seed = randomBytes(guest, labelHash.length);
  const block = masked(Buffer.concat([labelHash, zeros, Buffer.of(1), message]), maskHash, seed);
  return crypto.publicEncrypt(
    { key, padding },
    Buffer.concat([Buffer.of(0), masked(seed, maskHash, block), block]),
  );
}

/** Section 7.2.1. */
export function encryptPkcs1(guest: Guest, key: crypto.KeyObject, message: Buffer): Buffer {
  const filler = randomBytes(guest, Math.ceil(modulusBits(key) / 8) - message.length - 3).map(
    (byte) => byte || 1,
  );
  return crypto.publicEncrypt(
    { key, padding },
    Buffer.concat([Buffer.of(0, 2), filler, Buffer.of(0), message]),
  );
}
