import { ConcurrencyLimit } from "../../base/concurrency-limit.ts";
import type { Task } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { Metadata } from "../../io/metadata.ts";
import { PeriodicTask, type TaskPorts } from "../../io/periodic-task.ts";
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
  private readonly ports: TaskPorts;
  private readonly metadata: Metadata;
  private readonly root: string;
  private readonly waiters = new Set<Waiter>();
  /** Exists while a writer waits. */
  private task: PeriodicTask | undefined;

  constructor(ports: TaskPorts, metadata: Metadata, root: string) {
    this.ports = ports;
    this.metadata = metadata;
    this.root = root;
  }

  /** Calls `wake` once, when a poll finds a writable bookie other than those in use. */
  whenAvailable(inUse: readonly BookieId[], wake: () => void): Pick<Timer, "cancel"> {
    const waiter = { inUse, wake };
    this.waiters.add(waiter);
    if (this.task === undefined) {
      this.task = new PeriodicTask(this.ports, {
        name: "bookie-discovery",
        round: () => this.poll(),
        next: () => pollInterval,
      });
      this.task.runWithin(pollInterval);
    }
    return { cancel: () => void this.remove(waiter) };
  }

  /** @returns whether it was waiting. */
  private remove(waiter: Waiter): boolean {
    const wasWaiting = this.waiters.delete(waiter);
    if (this.waiters.size === 0) {
      this.task?.stop();
      this.task = undefined;
    }
    return wasWaiting;
  }

  private *poll(): Task<void> {
    const { writable } = yield* bookieIds(this.metadata, this.root);
    for (const waiter of [...this.waiters])
      if (writable.some((id) => !waiter.inUse.includes(id)) && this.remove(waiter)) waiter.wake();
  }
}
