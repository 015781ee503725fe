import { ClockHealth } from "./clock-health.ts";
import type { Load } from "./fair-admission.ts";
import { type Fault, isShutdown } from "./faults.ts";

/** A task counts as failing after this many failed rounds in a row. */
export const failingAfterRounds = 3;

export interface FailingTask {
  readonly task: string;
  /** Failed rounds in a row. */
  readonly failures: number;
  /** Of the last fault. */
  readonly code: string;
  readonly message: string;
}

/** The load of a point of admission, and what its requests are waiting for. */
export interface QueueLoad extends Load {
  readonly resource: "disk" | "replication" | "bookies";
}

export interface TaskListener {
  failed(task: string, fault: Fault): void;
  /** A task that counted as failing has completed a round. */
  recovered(task: string): void;
}

/** The faults of a server's background tasks and the load of its queues, for its log, its metrics and `quorumlog status`. */
export class TaskHealth {
  /** Faults since the start, for each task that has run. */
  readonly faults: Map<string, number> = new Map();
  readonly clocks: ClockHealth;
  /** The points of admission, by name. */
  readonly queues: Map<string, () => QueueLoad> = new Map();
  private readonly listener: TaskListener | undefined;
  /** The instances whose last round failed. */
  private readonly streaks = new Map<unknown, FailingTask>();

  constructor(listener?: TaskListener, clocks: ClockHealth = new ClockHealth()) {
    this.clocks = clocks;
    this.listener = listener;
  }

  /** Logs and counts a fault. */
  count(task: string, fault: Fault): void {
    if (isShutdown(fault)) return;
    this.faults.set(task, (this.faults.get(task) ?? 0) + 1);
    this.listener?.failed(task, fault);
  }

  /**
   * Records the result of a round.
   * @param instance distinguishes tasks of one name, such as the retention of each stream.
   */
  record(task: string, fault: Fault | undefined, instance: unknown = task): void {
    const failures = this.streaks.get(instance)?.failures ?? 0;
    if (fault === undefined) {
      if (!this.faults.has(task)) this.faults.set(task, 0);
      this.forget(instance);
      if (failures >= failingAfterRounds) this.listener?.recovered(task);
    } else if (!isShutdown(fault)) {
      this.streaks.set(instance, { task, failures: failures + 1, code: fault.code, message: fault.message });
      this.count(task, fault);
    }
  }

  /** Call when an instance has stopped. */
  forget(instance: unknown): void {
    this.streaks.delete(instance);
  }

  /** For each name, the instance that has failed most often in a row. */
  get failing(): readonly FailingTask[] {
    const worst = new Map<string, FailingTask>();
    for (const streak of this.streaks.values())
      if (streak.failures >= (worst.get(streak.task)?.failures ?? failingAfterRounds))
        worst.set(streak.task, streak);
    return [...worst.values()];
  }
}
