/** The jobs of `quorumlog/bullmq`, as rows of one table for each queue. */
// biome-ignore-all lint/correctness/useYield: This store answers without waiting.
import type { Job as StoredJob } from "../../../../core/jobs/state/records.ts";
import { JobsCluster, type Records } from "../jobs/cluster.ts";
import type { Postponement } from "../postponement.ts";
import { type Job, jobsTarget } from "../queues.ts";
import type { Task, Time } from "../task.ts";
import type { Changes, Footprint, Item, Row, Store } from "./store.ts";

type JobRecord = Item & Records[number] & { readonly cluster: string };

/** Where the row of a job has the time at which it is due. */
const rankField = 4;

export class JobsStore implements Store<JobRecord> {
  readonly kind = "jobs";
  readonly target: string = jobsTarget;
  private readonly time: Time;
  /** By the id of the cluster. */
  private readonly clusters = new Map<string, JobsCluster>();
  /** The records as `takeChanges` has reported them, by their ids. */
  private readonly known = new Map<string, JobRecord>();

  constructor(time: Time) {
    this.time = time;
  }

  clusterOf(id: string): JobsCluster {
    return this.clusters.getOrInsertComputed(id, () => new JobsCluster(this.time));
  }

  /** It tracks every queue from the start. */
  *watch(): Task {}

  *takeChanges(): Task<Changes<JobRecord>> {
    const [removed, added]: [JobRecord[], JobRecord[]] = [[], []];
    for (const [id, cluster] of this.clusters) {
      if (!cluster.hasChanged) continue;
      cluster.hasChanged = false;
      const present = cluster.records.map(({ queue, row }) => {
        const job = row[0] === "j" ? cluster.store.peek({ queue, id: `${row[1]}` }) : undefined;
        const rows = job === undefined ? [] : [{ table: tableOf(queue), cells: { job: unfinished(job) } }];
        return withId({ cluster: id, queue, row, rows: () => rows });
      });
      const ids = new Set(present.map((record) => record.id));
      for (const record of this.recordsOf(id)) if (!ids.has(record.id)) removed.push(record);
      for (const record of present) if (!this.known.has(record.id)) added.push(record);
    }
    this.note({ removed, added });
    return { removed, added };
  }

  *apply(changes: Changes<JobRecord>): Task {
    this.note(changes);
    for (const [id, cluster] of this.clusters) cluster.restore(this.recordsOf(id));
  }

  postponed(record: JobRecord, postponement: Postponement): JobRecord {
    const [kind, ...fields] = record.row;
    if (kind !== "j") return record;
    const dueAt = postponement.inNumber(Number(record.row[rankField]));
    return withId({ ...record, row: [kind, ...fields.with(rankField - 1, dueAt)] });
  }

  /** The schedulers. */
  *rowsIn(tables: RegExp): Task<Row[]> {
    const rows: Row[] = [];
    for (const cluster of this.clusters.values())
      for (const [queue, { schedulers }] of cluster.store.queues)
        for (const { name, every, settings } of schedulers.ordered.toArray())
          rows.push({
            table: `${tableOf(queue)}:repeat`,
            cells: {
              scheduler: cluster.textOf(name),
              period: every ?? JSON.parse(cluster.textOf(settings)).pattern,
            },
          });
    return rows.filter(({ table }) => tables.test(table));
  }

  /** @param text the name of a call, and its queue. @param values whether it writes, and the queues that it uses. */
  footprint(text: string, [writes, ...queues]: readonly unknown[]): Footprint {
    const tables = queues.map((queue) => tableOf(`${queue}`));
    return {
      shape: text,
      reads: writes ? [] : tables,
      writes: writes ? tables : [],
      locks: [],
      isBlocking: /^(work|events) /.test(text),
    };
  }

  private recordsOf(cluster: string): JobRecord[] {
    return [...this.known.values()].filter((record) => record.cluster === cluster);
  }

  private note({ removed, added }: Changes<JobRecord>): void {
    for (const { id } of removed) this.known.delete(id);
    for (const record of added) this.known.set(record.id, record);
  }
}

function tableOf(queue: string): string {
  return `${jobsTarget}:${queue}`;
}

function withId(record: Omit<JobRecord, "id">): JobRecord {
  return { ...record, id: JSON.stringify([record.cluster, record.queue, record.row]) };
}

/** The next job of a scheduler is always waiting, so it does not count. */
function unfinished(job: StoredJob): Job | undefined {
  if (job.state === "completed" || job.schedulerId !== undefined) return undefined;
  const idle = job.processedOn === undefined ? "waiting" : "running";
  return {
    queue: job.queue.name.replace(/.*:/s, ""),
    state: job.state === "failed" ? "failed" : job.failedReason === undefined ? idle : "retrying",
    dueAt: job.timestamp + job.delay,
  };
}
