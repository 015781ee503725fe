/** The conventions of Node's `crypto` binding. */
import type { KeyObject } from "node:crypto";
import { type Binding, nodeSources, realBinding, realModule } from "../internals.ts";

export type Outcome = readonly [error: unknown, result: unknown];

/** Checks the arguments of a job. @returns the function that computes it. */
export type PrepareJob = (mode: number, ...args: unknown[]) => () => Outcome;

export interface KeyHandle {
  init(type: unknown, ...key: unknown[]): void;
  export(...encoding: unknown[]): unknown;
  exportJwk(into: object, handlesRsaPss: boolean): object;
}

export type KeyKind = "Public" | "Private";

type KeysModule = Record<`${KeyKind}KeyObject`, new (handle: unknown) => KeyObject> & {
  preparePublicOrPrivateKey(key: KeyObject): { data: KeyHandle };
};

export const native: Binding & { readonly KeyObjectHandle: new () => KeyHandle } = realBinding("crypto");

const keysModule = (): KeysModule => realModule("internal/crypto/keys");

/** A key is passed as its data, format, type and passphrase. Newer versions of Node.js add its curve. */
export const keyArgumentCount: number = nodeSources["internal/crypto/sig"]?.includes("namedCurve") ? 5 : 4;

export function nativeJob(name: string): PrepareJob {
  return (_mode, ...args) => {
    const job = Reflect.construct(native[name] as new () => { run(): Outcome }, [
      native["kCryptoJobSync"],
      ...args,
    ]);
    return () => job.run();
  };
}

export function keyFromArguments(kind: KeyKind, args: readonly unknown[]): KeyObject {
  let [handle] = args;
  if (!(handle instanceof native.KeyObjectHandle)) {
    handle = new native.KeyObjectHandle();
    (handle as KeyHandle).init(native[`kKeyType${kind}`], ...args.slice(0, keyArgumentCount));
  }
  return new (keysModule()[`${kind}KeyObject`])(handle);
}

export function keyHandle(key: KeyObject): KeyHandle {
  return keysModule().preparePublicOrPrivateKey(key).data;
}

/** Jobs return their bytes in this form. */
export function toArrayBuffer(bytes: Uint8Array): ArrayBuffer {
  return new Uint8Array(bytes).buffer;
}
