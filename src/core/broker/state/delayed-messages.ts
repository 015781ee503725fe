import type { Scheduled } from "../index/run-builder.ts";

/** A position in the schedule, which is ordered by due time and then by commit log offset. */
export type ScheduleKey = Pick<Scheduled, "due" | "message">;

/** Why a leader may take a message off the schedule. */
export interface Sweep {
  /** The number of sweeps before this one. Any other leader's view of the schedule is outdated. */
  readonly sequence: number;
  /** The message's due time. */
  readonly due: number;
  /** The message is the earliest that waits among those scheduled up to this commit log offset. */
  readonly upTo: number;
}

type Step = ScheduleKey & Pick<Sweep, "upTo">;

const never = Number.MAX_SAFE_INTEGER;
export const isAtMost = (a: ScheduleKey, b: ScheduleKey): boolean =>
  a.due < b.due || (a.due === b.due && a.message <= b.message);

/**
 * The replicated progress through the schedule of delayed messages, which itself is in the index. Messages
 * leave the schedule in order, so its size does not depend on how many are waiting.
 *
 * One position would not do: a message can be committed after the leader has read the schedule, with a due
 * time before one that the leader then releases. So each step also says how much of the log the leader saw:
 *
 *     due ^
 *         |-----+          A step covers the messages to its left and below it. The late message m
 *         |     +----+     is to the right of the first step, and gets a step of its own. The next
 *         |       m  |     regular release covers both, and replaces them.
 *         +----------+--> commit log offset
 */
export interface ScheduleProgress {
  /** Messages that are waiting. */
  size: number;
  sweeps: number;
  /** By ascending `upTo` and descending key. */
  steps: readonly Step[];
  /** The earliest due times among the messages that the last step may not have seen, in two generations. */
  olderDueMin: number;
  olderUpTo: number;
  newerDueMin: number;
  /**
   * The last entry that carried a delayed message forward. A copy has the key of its original, so one step covers
   * both, provided that the leader saw the copy.
   */
  lastCopy?: number;
}

export const noProgress = (): ScheduleProgress => ({
  size: 0,
  sweeps: 0,
  steps: [],
  olderDueMin: never,
  olderUpTo: -1,
  newerDueMin: never,
});

export function noteScheduled(progress: ScheduleProgress, due: number): void {
  progress.size += 1;
  progress.newerDueMin = Math.min(progress.newerDueMin, due);
}

/** Takes a message off the schedule. @returns false if the sweep is outdated. */
export function applySweep(
  progress: ScheduleProgress,
  { sequence, due, upTo }: Sweep,
  { message, entry }: Omit<Scheduled, "due">,
): boolean {
  if (sequence !== progress.sweeps) return false;
  if (upTo < (progress.lastCopy ?? upTo)) return false;
  const step = { due, message, upTo };
  progress.steps = [...progress.steps.filter((earlier) => !isAtMost(earlier, step)), step];
  progress.sweeps += 1;
  progress.size = Math.max(0, progress.size - 1);
  if (upTo >= progress.olderUpTo)
    Object.assign(progress, { olderDueMin: progress.newerDueMin, olderUpTo: entry - 1, newerDueMin: never });
  return true;
}

/** @param lost the waiting messages that were scheduled before the commit log offset. */
export function expireSchedule(progress: ScheduleProgress, before: number, lost: number): void {
  progress.size = Math.max(0, progress.size - lost);
  progress.steps = progress.steps.filter(({ upTo }, at, all) => upTo >= before || at === all.length - 1);
}

export const isWaiting = ({ steps }: ScheduleProgress, message: Scheduled): boolean =>
  !steps.some((step) => message.entry <= step.upTo && isAtMost(message, step));

/** No waiting message comes before this key. */
export function scheduleFloor({ steps, olderDueMin, newerDueMin }: ScheduleProgress): ScheduleKey {
  const [last, due] = [steps.at(-1), Math.min(olderDueMin, newerDueMin)];
  return last === undefined || due <= last.due ? { due, message: 0 } : last;
}
