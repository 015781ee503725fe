/** The real time that a search may take. */

/** Ends the examination of a pair that has taken too long. */
export class BudgetExceeded extends Error {}

/** A pair that has begun may exceed the budget by this share, so that its runs are not wasted. */
const overrunShare = 0.1;

export class Budget {
  private readonly startedAt = performance.now();
  private readonly ms: number;
  /** The share at which the present phase ends. */
  private limit = 1;

  constructor(ms: number = Number.POSITIVE_INFINITY) {
    this.ms = ms;
  }

  get isOver(): boolean {
    return this.usedShare > this.limit;
  }

  /** Keeps this share of the remaining time for later phases. */
  reserve(share: number): void {
    this.limit = 1 - share * Math.max(0, 1 - this.usedShare);
  }

  /** Call it between two runs of a pair. @throws BudgetExceeded */
  check(): void {
    if (this.usedShare > this.limit + overrunShare) throw new BudgetExceeded();
  }

  private get usedShare(): number {
    return (performance.now() - this.startedAt) / this.ms;
  }
}
