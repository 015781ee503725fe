/**
 * Sequential code in simulated time. The run is driven without yielding to the real event loop, so the search
 * cannot use promises.
 */
import { type Micros, millisecond } from "../../../core/base/units.ts";

/** Yields a function that arranges for `resume` to be called. */
export type Task<Result = void> = Generator<(resume: () => void) => void, Result, undefined>;

export interface Time {
  readonly now: Micros;
  /** Runs `act` as an event of the world, outside of any process. */
  after(delay: Micros, act: () => void): void;
}

const pollInterval: Micros = 2 * millisecond;

/** Each part of the task runs as an event of its own. */
export function startTask(time: Time, task: Task): void {
  const resume = (): void =>
    time.after(0, () => {
      const { done, value } = task.next();
      if (!done) value(resume);
    });
  resume();
}

export function* sleep(time: Time, duration: Micros): Task {
  yield (resume) => time.after(Math.max(0, Math.round(duration)), resume);
}

/** @returns whether the condition held within the limit. */
export function* until(time: Time, limit: Micros, condition: () => boolean): Task<boolean> {
  const deadline = time.now + limit;
  while (!condition()) {
    if (time.now >= deadline) return false;
    // A long wait need not end as punctually as a short one.
    yield* sleep(time, Math.max(pollInterval, (limit - (deadline - time.now)) / 200));
  }
  return true;
}

/** Waits for the callback of `start`. */
export function* resultOf<Result>(start: (done: (result: Result) => void) => void): Task<Result> {
  let result: Result | undefined;
  yield (resume) =>
    start((value) => {
      result = value;
      resume();
    });
  return result as Result;
}
