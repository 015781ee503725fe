import type { Lease } from "../../../core/queue/lease.ts";
import type { JobHistory, TrackedJob } from "./job-history.ts";

interface Run {
  readonly job: TrackedJob;
  readonly lease: Lease;
  /** Identifies the stored message. A job that was stored twice, or replayed, has several. */
  readonly message: string;
  /** The runs of the same key's other messages that began during this one. */
  readonly intruders: Run[];
}

/**
 * Checks that no two jobs of a key run at once in a group while their leases last. A leader whose clock is ahead ends a
 * lease before its worker can know, so a lease also counts as ended once a handler has seen a later attempt.
 */
export class KeyExclusion {
  private readonly history: JobHistory;
  /** By group and key. The run of a worker that has crashed stays, and is never judged. */
  private readonly running = new Map<string, Set<Run>>();
  private readonly latestAttempts = new Map<string, number>();

  constructor(history: JobHistory) {
    this.history = history;
  }

  /** @returns what to call once the handler has ended, and the worker has checked the lease. */
  started(group: string, job: TrackedJob, lease: Lease): () => void {
    if (job.key === undefined) return () => undefined;
    const message = `${group} ${lease.brokerGroup} ${lease.receipt.replace(/:\d+$/, "")}`;
    this.latestAttempts.set(message, Math.max(lease.attempt, this.latestAttempts.get(message) ?? 0));
    const run: Run = { job, lease, message, intruders: [] };
    const runs = this.running.getOrInsertComputed(`${group} ${job.key}`, () => new Set());
    for (const other of runs) if (other.message !== message) other.intruders.push(run);
    runs.add(run);
    return () => {
      runs.delete(run);
      const intruder = this.isLeased(run) ? run.intruders.find((other) => this.isLeased(other)) : undefined;
      if (intruder !== undefined)
        this.history.fail(
          "queue-exclusion",
          intruder.job,
          `of the key ${job.key} starts in ${group}, while job ${job.serial} runs under its lease`,
        );
    };
  }

  private isLeased({ lease, message }: Run): boolean {
    return lease.loss === undefined && this.latestAttempts.get(message) === lease.attempt;
  }
}
