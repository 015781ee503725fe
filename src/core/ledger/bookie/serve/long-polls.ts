import type { Micros } from "../../../base/units.ts";
import type { Clock, Timer } from "../../../io/clock.ts";

interface Waiter {
  readonly above: number;
  readonly timer: Timer;
  readonly done: () => void;
}

/** Readers that are waiting for a ledger's last add confirmed to advance. */
export class LongPolls {
  private readonly clock: Clock;
  private readonly ledgers = new Map<bigint, Set<Waiter>>();
  count = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /**
   * Calls `done` once: when the last add confirmed exceeds `above`, the ledger is fenced, or the timeout
   * expires.
   */
  wait(ledgerId: bigint, above: number, timeout: Micros, done: () => void): void {
    const waiting: Waiter = {
      above,
      done,
      timer: this.clock.at(this.clock.monotonic() + timeout, () => this.end(ledgerId, waiting)),
    };
    const readers = this.ledgers.get(ledgerId) ?? new Set();
    this.ledgers.set(ledgerId, readers.add(waiting));
    this.count += 1;
  }

  private end(ledgerId: bigint, waiting: Waiter): void {
    const readers = this.ledgers.get(ledgerId);
    if (readers?.delete(waiting) !== true) return;
    if (readers.size === 0) this.ledgers.delete(ledgerId);
    this.count -= 1;
    waiting.timer.cancel();
    waiting.done();
  }

  /** @param lac Infinity if the ledger will get no more entries. */
  confirmed(ledgerId: bigint, lac: number): void {
    const readers = this.count === 0 ? undefined : this.ledgers.get(ledgerId);
    if (readers === undefined) return;
    for (const waiting of [...readers]) if (lac > waiting.above) this.end(ledgerId, waiting);
  }

  /** Completes all waiting polls. */
  stop(): void {
    for (const id of [...this.ledgers.keys()]) this.confirmed(id, Number.POSITIVE_INFINITY);
  }
}
