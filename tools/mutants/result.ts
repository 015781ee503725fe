/** The result for one mutant. */
export interface MutantResult {
  readonly name: string;
  readonly found: boolean;
  /** Where it was found; null when it was not. */
  readonly scenario: string | null;
  /** The number of runs, including the one that found it. */
  readonly seeds: number;
  /** The checker, or the assertion, that fired; null when none did. */
  readonly checker: string | null;
  /** The verdict of the run that found it, else "survived", "hung", "died" or "invalid". */
  readonly verdict: string;
  /** Wall time. */
  readonly seconds: number;
  /** CPU time of its runs, without the control run of the unmutated program. */
  readonly cpuSeconds: number;
  /**
   * The result of shrinking the run that found it. Null if shrinking failed, and absent if it was not
   * requested.
   */
  readonly shrunk?: ShrunkResult | null;
}

/** The result of shrinking a run that found a mutant. */
export interface ShrunkResult {
  readonly faults: number;
  readonly machines: number;
  /** Whether removing any single fault makes it pass. */
  readonly minimal: boolean;
  /** The checker that fails when the shrunk run is replayed. */
  readonly checker: string;
  /** CPU time. */
  readonly seconds: number;
}

export interface MutantsReport {
  readonly mutants: readonly MutantResult[];
  readonly found: number;
  readonly survived: number;
}

/** Every mutant that was not found counts as survived, including an invalid one, which proved nothing. */
export function reportOf(mutants: readonly MutantResult[]): MutantsReport {
  const found = mutants.filter((mutant) => mutant.found).length;
  return { mutants, found, survived: mutants.length - found };
}

const expensiveMutantsShown = 20;

/** The total CPU time and the most expensive mutants. A weaker simulator shows here before a mutant survives. */
export function costLines(mutants: readonly Pick<MutantResult, "name" | "cpuSeconds">[]): string[] {
  const total = mutants.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
  const expensive = mutants.toSorted((a, b) => b.cpuSeconds - a.cpuSeconds).slice(0, expensiveMutantsShown);
  return [
    `The mutants took ${total.toFixed(1)} s of CPU time. The most expensive:`,
    ...expensive.map(({ name, cpuSeconds }) => `${cpuSeconds.toFixed(1).padStart(8)} s  ${name}`),
  ];
}

/** One row of the table: mutant, scenario, runs to detection, checker that fired, seconds. */
export function rowOf(mutant: MutantResult): readonly string[] {
  return [
    mutant.name,
    mutant.scenario ?? "-",
    String(mutant.seeds),
    mutant.checker ?? mutant.verdict,
    mutant.seconds.toFixed(1),
    ...(mutant.shrunk === undefined ? [] : shrunkCells(mutant.shrunk)),
  ];
}

function shrunkCells(shrunk: ShrunkResult | null): readonly string[] {
  if (shrunk === null) return ["-", "-", "-", "-"];
  const { faults, machines, checker, seconds } = shrunk;
  return [String(faults), String(machines), checker, seconds.toFixed(1)];
}

export function shrunkText({ faults, machines, checker, seconds }: ShrunkResult): string {
  return `${faults} faults on ${machines} machines break ${checker}; it took ${seconds.toFixed(1)} s`;
}

export const columns: readonly string[] = ["mutant", "scenario", "runs", "checker", "seconds"];
export const shrunkColumns: readonly string[] = ["faults", "machines", "breaks", "seconds"];

/** The median number of remaining faults, and the longest shrinking time. Undefined if no run was shrunk. */
export function shrunkMedian(
  mutants: readonly MutantResult[],
): { readonly runs: number; readonly faults: number; readonly secondsMax: number } | undefined {
  const all = mutants.flatMap(({ shrunk }) => shrunk ?? []);
  const faults = all.map((result) => result.faults).sort((a, b) => a - b)[all.length >>> 1];
  if (faults === undefined) return undefined;
  return { runs: all.length, faults, secondsMax: Math.max(...all.map(({ seconds }) => seconds)) };
}
