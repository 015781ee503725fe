import type { Retention } from "../../../../core/backup/manifest.ts";
import type { Dice } from "../../../engine/dice.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** What the manual promises. */
const defaults: Required<Retention> = { countMin: 3, ageMsMin: 7 * dayMs };

/** One attempt at a backup. */
export interface Attempt {
  /** By the clock of its machine. */
  readonly startedAtMs: number;
  readonly retention: Retention | undefined;
  readonly trueTimeMs: number;
}

/**
 * The calendar of a backup schedule, on which hours pass between attempts, and the generations that its user may
 * expect. One machine's clock may go wrong. The user may lengthen the retention once, and shorten it later.
 */
export class KeptGenerations {
  private readonly dice: Dice;
  private readonly intervalHoursMax: number;
  private readonly wrongClock: { readonly fromAttempt: number; readonly byMs: number } | undefined;
  private readonly shortenedAt: number;
  /** It only ever gets shorter, so what it requires now was always required. */
  private retention: Required<Retention>;
  private attempts = 0;
  private nowMs = 1_000 * dayMs;
  /** By generation: the backups that have succeeded. */
  private readonly succeeded = new Map<number, Attempt>();

  constructor(dice: Dice) {
    this.dice = dice;
    this.intervalHoursMax = dice.pick([12, 48, 200]);
    const byMs = dice.pick([1, -1]) * dice.pick([2 * dayMs, 400 * dayMs]);
    this.wrongClock = dice.oneIn(2) ? { fromAttempt: dice.below(10), byMs } : undefined;
    this.shortenedAt = dice.oneIn(3) ? dice.between(4, 15) : Number.POSITIVE_INFINITY;
    this.retention = dice.oneIn(4) ? { countMin: 6, ageMsMin: 14 * dayMs } : defaults;
  }

  /** @param hasWrongClock whether this is the machine whose clock may go wrong. */
  begin(hasWrongClock: boolean): Attempt {
    const { wrongClock } = this;
    this.attempts += 1;
    this.nowMs += this.dice.between(1, this.intervalHoursMax) * hourMs;
    const isShortened = this.attempts >= this.shortenedAt;
    if (isShortened) this.retention = { countMin: 2, ageMsMin: dayMs };
    const isGiven = isShortened || (this.retention !== defaults && this.succeeded.size === 0);
    const isWrong = hasWrongClock && wrongClock !== undefined && this.attempts >= wrongClock.fromAttempt;
    return {
      startedAtMs: this.nowMs + (isWrong ? wrongClock.byMs : 0),
      retention: isGiven ? this.retention : undefined,
      trueTimeMs: this.nowMs,
    };
  }

  succeed(generation: number, attempt: Attempt): void {
    this.succeeded.set(generation, attempt);
  }

  /** @param listed the generations in the directory, oldest first. @returns one that it lacks, but must have. */
  missingFrom(listed: readonly number[]): number | undefined {
    const { countMin, ageMsMin } = this.retention;
    const newest = listed.at(-1) ?? 0;
    for (const [generation, { trueTimeMs }] of this.succeeded) {
      const isRequired = generation > newest - countMin || this.nowMs - trueTimeMs < ageMsMin;
      if (generation < newest && isRequired && !listed.includes(generation)) return generation;
    }
    return undefined;
  }

  /**
   * @param dates of the generations that a backup has left, oldest first.
   * @returns whether the oldest is kept longer than the manual allows, although all clocks are right.
   */
  isOverdue(dates: readonly number[]): boolean {
    if (this.wrongClock !== undefined || dates.length <= 6) return false;
    const longest = Math.max(...dates.slice(1).map((date, at) => date - (dates[at] ?? date)));
    return (dates.at(-1) ?? 0) - (dates[0] ?? 0) >= 14 * dayMs + 2 * longest;
  }
}
