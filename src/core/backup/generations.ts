import type { Generation, Manifest, Retention } from "./manifest.ts";

export const defaultRetention: Required<Retention> = { countMin: 3, ageMsMin: 7 * 24 * 3_600_000 };
/** How often a clock may jump forward, among the generations of a directory, without ever being set back. */
const jumpsMax = 2;

/** All generations in a directory, oldest first. */
export function generationsOf({ earlier = [], retention: _, ...newest }: Manifest): readonly Generation[] {
  return [...earlier, newest];
}

/** The manifest without the generations that its retention no longer requires. The newest always remains. */
export function withoutExpired(manifest: Manifest): Manifest {
  const { countMin, ageMsMin } = { ...defaultRetention, ...manifest.retention };
  const dates = generationsOf(manifest).map(({ startedAtMs }) => startedAtMs);
  let expired = 0;
  while (dates.length - expired > countMin && provenSpanMs(dates.slice(expired)) >= ageMsMin) expired += 1;
  return { ...manifest, earlier: (manifest.earlier ?? []).slice(expired) };
}

/**
 * A lower bound of the time between the first and the last of some backups. Each date comes from one machine's clock,
 * so a long interval may be a jump of that clock. The longest intervals therefore do not count, and one more for each
 * time that the dates go back: that is a clock that was corrected, or that will be.
 *
 *     dates       0h   6h   12h   9000h   9006h   30h   36h
 *     intervals     6h   6h   8988h     6h    back    6h        proven: 6h
 */
function provenSpanMs(datesMs: readonly number[]): number {
  const intervals = datesMs.slice(1).map((date, at) => date - (datesMs[at] as number));
  const forward = intervals.filter((interval) => interval >= 0).sort((a, b) => b - a);
  const suspect = jumpsMax + intervals.length - forward.length;
  return forward.slice(suspect).reduce((sum, interval) => sum + interval, 0);
}
