import { isDeepStrictEqual } from "node:util";
import type { Micros } from "../../core/base/units.ts";
import type { Guest } from "../guest.ts";
import { type Binding, realBinding, realModule } from "../internals.ts";
import { SecureContext } from "../tls/secure-context.ts";
import { copyOf, refusal } from "./parts.ts";

type Outcome = readonly [error: unknown, result: unknown];
type Job = new (mode: number, ...args: never[]) => { run(): Outcome };
type Class = abstract new (...args: never[]) => unknown;

const real = realBinding<{ kCryptoJobSync: number; kCryptoJobAsync: number } & Binding>("crypto");
const jobDelay: Micros = 100;

/** These take their randomness from OpenSSL, which cannot be seeded. */
const keyGeneration = /GenJob$|^RandomPrimeJob$|^KEMEncapsulateJob$|^(ECDH|DiffieHellman(Group)?)$/;
const randomizedJobs = /^(SignJob|RSACipherJob)$/;
const randomizedText = "a randomized signature or encryption (ECDSA, RSA-PSS, RSA-OAEP)";

/** The real algorithms, with seeded random bytes and without the thread pool. */
export function cryptoBinding(guest: Guest): Binding {
  const binding: Binding = { ...copyOf("crypto"), RandomBytesJob: randomBytesJob(guest) };
  for (const [name, value] of Object.entries(binding)) {
    if (keyGeneration.test(name)) binding[name] = refusal(guest, "cryptographic key generation");
    else if (name.endsWith("Job") && typeof value === "function")
      binding[name] = onEventLoop(guest, value as Job, randomizedJobs.test(name));
    // A source of randomness that a later Node.js adds must not go unnoticed.
    else if (/random/i.test(name)) binding[name] = refusal(guest, `crypto.${name}`);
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
    Sign: checkedSign(guest),
    publicEncrypt: (...args: unknown[]) =>
      repeatable(guest, () => Reflect.apply(real["publicEncrypt"] as () => unknown, real, args)),
  });
}

function nativeBase(derived: Class): Class {
  const base = Object.getPrototypeOf(derived);
  return base === Function.prototype ? derived : nativeBase(base);
}

/** Whether an operation uses randomness depends on its key and padding, so it is simply computed twice. */
function repeatable<Result>(guest: Guest, compute: () => Result): Result {
  const result = compute();
  return isDeepStrictEqual(result, compute()) ? result : guest.refuse(randomizedText);
}

function checkedSign(guest: Guest): unknown {
  type Method = "init" | "update" | "sign";
  const Sign = real["Sign"] as new () => Record<Method, (...args: unknown[]) => unknown>;
  return class {
    readonly #pair = [new Sign(), new Sign()];

    init(...args: unknown[]): void {
      for (const one of this.#pair) one.init(...args);
    }

    update(...args: unknown[]): void {
      for (const one of this.#pair) one.update(...args);
    }

    sign(...args: unknown[]): unknown {
      let next = 0;
      return repeatable(guest, () => this.#pair[next++]?.sign(...args));
    }
  };
}

type Range = [into: ArrayBuffer | ArrayBufferView, offset: number, size: number];

function fillRandomly(guest: Guest, ...[into, offset, size]: Range): void {
  const bytes = ArrayBuffer.isView(into)
    ? new Uint8Array(into.buffer, into.byteOffset + offset, size)
    : new Uint8Array(into, offset, size);
  for (let at = 0; at < bytes.length; at++) bytes[at] = guest.draw();
}

function randomBytesJob(guest: Guest): Job {
  return class {
    readonly #range: Range;

    constructor(_mode: number, ...range: Range) {
      this.#range = range;
    }

    run(): Outcome {
      fillRandomly(guest, ...this.#range);
      return [undefined, undefined];
    }
  };
}

/** Computes a job synchronously, and completes it in a later turn if it is asynchronous. */
function onEventLoop(guest: Guest, Real: Job, mayBeRandomized: boolean): unknown {
  return class {
    ondone: ((...outcome: Outcome) => void) | undefined;
    readonly #mode: number;
    readonly #compute: () => Outcome;

    constructor(mode: number, ...args: never[]) {
      const create = () => new Real(real.kCryptoJobSync, ...args);
      const jobs = mayBeRandomized ? [create(), create()] : [create()];
      const runNext = (): Outcome => jobs.pop()?.run() as Outcome;
      this.#mode = mode;
      this.#compute = mayBeRandomized ? () => repeatable(guest, runNext) : runNext;
    }

    run(): unknown {
      const outcome = this.#compute();
      if (this.#mode === real.kCryptoJobSync) return outcome;
      if (this.#mode === real.kCryptoJobAsync)
        return void guest.later(jobDelay, () => this.ondone?.(...outcome));
      // In late versions of Node 24, a Web Crypto job returns a promise.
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
