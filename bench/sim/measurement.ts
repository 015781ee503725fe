/**
 * What `npm run bench -- sim` measures: (a) the bare loop, (b) the ping-pong, (c) a scenario with all checkers, (d) an idle
 * group, (e) the Raft core alone, (f) seeds of `swarm`.
 */
export const letters = ["a", "b", "c", "d", "e", "f"] as const;
export type Letter = (typeof letters)[number];

/** A description of the target for a result, and whether it is met. */
export interface Goal {
  readonly text: string;
  readonly met: boolean;
}

export interface Row {
  readonly letter: Letter;
  readonly what: string;
  readonly value: number;
  readonly unit: string;
  /** The result as a fraction of the bare loop's event rate. */
  readonly ofBare?: number;
  readonly goal?: Goal;
}

/** A unit of work that runs once per round. The fastest round is reported. */
export interface Measurement {
  readonly letter: Letter;
  round(): void;
  /** @param bare the bare loop's events per second, or undefined if it was skipped. */
  rows(bare: number | undefined): Row[];
}

/** A measurement that runs in another process: a quorumlog worker or a third-party program. */
export interface AsyncMeasurement {
  readonly letter: Letter;
  round(): Promise<void>;
  rows(bare: number | undefined): Promise<readonly Row[]>;
  stop(): void;
}

/** The shortest of several timings of the same work. */
export class BestTime {
  ms: number = Number.POSITIVE_INFINITY;

  take(ms: number): void {
    if (ms < this.ms) this.ms = ms;
  }

  perSecond(count: number): number {
    return (count * 1_000) / this.ms;
  }
}

let byProcessorTime = false;

/** Switches all later measurements to process CPU time, which other load on the machine barely affects. */
export function countProcessorTime(): void {
  byProcessorTime = true;
}

export function countsProcessorTime(): boolean {
  return byProcessorTime;
}

/** Milliseconds of wall time, or of processor time. */
export function clockMs(): number {
  if (!byProcessorTime) return performance.now();
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Runs `work` and records how long it took. */
export function timed<T>(shortest: BestTime, work: () => T): T {
  const begun = clockMs();
  const result = work();
  shortest.take(clockMs() - begun);
  return result;
}

/** The `ofBare` field of a row, omitted if the bare loop was not measured. */
export function shareOf(value: number, bare: number | undefined): { readonly ofBare?: number } {
  return bare === undefined ? {} : { ofBare: value / bare };
}

export function atLeast(value: number, least: number, text: string): { readonly goal: Goal } {
  return { goal: { text, met: value >= least } };
}
