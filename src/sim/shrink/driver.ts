import type { Micros } from "../../core/base/units.ts";
import {
  type Attempt,
  type Candidate,
  type Failure,
  type ShrinkOptions,
  type Shrunk,
  shrink,
} from "./shrink.ts";

export interface ShrinkDriver extends Omit<ShrinkOptions, "progress"> {
  /** @returns the failure, if the attempt fails in the same way as the original run. */
  readonly run: (attempt: Attempt, smallest: Candidate) => Promise<Failure | undefined>;
  /** Ends the search with the smallest run so far. The result of the attempt in progress is discarded. */
  readonly isStopped: () => boolean;
}

/** Runs the attempts that `shrink` asks for. */
export async function driveShrink(
  found: Candidate,
  failedAt: Micros,
  { run, isStopped, ...options }: ShrinkDriver,
): Promise<Shrunk> {
  let smallest = found;
  const progress = (candidate: Candidate): void => {
    smallest = candidate;
  };
  const search = shrink(found, failedAt, { ...options, progress });
  for (let failure: Failure | undefined; !isStopped();) {
    const step = search.next(failure);
    if (step.done === true) return step.value;
    failure = await run(step.value, smallest);
  }
  return { smallest, minimal: false };
}
