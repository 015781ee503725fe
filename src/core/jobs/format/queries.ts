import type { Cursor, FinishedState, JobRow, JobState, WireText } from "./calls.ts";

/** The calls that read the state. A query is a JSON list of them, each as `[name, queue, argument]`. */

export const childKinds = ["unprocessed", "processed", "ignored", "failed"] as const;
export type ChildKind = (typeof childKinds)[number];

/** An inclusive range of positions, whose negative bounds count from the end. */
export interface Range {
  readonly start: number;
  readonly end: number;
  readonly isAscending: boolean;
  /** Continues an earlier page. The page then has at most `end + 1` rows. */
  readonly after?: Cursor | undefined;
}

export interface Page<Row> {
  readonly total: number;
  readonly rows: readonly Row[];
  /** Set if the answer had no space for the whole range: the range that continues it. */
  readonly rest?: Range | undefined;
}

export interface SchedulerRow {
  readonly due: number;
  readonly name: WireText;
  readonly data: WireText;
  readonly settings: WireText;
  readonly offset: number;
  readonly iterations: number;
}

export interface QueueRow {
  readonly settings: readonly (readonly [name: string, value: string])[];
  readonly isMaxed: boolean;
  /** The jobs that were started in the current window of the rate limit, and how long it lasts. */
  readonly started: number;
  readonly windowMs: number;
  /** Every later event has a higher position. */
  readonly lastEvent: Cursor;
}

/** Counts of finished jobs per minute. */
export interface Metric {
  readonly count: number;
  /** When the latest point was added, and the count at that time. */
  readonly pointAt: number;
  readonly pointCount: number;
  /** Newest first. */
  readonly points: readonly number[];
}

/** Its position, and the names and values of its fields. */
export type EventRow = readonly [timeMs: number, sequence: number, fields: readonly WireText[]];

type None = { readonly [name in never]: never };
type Id = { readonly id: string };
type Call<Argument, Result> = { readonly argument: Argument; readonly result: Result };

export interface Reads {
  job: Call<Id, JobRow | null>;
  state: Call<Id & { readonly withValue: boolean }, readonly [JobState, WireText | null] | null>;
  /** `before` limits the count of delayed jobs. */
  counts: Call<
    { readonly states: readonly JobState[]; readonly before?: number | undefined },
    readonly number[]
  >;
  countOfPriority: Call<{ readonly priority: number }, number>;
  ids: Call<{ readonly state: JobState; readonly range: Range }, Page<string>>;
  logs: Call<Id & { readonly range: Range }, Page<WireText>>;
  children: Call<
    Id & { readonly kind: ChildKind; readonly range: Range },
    Page<readonly [queue: string, id: string, value: WireText]>
  >;
  schedulers: Call<{ readonly range: Range }, Page<readonly [id: string, due: number]>>;
  scheduler: Call<Id, SchedulerRow | null>;
  /** The id of the job that holds a deduplication id. */
  holder: Call<Id, string | null>;
  queue: Call<None, QueueRow>;
  metric: Call<{ readonly state: FinishedState }, Metric | null>;
  clients: Call<{ readonly range: Range }, Page<readonly [id: string, name: string]>>;
  /** Waits until a take may succeed (0), or until a job is due before the given time (that job's time). */
  work: Call<{ readonly due?: number | undefined }, number | null>;
  /** Waits for the events after a position. */
  events: Call<{ readonly after: Cursor }, readonly EventRow[]>;
}

export type ReadName = keyof Reads;
export type ReadArgument<Name extends ReadName> = Reads[Name]["argument"];
export type ReadResult<Name extends ReadName> = Reads[Name]["result"];
