import { createECDH, type KeyObject } from "node:crypto";
import type { Guest } from "../guest.ts";
import { bitLength, modularInverse, randomBits, toBytes, toInteger } from "./numbers.ts";

export interface Curve {
  /** As OpenSSL names it. */
  readonly name: string;
  readonly jwkName: string;
  readonly order: bigint;
}

/** Source: SEC 2, "Recommended Elliptic Curve Domain Parameters". */
const curves: readonly Curve[] = [
  {
    name: "prime256v1",
    jwkName: "P-256",
    order: 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n,
  },
  {
    name: "secp384r1",
    jwkName: "P-384",
    order: 2n ** 384n - 2n ** 192n + 0xc7634d81f4372ddf581a0db248b0a77aecec196accc52973n,
  },
  {
    name: "secp521r1",
    jwkName: "P-521",
    order: 2n ** 521n - 2n ** 260n + 0xa51868783bf2f966b7fcc0148f709a5d03bb5c9b8899c47aebb6fb71e91386409n,
  },
  {
    name: "secp256k1",
    jwkName: "secp256k1",
    order: 2n ** 256n - 2n ** 132n + 0xebaaedce6af48a03bbfd25e8cd0364141n,
  },
];

export function findCurve(name: unknown): Curve | undefined {
  return curves.find((curve) => curve.name === name || curve.jwkName === name);
}

/** A random scalar and its point. */
export function randomPoint(guest: Guest, { name, order }: Curve): Record<"d" | "x" | "y", Buffer> {
  const bits = bitLength(order);
  const d = toBytes(1n + (randomBits(guest, bits) % (order - 1n)), bits);
  const exchange = createECDH(name);
  exchange.setPrivateKey(d);
  const point = exchange.getPublicKey();
  return { d, x: point.subarray(1, 1 + d.length), y: point.subarray(1 + d.length) };
}

/** Source: SEC 1, section 4.1.3. */
export function signEcdsa(
  guest: Guest,
  curve: Curve,
  key: KeyObject,
  digest: Buffer,
): [r: bigint, s: bigint] {
  const { order } = curve;
  const secret = toInteger(Buffer.from(key.export({ format: "jwk" }).d ?? "", "base64url"));
  const message = toInteger(digest) >> BigInt(Math.max(0, 8 * digest.length - bitLength(order)));
  const nonce = randomPoint(guest, curve);
  const r = toInteger(nonce.x) % order;
  return [r, (modularInverse(toInteger(nonce.d), order) * (message + r * secret)) % order];
}
