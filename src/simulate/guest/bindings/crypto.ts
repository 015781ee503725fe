import type { Micros } from "../../../core/base/units.ts";
import { keyExchanges, keyGenerationJobs } from "../crypto/key-generation.ts";
import { nativeJob, type Outcome, type PrepareJob } from "../crypto/native.ts";
import { signingCalls, signingJobs } from "../crypto/signing.ts";
import type { Guest } from "../guest.ts";
import { type Binding, realBinding, realModule } from "../internals.ts";
import { SecureContext } from "../tls/secure-context.ts";
import { adopting, copyOf, refusal } from "./parts.ts";

type Class = abstract new (...args: never[]) => unknown;

const real = realBinding<{ kCryptoJobSync: number; kCryptoJobAsync: number } & Binding>("crypto");
const jobDelay: Micros = 100;

/** These use OpenSSL's randomness or change the real process. One that a later Node.js adds must not go unnoticed. */
const unrepeatable = /random|GenJob$|^KEMEncapsulateJob$|^setEngine$|^setFipsCrypto$/i;

/** The real algorithms, with seeded randomness and without the thread pool. */
export function cryptoBinding(guest: Guest): Binding {
  let trustedCertificates: readonly unknown[] = [];
  const binding: Binding = {
    ...copyOf("crypto"),
    ...adopting(guest, "crypto", ["getHashes", "getCiphers", "getCurves", "getSSLCiphers", "getCipherInfo"]),
    ...keyExchanges(guest),
    ...signingCalls(guest),
    ...adopting(guest, "crypto", ["getBundledRootCertificates"]),
    getSystemCACertificates: () => new guest.realm.Array(),
    resetRootCertStore: (certificates: readonly unknown[]) => {
      trustedCertificates = certificates;
    },
    getUserRootCertificates: () => guest.realm.Array.from(trustedCertificates, String),
  };
  const seeded: Record<string, PrepareJob> = {
    ...keyGenerationJobs(guest),
    ...signingJobs(guest),
    RandomBytesJob:
      (_mode, ...range) =>
      () => [undefined, fillRandomly(guest, ...(range as Range))],
  };
  for (const [name, value] of Object.entries(binding)) {
    if (unrepeatable.test(name) && !(name in seeded)) binding[name] = refusal(guest, `crypto.${name}`);
    else if (name.endsWith("Job") && typeof value === "function")
      binding[name] = onEventLoop(guest, seeded[name] ?? nativeJob(name));
  }
  // Node aborts if its native key classes are created twice in a thread, so reuse the outer realm's.
  const keys = realModule<Record<string, Class>>("internal/crypto/keys");
  const withBaseOf = (name: string) => (create: (base: Class) => unknown) =>
    create(nativeBase(keys[name] as Class));
  return Object.assign(binding, {
    createNativeKeyObjectClass: withBaseOf("KeyObject"),
    createCryptoKeyClass: withBaseOf("InternalCryptoKey"),
    createX509CertificateClass: (create: (base: unknown) => unknown) =>
      create(
        nativeBase(
          realModule<{ InternalX509Certificate: Class }>("internal/crypto/x509").InternalX509Certificate,
        ),
      ),
    randomFillSync: (...range: Range) => fillRandomly(guest, ...range),
    SecureContext,
  });
}

function nativeBase(derived: Class): Class {
  const base = Object.getPrototypeOf(derived);
  return base === Function.prototype ? derived : nativeBase(base);
}

type Range = [into: ArrayBuffer | ArrayBufferView, offset: number, size: number];

function fillRandomly(guest: Guest, ...[into, offset, size]: Range): void {
  const bytes = ArrayBuffer.isView(into)
    ? new Uint8Array(into.buffer, into.byteOffset + offset, size)
    : new Uint8Array(into, offset, size);
  for (let at = 0; at < bytes.length; at++) bytes[at] = guest.draw();
}

/** Computes a job synchronously, and completes it in a later turn if it is asynchronous. */
function onEventLoop(guest: Guest, prepare: PrepareJob): unknown {
  return class {
    ondone: ((...outcome: Outcome) => void) | undefined;
    readonly #mode: number;
    readonly #compute: () => Outcome;

    constructor(mode: number, ...args: never[]) {
      this.#mode = mode;
      this.#compute = prepare(mode, ...args);
    }

    run(): unknown {
      const outcome = this.#compute();
      if (this.#mode === real.kCryptoJobSync) return outcome;
      if (this.#mode === real.kCryptoJobAsync)
        return void guest.later(jobDelay, () => this.ondone?.(...outcome));
      // A Web Crypto job returns a promise.
      const [cause, result] = outcome;
      const { Promise: GuestPromise, global } = guest.realm;
      const failure = (): unknown =>
        new global.DOMException("The operation failed for an operation-specific reason", "OperationError");
      return new GuestPromise((resolve, reject) =>
        guest.later(jobDelay, () => (cause === undefined ? resolve(result) : reject(failure()))),
      );
    }
  };
}
