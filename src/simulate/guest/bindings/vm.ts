/** `node:vm`. Its contexts are realms of the guest, with the same clock and randomness. */
import * as vm from "node:vm";
import type { AnyNode } from "acorn";
import type { Binding } from "../internals.ts";
import { translating } from "../modules/errors.ts";
import { Memo } from "../modules/memo.ts";
import { applyEdits, type Edit, parse } from "../modules/source-text.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import { register } from "../process/thread-hooks.ts";
import { ignoring } from "./parts.ts";

/** Computation takes no simulated time, so only a script that seems endless times out. */
const realTimeoutMsMin = 2_000;
/** A constant in each context, which is not a property of its global object. */
const completion = "$q_";
/** Every context that may have microtasks slows down every turn, and many only evaluate one expression. */
const mayQueueMicrotasks =
  /=>|\{.*\}|\b(Promise|then|catch|finally|fromAsync|import|eval|Function|constructor|this|globalThis|WebAssembly)\b/s;
const rewritten = new Memo<string>(1_000);

function capturingEdits(code: string, node: AnyNode | null | undefined): Edit[] {
  if (node?.type === "ExpressionStatement") {
    const { start, end } = node;
    return [
      { start, end: start, text: `${completion}.v=(` },
      { start: code[end - 1] === ";" ? end - 1 : end, end, text: ");" },
    ];
  }
  const children = /Statement|Case|Clause/.test(node?.type ?? "") ? Object.values(node ?? {}).flat() : [];
  return children.flatMap((child) => capturingEdits(code, child));
}

/** A context would run its microtasks as soon as a script completes, so the script throws its value instead. */
function throwingItsValue(code: string, filename: string): string {
  const { body } = parse(code, filename, "script");
  const last = body.findLast((node) => !/Declaration|Empty/.test(node.type));
  const isDirective = last !== undefined && "directive" in last && last !== body.at(-1);
  return `${applyEdits(code, isDirective ? [] : capturingEdits(code, last))}\n;throw ${completion}`;
}

export function contextifyBinding(guest: GuestProcess): Binding {
  const { realm } = guest;
  /** The context of each sandbox. They differ if the sandbox cannot be changed. */
  const contexts = new WeakMap<object, vm.Context>();
  const completions = new WeakMap<vm.Context, { v?: unknown }>();
  const completesAtOnce = new WeakSet<vm.Context>();
  const contextFor = (sandbox: object | null | undefined): vm.Context =>
    contexts.get(sandbox ?? realm.global) ?? realm.global;

  const completionIn = (context: vm.Context): { v?: unknown } => {
    try {
      return (
        completions.get(context) ??
        vm.runInContext(`const ${completion} = {}; throw ${completion}`, context, { displayErrors: false })
      );
    } catch (created) {
      completions.set(context, created as object);
      return created as object;
    }
  };

  class ContextifyScript {
    readonly #script: vm.Script;
    readonly #mayQueueMicrotasks: boolean;

    constructor(
      code: string,
      filename: string,
      lineOffset: number,
      columnOffset: number,
      cachedData: unknown,
    ) {
      const options = { filename, lineOffset, columnOffset };
      const rewrite = (): string => {
        // The engine's own message for a syntax error.
        new vm.Script(code, options);
        return throwingItsValue(code, filename);
      };
      this.#script = translating(realm, () => new vm.Script(rewritten.get(code, rewrite), options));
      this.#mayQueueMicrotasks = mayQueueMicrotasks.test(code);
      if (cachedData !== undefined) Object.assign(this, { cachedDataRejected: true });
    }

    /** The real data would depend on what has run before. */
    createCachedData(): Buffer {
      return Buffer.alloc(0);
    }

    runInContext(sandbox: object | null, timeoutMs: number): unknown {
      const context = contextFor(sandbox);
      if (this.#mayQueueMicrotasks) realm.runMicrotasksIn(context);
      const result = completionIn(context);
      const limit = timeoutMs < 0 ? {} : { timeout: Math.max(timeoutMs, realTimeoutMsMin) };
      const { v: enclosing } = result;
      result.v = undefined;
      try {
        return this.#script.runInContext(context, { displayErrors: false, ...limit });
      } catch (thrown) {
        if (thrown === result) {
          if (completesAtOnce.has(context)) vm.runInContext("", context, limit);
          return result.v;
        }
        const { code } = Object(thrown);
        if (code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw thrown;
        throw Object.assign(new realm.Error(`Script execution timed out after ${timeoutMs}ms`), { code });
      } finally {
        result.v = enclosing;
      }
    }
  }
  Object.setPrototypeOf(ContextifyScript.prototype, realm.Object.prototype);

  return {
    ...ignoring(["startSigintWatchdog", "stopSigintWatchdog", "watchdogHasPendingSigint"]),
    ContextifyScript,
    makeContext(
      sandbox: object | symbol,
      name: string,
      _origin: unknown,
      strings: boolean,
      wasm: boolean,
      hasOwnQueue: boolean,
    ): object {
      const { context, objectPrototype } = realm.createContext(sandbox, {
        name,
        codeGeneration: { strings, wasm },
      });
      const handle = typeof sandbox === "symbol" ? context : sandbox;
      register(objectPrototype, guest.callbacks);
      contexts.set(handle, context);
      if (typeof sandbox === "symbol") realm.runMicrotasksIn(context);
      if (hasOwnQueue) completesAtOnce.add(context);
      // Only native code can mark a proxy for `vm.isContext`.
      if (handle !== context) vm.createContext(handle);
      return handle;
    },
    compileFunction(
      ...[code, filename, lineOffset, columnOffset, , , sandbox, contextExtensions, parameters]: [
        string,
        string,
        number,
        number,
        unknown,
        unknown,
        object | undefined,
        object[],
        string[],
      ]
    ): object {
      const options = {
        filename,
        lineOffset,
        columnOffset,
        contextExtensions,
        parsingContext: contextFor(sandbox),
      };
      realm.runMicrotasksIn(options.parsingContext);
      return { function: vm.compileFunction(code, parameters, options) };
    },
  };
}
