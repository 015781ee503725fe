import type { SimRun } from "../../sim/run.ts";

/** Describes a run's progress. */
export function progressOf(run: SimRun | undefined): string | undefined {
  if (run === undefined) return undefined;
  const [simulated, faults] = [run.now, run.duration].map((micros) => (micros / 1e6).toFixed(0));
  return `${simulated} s simulated; the faults end at ${faults} s`;
}
