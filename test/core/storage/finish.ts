import { runTask, type Task } from "#core/base/task";
import type { MemoryDisk } from "#soak/storage/memory-disk";

/** Runs a task, one disk call at a time. */
export function finish<T>(disk: MemoryDisk, task: Task<T>): T {
  let result: { readonly error: Error | undefined; readonly value: T | undefined } | undefined;
  runTask(task, (error, value) => {
    result = { error, value };
  });
  while (result === undefined && disk.step());
  if (result === undefined) throw new Error("the task waits for a call that was not made");
  if (result.error !== undefined) throw result.error;
  return result.value as T;
}
