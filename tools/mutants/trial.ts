import type { Mutant } from "./mutant.ts";

/** One simulated run of a mutant. */
export interface TrialRun {
  readonly scenario: string;
  readonly seed: number;
  /** Whether core's own assertions are on. */
  readonly assertions: boolean;
  /** The only checker that counts. Default: all. */
  readonly checker?: string;
}

/**
 * How a run of the mutated program ended.
 * - `detected`: a checker or a named assertion fired; `checker` is its name.
 * - `unnoticed`: the run passed, or failed without naming a property.
 * - `hung`, `died`: the process had to be killed, or exited unexpectedly. Neither is a detection.
 */
export interface TrialOutcome {
  readonly kind: "detected" | "unnoticed" | "hung" | "died";
  readonly checker: string;
  readonly verdict: string;
  /** The checker's message for a detection. */
  readonly message?: string;
  /** Absent if the process did not respond. */
  readonly cpuSeconds?: number;
}

export interface Detection {
  readonly run: TrialRun;
  /** The number of runs, including this one. */
  readonly runs: number;
  readonly checker: string;
  readonly verdict: string;
  readonly message: string;
}

/** A mutant that hangs or kills its process this often is abandoned: no checker will ever fire. */
const brokenRunsMax = 3;

/**
 * Each round has this many seeds of the mutant's own scenario, about half of its runs, and one seed of every
 * other.
 */
const ownSeedsPerRound = 12;

/** The search stops at the first detection, so only a survivor uses the whole budget. */
export const defaultSeeds = 500;

/**
 * The search for a detection. Several workers may execute its runs in parallel. The first detection in their
 * order wins, whichever run finishes first.
 */
export class Trial {
  private readonly order: Iterator<TrialRun, undefined>;
  private readonly taken: TrialRun[] = [];
  private next: TrialRun | undefined;
  private readonly outcomes: (TrialOutcome | undefined)[] = [];
  /** All runs before this one have finished without a detection. */
  private settled = 0;
  private broken = 0;
  private detectedAhead = false;
  private readonly cpuSecondsMax: number;
  /** Of the runs whose outcome counts. */
  cpuSeconds = 0;
  detection: Detection | undefined;
  /** Why the search was abandoned, or "". */
  givenUp: "" | "hung" | "died" | "survived" = "";

  constructor(order: Iterator<TrialRun, undefined>, cpuSecondsMax: number = Number.POSITIVE_INFINITY) {
    this.order = order;
    this.cpuSecondsMax = cpuSecondsMax;
    this.next = this.order.next().value;
  }

  /** Runs that have been assigned. */
  get begun(): number {
    return this.taken.length;
  }

  /** Runs whose outcome counts. */
  get runs(): number {
    return this.detection?.runs ?? this.settled;
  }

  get decided(): boolean {
    const isExhausted = this.next === undefined && this.settled === this.taken.length;
    return this.detection !== undefined || this.givenUp !== "" || isExhausted;
  }

  /** Whether there is an unassigned run that may still matter. */
  get canTake(): boolean {
    // An unfinished earlier run may still take precedence over a detection, but a later run cannot.
    return !this.decided && !this.detectedAhead && this.next !== undefined;
  }

  /** Takes the next unassigned run, with its number. */
  take(): { readonly number: number; readonly run: TrialRun } | undefined {
    const run = this.next;
    if (run === undefined || !this.canTake) return undefined;
    this.next = this.order.next().value;
    return { number: this.taken.push(run) - 1, run };
  }

  record(number: number, outcome: TrialOutcome): void {
    this.outcomes[number] = outcome;
    if (outcome.kind === "detected") this.detectedAhead = true;
    while (!this.decided) {
      const next = this.outcomes[this.settled];
      if (next === undefined) return;
      this.settle(next);
    }
  }

  private settle(outcome: TrialOutcome): void {
    const number = this.settled;
    this.settled += 1;
    this.cpuSeconds += outcome.cpuSeconds ?? 0;
    if (this.cpuSeconds > this.cpuSecondsMax) this.givenUp = "survived";
    else if (outcome.kind === "detected") {
      const { checker, verdict, message = "" } = outcome;
      this.detection = { run: this.taken[number] as TrialRun, runs: number + 1, checker, verdict, message };
    } else if (outcome.kind !== "unnoticed") {
      this.broken += 1;
      if (this.broken >= brokenRunsMax) this.givenUp = outcome.kind;
    }
  }
}

export interface SearchOptions {
  /** Whether to search `scenarios` even for a mutant that names its own. */
  readonly isWide: boolean;
  readonly scenarios: readonly string[];
  /** Replaces the budget of every mutant. */
  readonly seeds?: number | undefined;
  /** A budget of CPU time for each mutant, instead of its seeds. */
  readonly cpuSeconds?: number | undefined;
}

/**
 * The runs that may find a mutant: its budget of seeds of its scenario. A wide search runs seed 1 of every
 * scenario, then seed 2, and so on, with core's assertions off, and then again with them on.
 */
export function* searchOrder(
  mutant: Pick<Mutant, "scenario" | "checker" | "seeds" | "assertions">,
  { isWide, scenarios, seeds, cpuSeconds }: SearchOptions,
): Generator<TrialRun, undefined> {
  const { scenario, checker } = mutant;
  const ownBudget = mutant.seeds ?? defaultSeeds;
  const seedMax = seeds ?? (cpuSeconds === undefined ? ownBudget : Number.POSITIVE_INFINITY);
  const isOwn = scenario !== undefined && !isWide;
  for (const assertions of mutant.assertions ? [true] : isOwn ? [false] : [false, true])
    for (const run of rounds(isOwn ? [scenario] : scenarios, scenario, seedMax))
      yield { ...run, assertions, ...(checker !== undefined && { checker }) };
}

function* rounds(
  scenarios: readonly string[],
  own: string | undefined,
  seedMax: number,
): Generator<Omit<TrialRun, "assertions">> {
  for (let round = 1; round <= seedMax; round++) {
    const ownLast = Math.min(round * ownSeedsPerRound, seedMax);
    for (let seed = 1 + (round - 1) * ownSeedsPerRound; seed <= ownLast; seed++)
      if (own !== undefined && scenarios.includes(own)) yield { scenario: own, seed };
    for (const scenario of scenarios) if (scenario !== own) yield { scenario, seed: round };
  }
}
