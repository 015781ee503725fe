import { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { Clock, Timer } from "../io/clock.ts";

/** A query whose program has answered "not yet". Each time that it is parked, one of these is called, unless it is removed. */
export interface WaitingQuery {
  /** Asks the program again. */
  retry(): void;
  /** Its wait is over. */
  expire(): void;
  fail(error: LogError): void;
}

interface Parked {
  readonly key: string;
  readonly timer: Timer;
}

/** The queries that wait for a change of the program's state, by the key that the program has named. */
export class WaitingQueries {
  private readonly clock: Clock;
  /** Those that are asleep or woken. A woken one's timer is cancelled. */
  private readonly parked = new Map<WaitingQuery, Parked>();
  /** In the order in which they were parked. No set is empty. */
  private readonly asleep = new Map<string, Set<WaitingQuery>>();
  /** While it is not empty, a turn is scheduled that retries them. */
  private woken = new Set<WaitingQuery>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get size(): number {
    return this.parked.size;
  }

  park(query: WaitingQuery, key: string, deadline: Micros): void {
    const timer = this.clock.at(deadline, () => {
      this.remove(query);
      query.expire();
    });
    this.parked.set(query, { key, timer });
    this.asleep.getOrInsertComputed(key, () => new Set()).add(query);
  }

  /** Does nothing unless the query is parked. If it was woken, the next query of its key is woken instead. */
  remove(query: WaitingQuery): void {
    const parked = this.parked.get(query);
    if (parked === undefined) return;
    if (this.woken.delete(query)) this.wake(parked.key, 1);
    else this.rouse(query, parked);
    this.parked.delete(query);
  }

  private rouse(query: WaitingQuery, { key, timer }: Parked): void {
    timer.cancel();
    const queries = this.asleep.get(key);
    queries?.delete(query);
    if (queries?.size === 0) this.asleep.delete(key);
  }

  /** See `ProgramLog.wake`. The program calls it in the middle of a command, so the queries run in a later turn. */
  wake(key: string, count: number = Number.POSITIVE_INFINITY): void {
    const queries = this.asleep.get(key);
    if (queries === undefined) return;
    let left = count;
    for (const query of queries) {
      if (left-- <= 0) return;
      this.rouse(query, this.parked.get(query) as Parked);
      if (this.woken.size === 0) this.clock.soon(() => this.retryWoken());
      this.woken.add(query);
    }
  }

  wakeAll(): void {
    for (const key of [...this.asleep.keys()]) this.wake(key);
  }

  private retryWoken(): void {
    const { woken } = this;
    this.woken = new Set();
    for (const query of woken) this.parked.delete(query);
    for (const query of woken) query.retry();
  }

  failAll(code: "unavailable" | "stopping", why: string): void {
    const all = [...this.parked];
    this.parked.clear();
    this.asleep.clear();
    this.woken.clear();
    for (const [query, { timer }] of all) {
      timer.cancel();
      query.fail(new LogError(code, why));
    }
  }
}
