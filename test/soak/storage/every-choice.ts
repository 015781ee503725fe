import type { Choose } from "./memory-inode.ts";

/** The choices that a run made, for reproducing it. */
export type Choices = readonly number[];

/**
 * Runs `test` with every sequence of choices that it can make, up to `runsMax` of them.
 * @returns how many there were; undefined when there are more than `runsMax`, and not all were tried.
 */
export function everyChoiceUpTo(
  runsMax: number,
  test: (choose: Choose, made: Choices) => void,
): number | undefined {
  const path: { choice: number; choices: number }[] = [];
  for (let runs = 1; runs <= runsMax; runs++) {
    const made: number[] = [];
    test((choices) => {
      const step = path[made.length] ?? { choice: 0, choices };
      path[made.length] = step;
      made.push(step.choice);
      return step.choice;
    }, made);
    path.length = made.length;
    let last = path.pop();
    while (last !== undefined && last.choice + 1 >= last.choices) last = path.pop();
    if (last === undefined) return runs;
    path.push({ choice: last.choice + 1, choices: last.choices });
  }
  return undefined;
}

/** More runs than this indicate a mistake in the test. */
const testRunsMax = 100_000;

/** Runs `test` once for every sequence of choices that it can make. @returns how many there were. */
export function everyChoice(test: (choose: Choose) => void): number {
  const runs = everyChoiceUpTo(testRunsMax, test);
  if (runs === undefined) throw new Error(`more than ${testRunsMax} choices`);
  return runs;
}
