import { ConcurrencyLimit } from "../../base/concurrency-limit.ts";
import { runTask } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Metadata } from "../../io/metadata.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { bookieIds } from "../metadata/registration.ts";

const pollInterval: Micros = 2 * second;
const ensembleChangesMax = 256;

interface Waiter {
  readonly inUse: readonly BookieId[];
  readonly wake: () => void;
}

/**
 * Coordinates the writers of one client that have lost a bookie. One outage affects all of them, so they share
 * one poll of the registered bookies, and only some change their ensembles at a time.
 */
export class Replacements {
  readonly ensembleChanges: ConcurrencyLimit = new ConcurrencyLimit(ensembleChangesMax);
  private readonly clock: Clock;
  private readonly metadata: Metadata;
  private readonly root: string;
  private readonly waiters = new Set<Waiter>();
  private timer: Timer | undefined;

  constructor(clock: Clock, metadata: Metadata, root: string) {
    this.clock = clock;
    this.metadata = metadata;
    this.root = root;
  }

  /** Calls `wake` once, when a poll finds a writable bookie other than those in use. */
  whenAvailable(inUse: readonly BookieId[], wake: () => void): Pick<Timer, "cancel"> {
    const waiter = { inUse, wake };
    this.waiters.add(waiter);
    this.schedule();
    return {
      cancel: () => {
        this.waiters.delete(waiter);
        if (this.waiters.size > 0) return;
        this.timer?.cancel();
        this.timer = undefined;
      },
    };
  }

  private schedule(): void {
    if (this.waiters.size === 0) return;
    this.timer ??= this.clock.at(this.clock.monotonic() + pollInterval, () =>
      // If the metadata is unavailable, the next poll tries again.
      runTask(bookieIds(this.metadata, this.root), (_, found) => this.polled(found?.writable ?? [])),
    );
  }

  private polled(writable: readonly BookieId[]): void {
    this.timer?.cancel();
    this.timer = undefined;
    for (const waiter of [...this.waiters])
      if (writable.some((id) => !waiter.inUse.includes(id)) && this.waiters.delete(waiter)) waiter.wake();
    this.schedule();
  }
}
