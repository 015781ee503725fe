import { createPrivateKey, createPublicKey, getDiffieHellman, type KeyObject } from "node:crypto";
import type { Guest } from "../guest.ts";
import type { Binding } from "../internals.ts";
import { findCurve, randomPoint } from "./curves.ts";
import { exportEncrypted, type KeyEncryption } from "./encrypted-key.ts";
import {
  type KeyHandle,
  keyFromArguments,
  keyHandle,
  native,
  nativeJob,
  type PrepareJob,
  toArrayBuffer,
} from "./native.ts";
import { randomBytes, randomPrime, toBytes } from "./numbers.ts";
import { generateRsaKey } from "./rsa.ts";

const rsaBitsMin = 512;
/** The private key of these types is any string of this many bytes. */
const secretBytes: Readonly<Record<string, number>> = { ed25519: 32, x25519: 32, ed448: 57, x448: 56 };
/** The arguments that request both keys as handles. */
const unencoded: readonly undefined[] = Array.from({ length: 6 });

function refuse(guest: Guest, what: unknown): never {
  return guest.refuse(`key generation for ${what}`);
}

/** A key of the same type as one that OpenSSL has generated. */
function seededLike(guest: Guest, model: KeyObject): KeyObject {
  const name = `${model.asymmetricKeyDetails?.namedCurve ?? model.asymmetricKeyType}`;
  const curve = findCurve(name);
  if (curve !== undefined) {
    const parts = Object.entries(randomPoint(guest, curve)).map(([part, bytes]) => [
      part,
      bytes.toString("base64url"),
    ]);
    return createPrivateKey({
      format: "jwk",
      key: { kty: "EC", crv: curve.jwkName, ...Object.fromEntries(parts) },
    });
  }
  const secret = randomBytes(guest, secretBytes[name] ?? refuse(guest, name));
  const encoding = { format: "der", type: "pkcs8" } as const;
  const key = model.export(encoding);
  key.set(secret, key.length - secret.length);
  return createPrivateKey({ key, ...encoding });
}

/** @param encoding the format and the type, and for a private key the cipher and the passphrase. */
function encodeKey(guest: Guest, key: KeyObject, encoding: readonly unknown[]): unknown {
  const [format, type, cipher, passphrase] = encoding;
  const handle = keyHandle(key);
  if (format === undefined) return handle;
  if (format === native["kKeyFormatJWK"]) return handle.exportJwk(new guest.realm.Object(), false);
  const isPem = format === native["kKeyFormatPEM"];
  if (!isPem && format !== native["kKeyFormatDER"]) refuse(guest, "a raw encoding");
  if (typeof cipher !== "string") return handle.export(...encoding);
  const names = { format: isPem ? "pem" : "der", type: type === native["kKeyEncodingPKCS8"] && "pkcs8" };
  return exportEncrypted(guest, key, { ...names, cipher, passphrase } as KeyEncryption);
}

