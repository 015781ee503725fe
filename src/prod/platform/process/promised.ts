import { type Call, type Done, runTask, type Task } from "../../../core/base/task.ts";

/** Wraps a callback-style core call in a promise. */
export function promised<T>(call: Call<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    call((error, value) => (error === undefined ? resolve(value) : reject(error)));
  });
}

/** Runs a core task as a promise. */
export function promisedTask<T>(task: Task<T>): Promise<T> {
  return promised((done) => runTask(task, (error, value) => done(error, value as T)));
}

/** Passes a promise's result to a core callback. */
export function completeWith<T>(promise: Promise<T>, done: Done<T>): void {
  promise.then(
    (value) => done(undefined, value),
    (error: Error) => done(error, undefined as T),
  );
}
