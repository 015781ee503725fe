import * as vm from "node:vm";
import type { FunctionSource, Realm } from "../guest.ts";
import { type IntrinsicSources, type RealmFunctions, replaceIntrinsics } from "./intrinsics.ts";
import { sharedGlobals } from "./shared-buffers.ts";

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
  ...["Error", "TypeError", "RangeError", "SyntaxError", "ReferenceError"],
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
  /** This realm's prototype for each of the outer realm's. */
  private readonly prototypes: ReadonlyMap<object, object>;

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
    const functions = replace(globalThis, { ...sources, compileWasm });
    ({ when: this.when, own: this.own, microtask: this.microtask } = functions);
  }

  /** A context runs its microtasks after every script that completes. */
  runMicrotasks(): void {
    runNatively.call(emptyScript, this.global, noTimeout, false, false, false);
  }

  compile(source: FunctionSource): (...args: unknown[]) => unknown {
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
      return script.runInContext(this.global, { displayErrors: false });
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
