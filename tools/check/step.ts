import type { Input } from "./tree.ts";

/** The tests of one file that belong to one suite. */
export interface TestAction {
  readonly type: "test";
  readonly file: string;
  readonly mocha: {
    readonly "node-option": readonly string[];
    readonly require: readonly string[];
    readonly timeout: number;
    readonly fgrep?: string;
    readonly invert?: boolean;
  };
  readonly env: Readonly<Record<string, string>>;
  /** Needs a process in which no other test has run. */
  readonly isIsolated: boolean;
}

export interface ScenarioAction {
  readonly type: "scenario";
  readonly scenario: string;
  readonly seed: number;
}

export type Action =
  | TestAction
  | ScenarioAction
  | { readonly type: "mutant"; readonly mutant: string }
  | { readonly type: "soak"; readonly args: readonly string[] }
  | { readonly type: "script"; readonly args: readonly string[] };

/** The smallest unit that is run, and remembered once it has passed. */
export interface Step {
  /** `lint`, `e2e:test/e2e/dev.test.ts` or `mutant:vote-ignores-log`. The part before the colon is its group. */
  readonly name: string;
  readonly action: Action;
  /** Whatever decides the outcome besides files and the action, such as the version of Node.js. */
  readonly context: string;
  /** The inputs that are known before it runs. The trace of a test adds the others. */
  readonly inputs: readonly Input[];
  /** Until it has run once, it is due only if one of these differs from the base commit. Absent: it is due. */
  readonly triggers?: readonly Input[];
  /** It is too expensive to repeat for every input, so only its triggers and a mutant's checker make it due. */
  readonly isOnDemand?: boolean;
}

export function groupName({ name }: Pick<Step, "name">): string {
  return name.replace(/:.*/, "");
}

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  /** The full titles of the skipped tests, which include the reasons. */
  readonly skipped: readonly string[];
}

/** How a mutant was found. */
export interface Detection {
  readonly cpuSeconds: number;
  readonly checkerInputs: readonly Input[];
}

export interface Outcome extends Counts {
  readonly detection?: Detection;
  /** Explains a failure. */
  readonly output: string;
  /** The inputs that the step used besides the declared ones. Undefined if tracing did not work. */
  readonly observed: readonly Input[] | undefined;
}
