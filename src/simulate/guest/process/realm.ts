import { types } from "node:util";
import * as vm from "node:vm";
import type { FunctionSource, Realm } from "../guest.ts";
import { orUndefined } from "../or-undefined.ts";
import { type IntrinsicSources, type RealmFunctions, replaceIntrinsics } from "./intrinsics.ts";
import { sharedGlobals } from "./shared-buffers.ts";
import { countPromiseEvents, routePromiseHooks, stackTraceLimit } from "./thread-hooks.ts";

type Global = typeof globalThis;

const scripts = new WeakMap<FunctionSource, vm.Script>();
const emptyScript = new vm.Script("");
/** Without the validation around it, which costs as much again and runs several times per turn. */
const runNatively: (...args: unknown[]) => void = Object.getPrototypeOf(vm.Script.prototype).runInContext;
const noTimeout = -1;
const intrinsics: FunctionSource = {
  filename: import.meta.url,
  parameters: [],
  body: `"use strict"; return ${replaceIntrinsics}`,
};

const adoptedClasses = [
  ...["Object", "Array", "Map", "Set", "Date", "RegExp"],
  ...["Error", "TypeError", "RangeError", "SyntaxError", "ReferenceError", "EvalError", "URIError"],
  ...["Boolean", "Number", "String", "BigInt"],
] as const;

/** A `vm` context with its own microtask queue. */
export class GuestRealm implements Realm {
  readonly global: Global;
  readonly Array: ArrayConstructor;
  readonly Error: ErrorConstructor;
  readonly JSON: JSON;
  readonly Object: ObjectConstructor;
  readonly Promise: PromiseConstructor;
  readonly when: Realm["when"];
  readonly own: Realm["own"];
  readonly microtask: RealmFunctions["microtask"];
  onCompile: ((source: FunctionSource) => void) | undefined;
  /** This realm's prototype for each of the outer realm's. */
  private readonly prototypes: ReadonlyMap<object, object>;
  private readonly sources: IntrinsicSources;
  /** Those of `node:vm`. */
  private readonly contexts = new Set<vm.Context>();
  private drainedAtEvent = -1;

  constructor(sources: Omit<IntrinsicSources, "compileWasm">) {
    const { DONT_CONTEXTIFY } = vm.constants as unknown as { DONT_CONTEXTIFY: vm.Context };
    const global = vm.createContext(DONT_CONTEXTIFY, { microtaskMode: "afterEvaluate" }) as Global;
    this.global = global;
    ({ Array: this.Array, Error: this.Error, JSON: this.JSON } = global);
    ({ Object: this.Object, Promise: this.Promise } = global);
    const prototypeIn = (realm: Global, name: string): object => Reflect.get(realm, name).prototype;
    this.prototypes = new Map(
      adoptedClasses.map((name) => [prototypeIn(globalThis, name), prototypeIn(global, name)]),
    );
    for (const name of sharedGlobals) Reflect.set(global, name, Reflect.get(globalThis, name));
    const replace = this.compile(intrinsics)() as typeof replaceIntrinsics;
    this.sources = {
      ...sources,
      compileWasm: (bytes) => orUndefined(() => structuredClone(compileWasm(bytes))),
    };
    const functions = replace(globalThis, this.sources);
    ({ when: this.when, own: this.own, microtask: this.microtask } = functions);
  }

  /** A context runs its microtasks after every script that completes. */
  runMicrotasks(): void {
    runNatively.call(emptyScript, this.global, noTimeout, false, false, false);
    // Contexts cannot share a queue, and the microtasks of each may add to the others.
    while (this.contexts.size > 0 && this.drainedAtEvent !== countPromiseEvents()) {
      this.drainedAtEvent = countPromiseEvents();
      for (const context of [...this.contexts, this.global])
        runNatively.call(emptyScript, context, noTimeout, false, false, false);
    }
  }

