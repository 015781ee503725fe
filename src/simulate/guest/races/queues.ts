/**
 * How BullMQ, pg-boss and Graphile Worker store their jobs. The search runs any background work without knowing that.
 * It needs it only to leave a queue's bookkeeping out of comparisons, and to name the jobs that have not run.
 */
import type { Changes, Footprint, Row } from "./stores/store.ts";

/** A job that has not completed. */
export interface Job {
  readonly queue: string;
  readonly state: "waiting" | "retrying" | "running" | "failed";
  /** In milliseconds since 1970. */
  readonly dueAt: number;
}

/** The `to` of the calls of `quorumlog/bullmq`, and the start of the names of its tables. No host has such a name. */
export const jobsTarget = "quorumlog/bullmq";

const sqlSchema = /^([^:]+:)?(pgboss|graphile_worker)\./;
const pgBossStates: Readonly<Record<string, Job["state"]>> = {
  created: "waiting",
  retry: "retrying",
  active: "running",
  failed: "failed",
};

export class Queues {
  /** The queues to which a schedule of pg-boss adds jobs. */
  scheduled: ReadonlySet<string> = new Set();
  /** Of the Redis keys of each queue, such as `cache:bull:mail:`. Applications choose their own. */
  private readonly prefixes = new Set<string>();

  learn({ writes }: Footprint): void {
    for (const table of writes) {
      const prefix = /^(.*:)wait$/s.exec(table)?.[1];
      if (prefix !== undefined && ["id", "active"].some((name) => writes.includes(prefix + name)))
        this.prefixes.add(prefix);
      // The script that adds a delayed job declares no list.
      const delayed = /^(.*:)delayed$/s.exec(table)?.[1];
      if (delayed !== undefined && ["id", "meta"].every((name) => writes.includes(delayed + name)))
        this.prefixes.add(delayed);
    }
  }

  readonly isBookkeeping = (table: string): boolean =>
    sqlSchema.test(table) || table.startsWith(jobsTarget) || this.prefixOf(table) !== undefined;

  /**
   * The jobs that these changes have added or changed.
   * @param steps those of a request. If they write to a queue, a job that looks like a schedule's may be their own.
   */
  jobsIn({ added }: Changes<Row>, steps: readonly Footprint[] = []): Job[] {
    const addsJobs = steps.some(({ writes }) => writes.some(this.isBookkeeping));
    return added.flatMap((row) => this.jobOf(row) ?? []).filter((job) => addsJobs || !this.isScheduled(job));
  }

  /** Replaces the bookkeeping with a row for each job that has not completed. */
  withoutBookkeeping(rows: readonly Row[]): Row[] {
    return rows.flatMap((row) => {
      if (!this.isBookkeeping(row.table)) return row;
      const job = this.jobOf(row);
      return job === undefined || this.isScheduled(job)
        ? []
        : { table: `the queue ${job.queue}`, cells: { job: job.state } };
    });
  }

  private isScheduled({ queue, state }: Job): boolean {
    return (state === "waiting" || state === "running") && this.scheduled.has(queue);
  }

  private prefixOf(table: string): string | undefined {
    return this.prefixes.values().find((prefix) => table.startsWith(prefix));
  }

  private jobOf({ table, cells }: Row): Job | undefined {
    if (table.startsWith(jobsTarget)) return cells["job"] as Job | undefined;
    const prefix = this.prefixOf(table);
    if (prefix !== undefined) return bullJob(prefix.split(":").at(-2) ?? "", cells);
    if (!sqlSchema.test(table)) return undefined;
    if ("start_after" in cells && !/\.archive$/.test(table)) {
      const [queue, state] = [`${cells["name"]}`, pgBossStates[`${cells["state"]}`]];
      if (state === undefined || queue.startsWith("__pgboss__")) return undefined;
      return { queue, state, dueAt: Date.parse(`${cells["start_after"]}`) };
    }
    if (!("run_at" in cells && "payload" in cells)) return undefined;
    const idle = Number(cells["attempts"]) > 0 ? "retrying" : "waiting";
    const hasFailed = Number(cells["attempts"]) >= Number(cells["max_attempts"]);
    const state = cells["locked_at"] !== null ? "running" : hasFailed ? "failed" : idle;
    return { queue: "graphile_worker", state, dueAt: Date.parse(`${cells["run_at"]}`) };
  }
}

/** How many jobs a run has left in a state. If one is running or retrying, its outcome is not final. */
export function countJobs({ added }: Changes<Row>, state: Job["state"]): number {
  return added.filter(({ table, cells }) => isQueueRow(table) && cells["job"] === state).length;
}

export function isQueueRow(table: string): boolean {
  return table.startsWith("the queue ");
}

function bullJob(queue: string, cells: Row["cells"]): Job | undefined {
  const has = (field: string): boolean => `[${field}]` in cells;
  // The next job of a schedule is always waiting.
  if (/"repeat":/.test(`${cells["[opts]"]}`) || has("rjk")) return undefined;
  if (!has("opts") || (has("finishedOn") && has("returnvalue"))) return undefined;
  const unfinished = has("failedReason") ? "retrying" : has("processedOn") ? "running" : "waiting";
  const state = has("finishedOn") ? "failed" : unfinished;
  return { queue, state, dueAt: Number(cells["[timestamp]"]) + Number(cells["[delay]"] ?? 0) };
}
