/** Jest runs each test file in a context of its own, whose global object holds the runner's state. */
import { isInspected } from "./debugging.ts";
import { testTimeoutMs } from "./environment.ts";

const defaultTimeoutMs = 5_000;
const timerMsMax = 2 ** 31 - 1;
const matchers = Symbol.for("$$jest-matchers-object");
let sandbox: typeof globalThis | undefined;

/** Call it while the test file loads. It raises the default timeout for that file. */
export function joinJest(global: typeof globalThis): void {
  // Vitest imitates that symbol.
  if (!(matchers in global) || "__vitest_worker__" in global) return;
  sandbox = global;
  const state = Object.getOwnPropertySymbols(global).find(
    ({ description }) => description === "JEST_STATE_SYMBOL",
  );
  const timeout = Symbol.for("TEST_TIMEOUT_SYMBOL");
  if (isInspected()) Reflect.set(global, timeout, timerMsMax);
  else if (
    (Reflect.get(global, timeout) ?? (state && Reflect.get(global, state).testTimeout)) === defaultTimeoutMs
  )
    Reflect.set(global, timeout, testTimeoutMs());
}

/** Undefined under another runner. */
export function jestTest(): { readonly testPath?: string; readonly currentTestName?: string } | undefined {
  return sandbox && Reflect.get(sandbox, matchers)?.state;
}

/** Gives plain data the classes of the test's context, without which strict comparisons fail. @returns `value`. */
export function inTestContext<Value>(value: Value): Value {
  if (sandbox === undefined) return value;
  const pending = new Set<unknown>([value]);
  for (const next of pending) {
    const name = typeof next === "object" && next !== null && Object.getPrototypeOf(next)?.constructor.name;
    if (!["Object", "Array", "Map", "Set", "Date", "RegExp"].includes(name)) continue;
    const children =
      name === "Map"
        ? [...(next as Map<unknown, unknown>)].flat()
        : name === "Set"
          ? (next as Set<unknown>)
          : Object.values(next as object);
    for (const child of children) pending.add(child);
    Reflect.setPrototypeOf(next as object, Reflect.get(sandbox, name).prototype);
  }
  return value;
}
