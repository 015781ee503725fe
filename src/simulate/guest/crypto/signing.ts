/** Signatures and RSA encryption. The real operation runs first, so errors are OpenSSL's own. */
import { constants, createHash, type KeyObject } from "node:crypto";
import type { Guest } from "../guest.ts";
import type { Binding } from "../internals.ts";
import { findCurve, signEcdsa } from "./curves.ts";
import {
  keyArgumentCount,
  keyFromArguments,
  native,
  nativeJob,
  type PrepareJob,
  toArrayBuffer,
} from "./native.ts";
import { type Bytes, bitLength, der, derInteger, toBuffer, toBytes } from "./numbers.ts";
import { encryptOaep, encryptPkcs1, signPss } from "./rsa.ts";

interface Signing {
  readonly key: KeyObject;
  readonly data: Buffer;
  readonly hash: string;
  readonly padding: unknown;
  readonly saltLength: unknown;
  readonly encoding: unknown;
}

/** @returns undefined if the real signature is deterministic. */
function seededSignature(
  guest: Guest,
  { key, data, hash, padding, saltLength, encoding }: Signing,
): Buffer | undefined {
  const type = key.asymmetricKeyType;
  if (type === "ed25519" || type === "ed448") return undefined;
  if (type === "rsa" && padding !== constants.RSA_PKCS1_PSS_PADDING) return undefined;
  const digest = createHash(hash).update(data).digest();
  if (type === "rsa") return signPss(guest, key, hash, digest, saltLength as number | undefined);
  const name = key.asymmetricKeyDetails?.namedCurve ?? type;
  const curve = findCurve(name) ?? guest.refuse(`a randomized signature with a key of type ${name}`);
  const pair = signEcdsa(guest, curve, key, digest);
  if (encoding !== native["kSigEncP1363"]) return der("sequence", ...pair.map(derInteger));
  return Buffer.concat(pair.map((part) => toBytes(part, bitLength(curve.order))));
}

function seededOaep(
  guest: Guest,
  key: KeyObject,
  data: unknown,
  [hash = "sha1", label, maskHash = hash]: readonly unknown[],
): Buffer {
  const options = {
    hash: `${hash}`,
    maskHash: `${maskHash}`,
    label: toBuffer((label ?? new ArrayBuffer(0)) as Bytes),
  };
  return encryptOaep(guest, key, toBuffer(data as Bytes), options);
}

export function signingJobs(guest: Guest): Record<string, PrepareJob> {
  const replacingResult =
    (name: string, operation: string, seeded: (args: unknown[]) => Buffer | undefined): PrepareJob =>
    (mode, requested, ...args) => {
      const run = nativeJob(name)(mode, requested, ...args);
      return () => {
        const outcome = run();
        const bytes = outcome[0] === undefined && requested === native[operation] ? seeded(args) : undefined;
        return bytes === undefined ? outcome : [undefined, toArrayBuffer(bytes)];
      };
    };
  return {
    SignJob: replacingResult("SignJob", "kSignJobModeSign", (args) => {
      const [data, hash, saltLength, padding, encoding] = args.slice(keyArgumentCount);
      const message = { data: toBuffer(data as Bytes), hash: `${hash ?? "sha256"}` };
      return seededSignature(guest, {
        key: keyFromArguments("Private", args),
        ...message,
        saltLength,
        padding,
        encoding,
      });
    }),
    RSACipherJob: replacingResult(
      "RSACipherJob",
      "kWebCryptoCipherEncrypt",
      ([handle, data, _variant, ...options]) =>
        seededOaep(guest, keyFromArguments("Public", [handle]), data, options),
    ),
  };
}

export function signingCalls(guest: Guest): Binding {
  const NativeSign = native["Sign"] as new () => Record<
    "init" | "update" | "sign",
    (...args: unknown[]) => unknown
  >;

  class Sign {
    readonly #native = new NativeSign();
    readonly #parts: Uint8Array[] = [];
    #hash = "";

    init(hash: string): void {
      this.#native.init(hash);
      this.#hash = hash;
    }

    update(data: string | Bytes, encoding: string): void {
      this.#native.update(data, encoding);
      const textEncoding = Buffer.isEncoding(encoding) ? encoding : "utf8";
      this.#parts.push(
        typeof data === "string" ? Buffer.from(data, textEncoding) : Buffer.from(toBuffer(data)),
      );
    }

    sign(...args: unknown[]): unknown {
      const signature = this.#native.sign(...args);
      const [padding, saltLength, encoding] = args.slice(keyArgumentCount);
      const message = { data: Buffer.concat(this.#parts), hash: this.#hash };
      return (
        seededSignature(guest, {
          key: keyFromArguments("Private", args),
          ...message,
          padding,
          saltLength,
          encoding,
        }) ?? signature
      );
    }
  }

  function publicEncrypt(...args: unknown[]): unknown {
    const ciphertext = Reflect.apply(native["publicEncrypt"] as () => unknown, native, args);
    const [data, padding, ...options] = args.slice(keyArgumentCount);
    if (padding === constants.RSA_NO_PADDING) return ciphertext;
    const key = keyFromArguments("Public", args);
    return padding === constants.RSA_PKCS1_PADDING
      ? encryptPkcs1(guest, key, toBuffer(data as Bytes))
      : seededOaep(guest, key, data, options);
  }
  return { Sign, publicEncrypt };
}
