import { runTask, type Task, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { asFault } from "../../io/faults.ts";

/**
 * Number of ledgers repaired concurrently, so that one that waits for an unresponsive bookie does not block
 * the others.
 */
const ledgersInFlightDefault = 32;
const pauseIntervalsMax = 10;

export interface RepairResult {
  readonly copied: number;
  /** Why the ledger is still under-replicated; undefined if every entry has all of its copies. */
  readonly problem: string | undefined;
  /** Nothing can be done until an absent bookie returns or is lost. */
  readonly isPostponed?: boolean;
}

export const fullyReplicated: RepairResult = { copied: 0, problem: undefined };

/** The pause after a round: as long as the round took, but between one and ten intervals. */
export function pauseAfter(duration: Micros, interval: Micros): Micros {
  return Math.max(interval, Math.min(duration, pauseIntervalsMax * interval));
}

/** One repair pass over many ledgers. */
export class RepairRound {
  /** Number of entries copied. */
  copied = 0;
  /** Ledgers that are still under-replicated, and why. */
  readonly underReplicated: Map<bigint, string> = new Map();
  /** The under-replicated ledgers for which nothing can be done until an absent bookie returns or is lost. */
  readonly postponed: Set<bigint> = new Set();
  private readonly clock: Clock;
  private readonly repairOne: (ledgerId: bigint) => Task<RepairResult>;
  private readonly ledgersMax: number;
  private isStopped = false;

  constructor(
    clock: Clock,
    repairOne: (ledgerId: bigint) => Task<RepairResult>,
    ledgersMax: number = ledgersInFlightDefault,
  ) {
    this.ledgersMax = ledgersMax;
    this.clock = clock;
    this.repairOne = repairOne;
  }

  repairAll(ids: Iterable<bigint>): Task<void> {
    const { clock, ledgersMax } = this;
    return wait<void>((done) => {
      const left = ids[Symbol.iterator]();
      let working = ledgersMax;
      const work = (): void => {
        const next = left.next();
        if (next.done !== true && !this.isStopped)
          return runTask(this.repair(next.value), (bug) => {
            if (bug !== undefined) throw bug;
            clock.soon(work);
          });
        working -= 1;
        if (working === 0) done(undefined, undefined);
      };
      for (let n = 0; n < ledgersMax; n++) clock.soon(work);
    });
  }

  private *repair(ledgerId: bigint): Task<void> {
    try {
      const { copied, problem, isPostponed } = yield* this.repairOne(ledgerId);
      this.copied += copied;
      if (problem !== undefined) this.underReplicated.set(ledgerId, problem);
      if (isPostponed === true) this.postponed.add(ledgerId);
    } catch (error) {
      this.underReplicated.set(ledgerId, asFault(error).message);
    }
  }

  /** Starts no further ledger. */
  stop(): void {
    this.isStopped = true;
  }
}
