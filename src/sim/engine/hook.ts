import { assert } from "../../core/base/assert.ts";
import type { Done, Task } from "../../core/base/task.ts";

/**
 * The only way for a model to intercept a method of an object. Whatever the order of registration, a call passes
 *
 *     caller -> all observers -> the faults, sorted by name -> the method
 *
 * and its result returns the same way. Observers therefore see what the caller sees: a call when it is made, even if
 * a fault delays or drops it, and a result as the faults have left it. They cannot change either.
 */

type Method = (...args: never[]) => unknown;
type Untyped = (...args: unknown[]) => unknown;
type Outcome<Result> = Result extends Task<infer Value> ? Value : Result;

/** A call that has just been made. Its observers can follow it from here. */
export interface ObservedCall<Result> {
  /** Runs `listener` each time before this argument of the call is invoked. */
  before<A extends unknown[]>(callback: (...args: A) => void, listener: NoInfer<(...args: A) => void>): void;
  /** Runs `listener` each time after this argument has returned, when the caller has handled the result. */
  after<A extends unknown[]>(callback: (...args: A) => void, listener: NoInfer<(...args: A) => void>): void;
  /** Runs `listener` when the method returns or throws. If it returns a task, when that task does. */
  ended(listener: Done<Outcome<Result>>): void;
}

/** Calls `observer` with the arguments of each later call of a method. Observers must not depend on each other. */
export function observe<Name extends string, Target extends Record<Name, Method>>(
  target: Target,
  method: Name,
  observer: (call: ObservedCall<ReturnType<Target[Name]>>, ...args: Parameters<Target[Name]>) => void,
): void {
  hookOf(target, method).observers.push(observer as Untyped);
}

/**
 * Passes each later call of a method to `fault`. It may `proceed` at once, later, with other arguments or not at all.
 * @param name orders the faults of one method. Faults of the same name must affect different calls.
 */
export function inject<Name extends string, Target extends Record<Name, Method>>(
  target: Target,
  method: Name,
  name: string,
  fault: (proceed: Target[Name], ...args: Parameters<Target[Name]>) => ReturnType<Target[Name]>,
): void {
  const hook = hookOf(target, method);
  hook.faults.push({ name, fault: fault as Untyped });
  hook.faults.sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
  hook.proceed = hook.faults.reduceRight<Untyped>(
    (next, one) => one.fault.bind(undefined, next),
    hook.method,
  );
}

interface Hook {
  readonly method: Untyped;
  readonly observers: Untyped[];
  readonly faults: { readonly name: string; readonly fault: Untyped }[];
  /** The method behind all of its faults. */
  proceed: Untyped;
}

/** By the function that has taken the method's place. */
const hooks = new WeakMap<Method, Hook>();

function hookOf<Name extends string>(target: Record<Name, Method>, name: Name): Hook {
  const known = Object.hasOwn(target, name) ? hooks.get(target[name]) : undefined;
  if (known !== undefined) return known;
  const method = target[name].bind(target) as Untyped;
  const hook: Hook = { method, observers: [], faults: [], proceed: method };
  target[name] = (...args) => {
    const call = new Call(args);
    for (const observer of hook.observers) observer(call, ...args);
    return call.run(hook.proceed);
  };
  hooks.set(target[name], hook);
  return hook;
}

class Call {
  private readonly original: readonly unknown[];
  /** The original arguments, with listeners around the callbacks. */
  private readonly args: unknown[];
  private readonly endListeners: Done<unknown>[] = [];

  constructor(args: readonly unknown[]) {
    this.original = args;
    this.args = [...args];
  }

  before(callback: Untyped, listener: Untyped): void {
    this.surround(callback, listener, undefined);
  }

  after(callback: Untyped, listener: Untyped): void {
    this.surround(callback, undefined, listener);
  }

  ended(listener: Done<unknown>): void {
    this.endListeners.push(listener);
  }

  private surround(callback: Untyped, before: Untyped | undefined, after: Untyped | undefined): void {
    const at = this.original.indexOf(callback);
    assert(at >= 0, "an observed callback is an argument of the call");
    const inner = this.args[at] as Untyped;
    this.args[at] = (...result: unknown[]) => {
      before?.(...result);
      inner(...result);
      after?.(...result);
    };
  }

  run(proceed: Untyped): unknown {
    if (this.endListeners.length === 0) return proceed(...this.args);
    let result: unknown;
    try {
      result = proceed(...this.args);
    } catch (error) {
      throw this.end(error as Error, undefined);
    }
    const isTask = Object.prototype.toString.call(result) === "[object Generator]";
    return isTask ? this.follow(result as Task<unknown>) : this.end(undefined, result);
  }

  private *follow(task: Task<unknown>): Task<unknown> {
    let value: unknown;
    try {
      value = yield* task;
    } catch (error) {
      throw this.end(error as Error, undefined);
    }
    return this.end(undefined, value);
  }

  private end(error: Error | undefined, value: unknown): unknown {
    for (const listener of this.endListeners) listener(error, value);
    return error ?? value;
  }
}
