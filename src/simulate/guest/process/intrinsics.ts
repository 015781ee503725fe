import type { Realm } from "../guest.ts";

/** What replaces the engine's own sources of nondeterminism. */
export interface IntrinsicSources {
  wallMs(): number;
  random(): number;
  /** @returns a new object of the outer realm, or undefined if the bytes are not a valid module. */
  compileWasm(bytes: ArrayBuffer | ArrayBufferView): object | undefined;
  block(ms: number): void;
  refuse(feature: string): never;
}

export interface RealmFunctions extends Pick<Realm, "when" | "own"> {
  microtask(run: () => void): void;
  readonly objectPrototype: object;
}

interface Wasm {
  Module: new (...args: never[]) => object;
  Instance: new (module: object, imports: unknown) => object;
  compile: unknown;
  instantiate(from: never, imports: unknown): unknown;
  compileStreaming: unknown;
  instantiateStreaming: unknown;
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
    const zoned = (zone: unknown = temporal.Now.timeZoneId()) => instant().toZonedDateTimeISO(zone);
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
  const compiled = (bytes: ArrayBuffer): object =>
    Object.setPrototypeOf(
      sources.compileWasm(bytes) ?? new wasm.Module(bytes as never),
      wasm.Module.prototype,
    );
  wasm.compile = async (bytes: ArrayBuffer) => compiled(bytes);
  wasm.instantiate = async (from: ArrayBuffer, imports: unknown) => {
    if (Object.prototype.toString.call(from) === "[object WebAssembly.Module]")
      return new wasm.Instance(from, imports);
    const module = compiled(from);
    return { module, instance: new wasm.Instance(module, imports) };
  };
  const download = async (source: Promise<Response>): Promise<ArrayBuffer> => {
    const response = await source;
    if (response.ok && response.headers.get("content-type") === "application/wasm")
      return response.arrayBuffer();
    throw new TypeError("WebAssembly needs a successful response of the type application/wasm");
  };
  wasm.compileStreaming = async (source: Promise<Response>) => compiled(await download(source));
  wasm.instantiateStreaming = async (source: Promise<Response>, imports: unknown) =>
    wasm.instantiate((await download(source)) as never, imports);

  // No other thread can end the wait, so it is a sleep.
  const { wait } = Atomics;
  replace(Atomics, "wait", (array: Int32Array, index: number, value: number, timeoutMs: unknown) => {
    if (wait(array, index, value, 0) === "not-equal") return "not-equal";
    if (!Number.isFinite(Number(timeoutMs))) sources.refuse("Atomics.wait without a timeout");
    sources.block(Math.max(0, Number(timeoutMs)));
    return "timed-out";
  });
  replace(Atomics, "waitAsync", () => sources.refuse("Atomics.waitAsync"));

  const NativePromise = Promise;
  const { then } = Promise.prototype;
  const { resolve } = Promise;
  const resolved = Promise.resolve();
  return {
    objectPrototype: Object.prototype,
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
