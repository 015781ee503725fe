import { AssertionError } from "../core/base/assert.ts";
import type { Micros } from "../core/base/units.ts";
import type { RunViolation } from "./scenario.ts";

/** Converts an exception into a violation. @param where the process whose turn it was. */
export function thrown(error: unknown, where: string, at: Micros): Omit<RunViolation, "atMicros"> {
  if (error instanceof AssertionError) {
    return {
      checker: "assertion",
      message: error.invariant,
      explanation: `The assertion failed on ${where} at ${at} us.`,
    };
  }
  const { name, message, stack = "" } = error instanceof Error ? error : new Error(String(error));
  const frames = stack.slice(Math.max(0, stack.indexOf("\n    at ")));
  return {
    checker: "exception",
    message: `${name}: ${message}`,
    explanation: `${where} threw it at ${at} us.${frames}`,
  };
}
