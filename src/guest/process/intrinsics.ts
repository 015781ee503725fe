import type { Realm } from "../guest.ts";

/** What replaces the engine's own sources of nondeterminism. */
export interface IntrinsicSources {
  wallMs(): number;
  random(): number;
  compileWasm(bytes: ArrayBuffer | ArrayBufferView): object;
  refuse(feature: string): never;
}

export interface RealmFunctions extends Pick<Realm, "when" | "own"> {
  microtask(run: () => void): void;
}

interface Wasm {
  Module: new (...args: never[]) => object;
  Instance: new (module: object, imports: unknown) => object;
  compile: unknown;
  instantiate: unknown;
}

/**
 * Makes the engine's built-in objects deterministic. Its source text is evaluated in each new realm before
 * anything else, so it must not refer to anything outside itself, and its globals are the guest's.
 */
export function replaceIntrinsics(outer: typeof globalThis, sources: IntrinsicSources): RealmFunctions {
  const { apply, construct } = Reflect;
  const replace = (target: object, key: PropertyKey, value: unknown): void =>
    void Object.defineProperty(target, key, { value, configurable: true, writable: true });

  const RealDate = Date;
  const SimulatedDate = new Proxy(RealDate, {
    apply: () => new RealDate(sources.wallMs()).toString(),
    construct: (target, args, created) =>
      construct(target, args.length === 0 ? [sources.wallMs()] : args, created),
  });
  replace(globalThis, "Date", SimulatedDate);
  replace(RealDate.prototype, "constructor", SimulatedDate);
  replace(RealDate, "now", () => sources.wallMs());
  replace(Math, "random", () => sources.random());

  const temporal = Reflect.get(globalThis, "Temporal");
  if (temporal !== undefined) {
    const instant = () => temporal.Instant.fromEpochMilliseconds(sources.wallMs());
    const zoned = (zone: unknown = "UTC") => instant().toZonedDateTimeISO(zone);
    replace(temporal.Now, "instant", instant);
    replace(temporal.Now, "zonedDateTimeISO", zoned);
    for (const part of ["DateTime", "Date", "Time"])
      replace(temporal.Now, `plain${part}ISO`, (zone: unknown) => zoned(zone)[`toPlain${part}`]());
  }

  const formats = Intl.DateTimeFormat.prototype;
  const { formatToParts } = formats;
  const formatOf = Object.getOwnPropertyDescriptor(formats, "format")?.get as () => (date: unknown) => string;
  const orNow = (date: unknown): unknown => (date === undefined ? sources.wallMs() : date);
  replace(formats, "formatToParts", function (this: unknown, date: unknown) {
    return apply(formatToParts, this, [orNow(date)]);
  });
  Object.defineProperty(formats, "format", {
    get() {
      const format = apply(formatOf, this, []);
      return (date: unknown) => format(orNow(date));
    },
  });

  // Native code creates its results and errors in the outer realm.
  const isInstance = Function.prototype[Symbol.hasInstance];
  const errors = ["Error", "TypeError", "RangeError", "SyntaxError"] as const;
  for (const name of ["Object", "Array", "Function", "Map", "Set", "Date", "RegExp", ...errors] as const) {
    const own = globalThis[name];
    const foreign = outer[name];
    replace(own, Symbol.hasInstance, function (this: unknown, value: unknown) {
      return apply(isInstance, this, [value]) || (this === own && apply(isInstance, foreign, [value]));
    });
  }

  // Garbage collection must not be observable.
  const strong = {
    WeakRef: class {
      readonly #target: object;
      constructor(target: object) {
        this.#target = target;
      }
      deref(): object {
        return this.#target;
      }
    },
    FinalizationRegistry: class {
      register(): void {}
      unregister(): boolean {
        return false;
      }
    },
  };
  for (const [name, value] of Object.entries(strong)) replace(globalThis, name, value);

  // The engine would compile on another thread.
  const wasm = (globalThis as unknown as { WebAssembly: Wasm }).WebAssembly;
  const compiled = (bytes: ArrayBuffer): object => sources.compileWasm(bytes);
  wasm.compile = async (bytes: ArrayBuffer) => compiled(bytes);
  wasm.instantiate = async (from: ArrayBuffer, imports: unknown) => {
    if (!ArrayBuffer.isView(from) && !(from instanceof ArrayBuffer)) return new wasm.Instance(from, imports);
    const module = compiled(from);
    return { module, instance: new wasm.Instance(module, imports) };
  };
  for (const name of ["wait", "waitAsync"]) replace(Atomics, name, () => sources.refuse(`Atomics.${name}`));

  const NativePromise = Promise;
  const { then } = Promise.prototype;
  const { resolve } = Promise;
  const resolved = Promise.resolve();
  return {
    microtask: (run) => void apply(then, resolved, [() => run()]),
    when: (value, fulfilled, rejected) =>
      void apply(then, apply(resolve, NativePromise, [value]), [
        (result: unknown) => fulfilled(result),
        (reason: unknown) => rejected(reason),
      ]),
    own: (call) =>
      function (this: unknown, ...args: never[]) {
        return apply(call, this, args);
      } as typeof call,
  };
}
