import type { Violation } from "./checker.ts";

/** How an action's precondition is not met. */
export interface Mismatch {
  /** A noun phrase. */
  readonly expected: string;
  /** A clause. */
  readonly actual: string;
}

/** @param action a clause that names the machine: `n1 removes g0/meta`. */
export function brokenPrecondition(
  checker: string,
  action: string,
  { expected, actual }: Mismatch,
  about?: readonly string[],
): Violation {
  return {
    checker,
    kind: "safety",
    message: `${action}: expected ${expected}, but ${actual}`,
    explanation: "This action breaks the rule, whether or not harm follows in this run.",
    ...(about && { about }),
  };
}

export function listOrNone(items: Iterable<unknown>): string {
  return [...items].join(", ") || "none";
}
