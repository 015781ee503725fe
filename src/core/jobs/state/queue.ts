import { SnapshotMap } from "../../commitlog/snapshot-map.ts";
import { type FinishedState, type JobState, jobStates } from "../format/calls.ts";
import type { Metric } from "../format/queries.ts";
import { RankedSet } from "./ranked-set.ts";
import type { Claim, Job, JobEvent, Part, Scheduler } from "./records.ts";
import { Table, type Totals } from "./table.ts";

/** What a snapshot stores of a queue beside its records. */
export interface QueueFacts {
  /** The number of the latest add, which is the id of a job that has none of its own. */
  lastNumber: number;
  /** The jobs started in the window of the rate limit, and the elapsed time at which that ends. */
  started: number;
  windowEnd: number;
}

export class Queue {
  readonly name: string;
  readonly facts: QueueFacts = { lastNumber: 0, started: 0, windowEnd: 0 };
  readonly settings: Map<string, string> = new Map();
  readonly metrics: Map<FinishedState, Metric> = new Map();
  readonly jobs: SnapshotMap<Job> = new SnapshotMap();
  readonly lists: { readonly [state in JobState]: RankedSet<Job> };
  readonly parts: Table<Part>;
  readonly claims: Table<Claim>;
  readonly schedulers: Table<Scheduler>;
  readonly events: RankedSet<JobEvent> = new RankedSet();

  constructor(name: string, totals: Totals) {
    this.name = name;
    this.lists = Object.fromEntries(
      jobStates.map((state) => [state, new RankedSet<Job>()]),
    ) as Queue["lists"];
    this.parts = new Table<Part>(totals, ({ value }) => [value]);
    this.claims = new Table<Claim>(totals, ({ next }) => [next?.name, next?.data, next?.opts]);
    this.schedulers = new Table<Scheduler>(totals, ({ name, data, settings }) => [name, data, settings]);
  }

  /** A setting as a number; undefined if it is missing or not one. */
  numberOf(setting: string): number | undefined {
    const value = Number(this.settings.get(setting));
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value : undefined;
  }

  get isPaused(): boolean {
    return this.settings.has("paused");
  }

  /** Whether as many jobs are active as the global concurrency allows. */
  get isMaxed(): boolean {
    return this.lists.active.size >= (this.numberOf("concurrency") ?? Number.POSITIVE_INFINITY);
  }

  /** The jobs that workers may take now, apart from a rate limit and from delayed jobs that are due. */
  get availableCount(): number {
    const { waiting, prioritized, active } = this.lists;
    const slots = (this.numberOf("concurrency") ?? Number.POSITIVE_INFINITY) - active.size;
    return this.isPaused ? 0 : Math.max(0, Math.min(waiting.size + prioritized.size, Math.ceil(slots)));
  }
}
