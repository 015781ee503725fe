/**
 * Sequential asynchronous code without promises. A task is a generator that yields callback-style calls, and
 * `runTask` resumes it with each result. Recovery and startup read top to bottom this way, yet stay
 * synchronous between completions, like the rest of core.
 */
export type Done<T> = (error: Error | undefined, value: T) => void;

/** An asynchronous call. It starts immediately and invokes `done` later, never synchronously. */
export type Call<T> = (done: Done<T>) => void;

// biome-ignore lint/suspicious/noExplicitAny: the value sent back has the type of the call that was yielded, which TypeScript cannot express
export type Task<T> = Generator<Call<any>, T, any>;

/** Awaits one call inside a task: `const size = yield* wait((done) => file.size(done))`. Throws the call's error. */
export function* wait<T>(call: Call<T>): Task<T> {
  return (yield call) as T;
}

/**
 * Runs a task to completion.
 * @param done receives the result or the exception. It is called synchronously if the task never waits.
 */
export function runTask<T>(
  task: Task<T>,
  done: (error: Error | undefined, value: T | undefined) => void,
): void {
  const resume = (error: Error | undefined, value: unknown): void => {
    let step: IteratorResult<Call<unknown>, T>;
    try {
      step = error === undefined ? task.next(value) : task.throw(error);
    } catch (thrown) {
      done(thrown as Error, undefined);
      return;
    }
    if (step.done === true) done(undefined, step.value);
    else step.value(resume);
  };
  resume(undefined, undefined);
}
