/**
 * Native code creates its buffers in the outer realm, so all guests use that realm's typed arrays and
 * `Buffer.prototype`. This file keeps what they share from carrying state between runs.
 */
import { types } from "node:util";
import { compileFunction } from "node:vm";
import type { Guest } from "../guest.ts";
import { nodeSources, realBinding, realModule } from "../internals.ts";
import { adoptByCurrent } from "./thread-hooks.ts";

/**
 * Node.js aligns the pool of small buffers in memory, so a `byteOffset` depends on an address.
 * This loads the module again, with a pool that starts at offset 0.
 */
function loadWithUnalignedPool(): { Buffer: BufferConstructor } {
  const internal = realModule("internal/buffer");
  const unaligned = { ...internal, createUnsafeAlignedBuffer: internal["createUnsafeBuffer"] };
  const { primordials } = realModule<{ primordials: object }>("internal/test/binding");
  const scope = {
    module: { exports: { Buffer } },
    require: (name: string) => (name === "internal/buffer" ? unaligned : realModule(name)),
    internalBinding: realBinding,
    // The shared prototype already has its properties, and some cannot be redefined.
    primordials: Object.create(primordials, { ObjectDefineProperty: { value: Reflect.defineProperty } }),
  };
  compileFunction(nodeSources["buffer"] ?? "", Object.keys(scope), { filename: "node:buffer" })(
    ...Object.values(scope),
  );
  return scope.module.exports;
}

const sharedModule = loadWithUnalignedPool();
globalThis.Buffer = sharedModule.Buffer;

export const sharedGlobals: readonly string[] = Object.getOwnPropertyNames(globalThis).filter((name) =>
  /.Array$|ArrayBuffer$|^DataView$/.test(name),
);

// The memory of a WebAssembly instance is an ArrayBuffer of the guest's realm.
Object.defineProperty(ArrayBuffer, Symbol.hasInstance, {
  value(this: unknown, value: unknown): boolean {
    if (this === ArrayBuffer) return types.isArrayBuffer(value);
    return Function.prototype[Symbol.hasInstance].call(this, value);
  },
});

// These methods create plain objects and arrays, which must equal the guest's own.
const { toJSON } = Buffer.prototype;
Buffer.prototype.toJSON = function (this: Buffer) {
  return adoptByCurrent(toJSON.call(this));
};
Object.getPrototypeOf(Uint8Array.prototype).entries = function (this: Uint8Array) {
  return adoptByCurrent([]).entries.call(this);
};

const classes: { readonly prototype: object }[] = [
  Buffer,
  Object.getPrototypeOf(Uint8Array),
  ...sharedGlobals.map((name) => Reflect.get(globalThis, name)),
];
const originals = classes
  .flatMap((one) => [one, one.prototype])
  .map((object) => ({ object, properties: Object.getOwnPropertyDescriptors(object) }));

/** Undoes what guests changed in the shared classes, and starts an empty pool for small buffers. */
export function resetSharedBuffers(): void {
  for (const { object, properties } of originals) {
    for (const key of Reflect.ownKeys(object))
      if (!Object.hasOwn(properties, key)) Reflect.deleteProperty(object, key);
    for (const key of Reflect.ownKeys(properties)) {
      const original: PropertyDescriptor = Reflect.get(properties, key);
      const present = Reflect.getOwnPropertyDescriptor(object, key);
      if (present?.value !== original.value || present?.get !== original.get)
        Reflect.defineProperty(object, key, original);
    }
  }
  const { buffer: used } = Buffer.allocUnsafe(1);
  while (Buffer.allocUnsafe(1_024).buffer === used);
}

/**
 * The guest's `node:buffer`. Its functions belong to the guest's realm, because `promise.then(Buffer.from)`
 * must run in the guest's microtask queue.
 */
export function bufferModule(guest: Guest): object {
  const { realm } = guest;
  const copy = (from: object, to: object): object => {
    for (const key of Reflect.ownKeys(from)) {
      const property = Reflect.getOwnPropertyDescriptor(from, key) as PropertyDescriptor;
      const { value } = property;
      if (typeof value === "function" && typeof key === "string") property.value = realm.own(value);
      if (key === "constants") property.value = realm.adopt({ ...value });
      Reflect.defineProperty(to, key, property);
    }
    return to;
  };
  const exports = copy(sharedModule, new realm.Object());
  const OwnBuffer = Object.setPrototypeOf(copy(Buffer, Reflect.get(exports, "Buffer")), Uint8Array);
  const lazy = { Blob: "internal/blob", resolveObjectURL: "internal/blob", File: "internal/file" };
  for (const [name, module] of Object.entries(lazy)) {
    const get = (): unknown => guest.builtin<Record<string, unknown>>(module)[name];
    Object.defineProperty(exports, name, { get, enumerable: true, configurable: true });
  }
  return Object.assign(exports, { Buffer: OwnBuffer });
}
