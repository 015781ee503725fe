/** What a simulation could not test. Each gap fails it, unless the option `accept` names the gap. */
import type { FailedTrial, Trial } from "./trial.ts";

export interface Gap {
  /** As in the option `accept`. */
  readonly name: string;
  /** What is untested, and what to do about it. */
  readonly text: string;
}

/** @param trial a run that passed. */
export function gapFailure(trial: Trial, gaps: readonly Gap[]): FailedTrial {
  const [first, ...others] = gaps.map(({ text }) => text);
  const names = [...new Set(gaps.map(({ name }) => JSON.stringify(name)))];
  const problem = {
    kind: "untested",
    host: "",
    message: `Every seed passed, but the test is incomplete: ${first}`,
    detail: [
      ...others.map((text) => `Also, ${text}`),
      `To pass without testing this, add to the options: accept: [${names.join(", ")}]`,
    ].join("\n"),
    at: trial.outcome?.simulatedMicros ?? 0,
  } as const;
  return { ...trial, problem };
}