  /** Creates a further deterministic context. @param sandbox the first argument of `vm.createContext`. */
  createContext(
    sandbox: object | symbol,
    options: vm.CreateContextOptions,
  ): { context: vm.Context; objectPrototype: object } {
    const given: object = typeof sandbox === "symbol" ? {} : sandbox;
    const isProxy = types.isProxy(given);
    const prototype = isProxy ? given : Object.getPrototypeOf(given);
    const properties: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(isProxy ? {} : given);
    // Such a sandbox cannot be emptied, so the context gets another object that forwards to it.
    const isFixed =
      isProxy ||
      !Object.isExtensible(given) ||
      Object.entries(properties).some(
        ([key, { configurable }]) => !configurable && /^[A-Z]/.test(key) && key in globalThis,
      );
    for (const [key, { writable, enumerable = false }] of Object.entries(isFixed ? properties : {}))
      if (writable)
        properties[key] = {
          enumerable,
          get: () => Reflect.get(given, key),
          set: (value) => void Reflect.set(given, key, value),
        };
    const context = vm.createContext((isFixed ? {} : sandbox) as vm.Context, {
      ...options,
      microtaskMode: "afterEvaluate",
    });
    // The sandbox would hide the context's own built-in objects while they are replaced.
    const hidden = typeof sandbox === "symbol" ? given : context;
    const empty = (): void => {
      for (const key of Object.keys(properties)) Reflect.deleteProperty(hidden, key);
    };
    empty();
    Reflect.setPrototypeOf(hidden, null);
    const { objectPrototype } = (this.compile(intrinsics, context)() as typeof replaceIntrinsics)(
      globalThis,
      this.sources,
    );
    vm.runInContext(`Error.stackTraceLimit = ${stackTraceLimit}`, context);
    empty();
    Reflect.setPrototypeOf(Object.defineProperties(hidden, properties), prototype);
    if (!Object.isExtensible(given)) Object.preventExtensions(context);
    return { context, objectPrototype };
  }

  /** From now on, `runMicrotasks` also runs those of this context. */
  runMicrotasksIn(context: vm.Context): void {
    if (context === this.global) return;
    routePromiseHooks();
    this.contexts.add(context);
  }

  compile(source: FunctionSource, context: vm.Context = this.global): (...args: unknown[]) => unknown {
    this.onCompile?.(source);
    let script = scripts.get(source);
    if (script === undefined) {
      const { filename, parameters, body, prologue = "", kind = "function" } = source;
      // Microtasks must not run in the middle of a `require`, so the script throws its result and never
      // completes.
      script = new vm.Script(`throw (${kind} (${parameters}) {${prologue}\n${body}\n})`, {
        filename,
        lineOffset: -1,
      });
      scripts.set(source, script);
    }
    try {
      return script.runInContext(context, { displayErrors: false });
    } catch (thrown) {
      if (typeof thrown !== "function") throw thrown;
      return thrown as (...args: unknown[]) => unknown;
    }
  }

  adopt<Value>(value: Value): Value {
    const pending: unknown[] = [value];
    while (pending.length > 0) {
      const next = pending.pop();
      if (typeof next !== "object" || next === null) continue;
      // An adopted object has another prototype, so cycles end here.
      const prototype = this.prototypes.get(Object.getPrototypeOf(next));
      if (prototype === undefined) continue;
      for (const child of Object.values(next)) pending.push(child);
      if (next instanceof Error) pending.push(next.cause);
      if (next instanceof Map || next instanceof Set)
        next.forEach((child: unknown, key: unknown) => void pending.push(key, child));
      Reflect.setPrototypeOf(next, prototype);
    }
    return value;
  }
}

const wasmModules: { readonly bytes: Buffer; readonly module: object }[] = [];
const wasmModulesMax = 32;

/** Every process that calls `fetch` compiles the same parser. */
function compileWasm(source: ArrayBuffer | ArrayBufferView): object {
  const bytes = ArrayBuffer.isView(source)
    ? new Uint8Array(source.buffer, source.byteOffset, source.byteLength)
    : new Uint8Array(source);
  const known = wasmModules.find((one) => one.bytes.equals(bytes));
  if (known !== undefined) return known.module;
  const module: object = new (Reflect.get(globalThis, "WebAssembly").Module)(bytes);
  if (wasmModules.length < wasmModulesMax)
    wasmModules.push({ bytes: Buffer.from(bytes.slice().buffer), module });
  return module;
}