export function keyGenerationJobs(guest: Guest): Record<string, PrepareJob> {
  // A job of Web Crypto creates the `CryptoKey` itself.
  const isWebCrypto = (mode: number): boolean => mode === native["kCryptoJobWebCrypto"];
  const cryptoKey = (handle: KeyHandle, ...properties: unknown[]): object =>
    new (guest.builtin<{ InternalCryptoKey: new (...args: unknown[]) => object }>(
      "internal/crypto/keys",
    ).InternalCryptoKey)(handle, ...properties);

  const keyPair = (mode: number, privateKey: KeyObject, output: readonly unknown[]): unknown => {
    const publicKey = createPublicKey(privateKey);
    if (!isWebCrypto(mode))
      return [encodeKey(guest, publicKey, output.slice(0, 2)), encodeKey(guest, privateKey, output.slice(2))];
    const [algorithm, publicUsages, privateUsages, isExtractable] = output;
    return guest.realm.adopt({
      publicKey: cryptoKey(keyHandle(publicKey), algorithm, publicUsages, true),
      privateKey: cryptoKey(keyHandle(privateKey), algorithm, privateUsages, isExtractable),
    });
  };
  const onCurve =
    (name: string, ...parameters: unknown[]): PrepareJob =>
    (mode, curve, ...rest) => {
      const run = nativeJob(name)(mode, curve, ...parameters, ...unencoded);
      return () => {
        const [error, handles] = run();
        if (error !== undefined) return [error, undefined];
        const model = keyFromArguments("Private", (handles as unknown[]).slice(1));
        return [undefined, keyPair(mode, seededLike(guest, model), rest.slice(parameters.length))];
      };
    };

  return {
    EcKeyPairGenJob: onCurve("EcKeyPairGenJob", native["OPENSSL_EC_NAMED_CURVE"]),
    NidKeyPairGenJob: onCurve("NidKeyPairGenJob"),
    // Outside Web Crypto, some versions accept only lowercase names.
    NamedKeyPairGenJob: (mode, name, ...rest) =>
      onCurve("NamedKeyPairGenJob")(mode, `${name}`.toLowerCase(), ...rest),
    DsaKeyPairGenJob: () => refuse(guest, "dsa"),
    DhKeyPairGenJob: () => refuse(guest, "dh"),
    RsaKeyPairGenJob:
      (mode, variant, bits, exponent, ...output) =>
      () => {
        if (variant === native["kKeyVariantRSA_PSS"]) refuse(guest, "rsa-pss");
        const e = BigInt(exponent as number);
        if (Number(bits) < rsaBitsMin || e < 3n || e % 2n === 0n)
          return [new guest.realm.Error("The RSA key is too short, or its exponent is invalid"), undefined];
        return [undefined, keyPair(mode, generateRsaKey(guest, Number(bits), e), output)];
      },
    SecretKeyGenJob:
      (mode, bits, ...properties) =>
      () => {
        const handle = new native.KeyObjectHandle();
        handle.init(native["kKeyTypeSecret"], randomBytes(guest, Math.floor(Number(bits) / 8)));
        return [undefined, isWebCrypto(mode) ? cryptoKey(handle, ...properties) : handle];
      },
    RandomPrimeJob: (mode, bits, isSafe, step, remainder) => {
      if (Number(bits) < 2) return nativeJob("RandomPrimeJob")(mode, bits, isSafe, step, remainder);
      if (isSafe || step !== undefined) refuse(guest, "a prime with the option safe or add");
      return () => [undefined, toArrayBuffer(toBytes(randomPrime(guest, Number(bits))))];
    },
  };
}

interface Exchange {
  generateKeys(): unknown;
  setPrivateKey(key: Uint8Array): void;
  getPrime(): Buffer;
}

/** The classes behind `createECDH` and `createDiffieHellman`. */
export function keyExchanges(guest: Guest): Binding {
  const base = (name: string) => native[name] as new (...args: unknown[]) => Exchange;

  class ECDH extends base("ECDH") {
    readonly #curve: string;

    constructor(curve: string) {
      super(curve);
      this.#curve = curve;
    }

    override generateKeys(): void {
      this.setPrivateKey(randomPoint(guest, findCurve(this.#curve) ?? refuse(guest, this.#curve)).d);
    }
  }

  class DiffieHellman extends base("DiffieHellman") {
    #hasKey = false;

    constructor(prime: unknown, generator: unknown) {
      super(typeof prime === "number" ? refuse(guest, "a new Diffie-Hellman group") : prime, generator);
    }

    override setPrivateKey(key: Uint8Array): void {
      super.setPrivateKey(key);
      this.#hasKey = true;
    }

    override generateKeys(): unknown {
      if (!this.#hasKey) this.setPrivateKey(randomBytes(guest, Math.min(28, this.getPrime().length - 1)));
      return super.generateKeys();
    }
  }

  class DiffieHellmanGroup extends DiffieHellman {
    constructor(name: string) {
      const group = getDiffieHellman(name);
      super(group.getPrime(), group.getGenerator());
    }
  }
  return { ECDH, DiffieHellman, DiffieHellmanGroup };
}
