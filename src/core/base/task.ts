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

/**
 * Runs a task for each item, `width` at a time. After an exception no further group starts, and the first one
 * is thrown once the running tasks have ended.
 */
export function* forEachConcurrently<T>(
  items: readonly T[],
  width: number,
  task: (item: T) => Task<void>,
): Task<void> {
  for (let from = 0; from < items.length; from += width) {
    const group = items.slice(from, from + width);
    let left = group.length;
    let failure: Error | undefined;
    let wake: Done<void> | undefined;
    for (const item of group)
      runTask(task(item), (error) => {
        failure ??= error;
        left -= 1;
        if (left === 0) wake?.(undefined, undefined);
      });
    if (left > 0)
      yield* wait<void>((done) => {
        wake = done;
      });
    if (failure !== undefined) throw failure;
  }
}

/** Like `forEachConcurrently`, for tasks of unequal length: the next one starts as soon as any has ended. */
export function forEachInPool<T>(
  items: readonly T[],
  width: number,
  task: (item: T) => Task<void>,
): Task<void> {
  let next = 0;
  return forEachConcurrently(items.slice(0, width), width, function* () {
    try {
      while (next < items.length) yield* task(items[next++] as T);
    } finally {
      next = items.length;
    }
  });
}

/** For a parameter that expects a task for each item, where there is nothing to wait for. */
export function withoutWaiting<T>(visit: (item: T) => unknown): (item: T) => Task<void> {
  // biome-ignore lint/correctness/useYield: it only has the shape of a task
  return function* (item) {
    visit(item);
  };
}

/** Runs a task in which any exception is a bug. */
export function runSteps(steps: Task<unknown>, done?: () => void): void {
  runTask(steps, (error) => {
    if (error !== undefined) throw error;
    done?.();
  });
}
