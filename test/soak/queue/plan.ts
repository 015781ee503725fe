// What the sender, the workers and the checker agree on. A job's data is its number.
export const topic = "jobs";
export const group = "workers";
export const attempts = 3;
export const leaseMs = 2_000;

const keyCount = 50;
const keyedEvery = 7;
/** It has no factor in common with `keyedEvery`, so jobs fail both with and without a key. */
const failingEvery = 100;

export function keyOf(job: number): string | undefined {
  return job % keyedEvery === 0 ? `key-${(job / keyedEvery) % keyCount}` : undefined;
}

/** The job that was sent before this one with the same key. */
export function predecessorOf(job: number): number | undefined {
  const earlier = job - keyedEvery * keyCount;
  return keyOf(job) === undefined || earlier < 0 ? undefined : earlier;
}

/** One job in 100 fails: alternately at every attempt, and only at the first. */
export const failsAlways = (job: number): boolean => job % (2 * failingEvery) === 0;
export const fails = (job: number, attempt: number): boolean =>
  failsAlways(job) || (job % failingEvery === 0 && attempt === 1);

/** Slow handlers let kills interrupt them, and a few need their lease renewed. */
export function durationMsOf(job: number): number {
  if (job % 2_000 === 1) return leaseMs + 500;
  return job % 10 === 3 ? 300 : 1 + (job % 4);
}

/** A line of the journal that all workers append to. */
export interface HandlerEvent {
  readonly kind: "started" | "completed" | "failed";
  readonly job: number;
  readonly attempt: number;
  readonly id: string;
  readonly key?: string | undefined;
}
