/** The simulator's side of `quorumlog/assertions`. */
import { inspect, types } from "node:util";
import { namedKeys } from "../../keys.ts";
import type { Guest } from "../guest.ts";
import type { Assertions } from "../protocol.ts";
import type { RunState } from "./run-state.ts";

/** The global under which a simulated process finds its `Assertions`. */
export const assertionsKey: symbol = Symbol.for("quorumlog.assertions");
/** Guards against names that hold values. */
const namesMax = 1_000;

export function createAssertions(run: RunState, guest: Guest): Assertions {
  const host = guest.host.name;
  // It does not throw, because the service might catch that.
  const fail = (message: string, lines: readonly string[] = [], keys?: readonly string[]): void => {
    if (guest.alive)
      run.fail("assertion", host, message, [...lines, ...callerFrames(guest)].join("\n"), keys);
  };
  const isValid = (method: string, condition: unknown, name: unknown): boolean => {
    run.timeline.activity.mayHaveChecked = true;
    // A function or a promise would always count as true.
    if (typeof name === "string" && typeof condition !== "function" && !types.isPromise(condition))
      return true;
    fail(
      `${method} takes a condition and then a name, but ${host} passed ${inspect(condition)} and ${inspect(name)}`,
    );
    return false;
  };
  return {
    always: (condition, name, details) => {
      if (!isValid("always", condition, name) || condition) return;
      fail(
        `"${name}" does not hold on ${host}`,
        details === undefined ? [] : [inspect(details, { depth: 4 })],
        namedKeys(name, details),
      );
    },
    sometimes: (condition, name) => {
      if (!isValid("sometimes", condition, name) || !guest.alive) return;
      if (run.sometimes.get(name) !== true) run.sometimes.set(name, Boolean(condition));
      if (run.sometimes.size > namesMax)
        fail(`sometimes was called with more than ${namesMax} names. Use constant names`);
    },
  };
}

export function callerFrames({ realm }: Guest): string[] {
  return String(new realm.Error().stack).split("\n").slice(1);
}
