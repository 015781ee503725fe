/**
 * PostgreSQL looks for a deadlock once, when a wait has lasted `deadlock_timeout`. The simulation does the same on
 * its own clock, and cancels the statement. If reordering a lock's queue might resolve the cycle, or a function
 * might catch the error, it resumes the process and waits for the real detector instead, which takes real seconds.
 */
import type { Monitor } from "./monitor.ts";

export interface Deadlock {
  /** The detail of the error, with real process ids. Undefined if reordering a queue may resolve the cycle. */
  readonly detail: string | undefined;
}

/** @param pids all processes, in the order of their sessions, so that the same cycle is found in every run. */
export async function findDeadlock(
  monitor: Monitor,
  start: number,
  pids: readonly number[],
): Promise<Deadlock | undefined> {
  const waits = await monitor.lockWaits();
  const waiters = pids.filter((pid) => waits.has(pid));
  const blockers = await monitor.blockers(waiters);
  const awaited = (pid: number): number[] =>
    waiters.filter((other) => blockers[waiters.indexOf(pid)]?.includes(other));
  if (findCycle(start, awaited) === undefined) return undefined;
  // A blocker that waits for the same lock may merely be ahead in its queue.
  const holders = (pid: number): number[] =>
    awaited(pid).filter((other) => waits.get(other)?.lock !== waits.get(pid)?.lock);
  // The server does not move a waiter that would be deadlocked in any position.
  const stuck = waiters.filter((pid) => findCycle(pid, holders) !== undefined);
  const cycle = findCycle(start, (pid) => (stuck.includes(pid) ? awaited(pid) : holders(pid)));
  const lines = cycle?.map(
    (pid, i) =>
      `Process ${pid} waits for ${waits.get(pid)?.description}; blocked by process ${cycle[i + 1] ?? start}.`,
  );
  return { detail: lines?.join("\n") };
}

function findCycle(start: number, successors: (pid: number) => readonly number[]): number[] | undefined {
  const paths = new Map([[start, [start]]]);
  for (const [pid, path] of paths) {
    for (const next of successors(pid)) {
      if (next === start) return path;
      if (!paths.has(next)) paths.set(next, [...path, next]);
    }
  }
  return undefined;
}
