/** The calls that change the state, and their results. A call is `[name, queue, argument]`. */

export const jobStates = [
  "waiting",
  "prioritized",
  "delayed",
  "active",
  "completed",
  "failed",
  "waiting-children",
] as const;
export type JobState = (typeof jobStates)[number];
export type FinishedState = "completed" | "failed";

/** A short text, or the number of a long one among those that travel with the call or the result. */
export type WireText = string | number;

/** What a child's failure does to its parent. By default the parent keeps waiting. */
export type OnFailure = "fail" | "continue" | "ignore" | "forget";

export interface JobAddress {
  /** Qualified, as `prefix:name`. */
  readonly queue: string;
  readonly id: string;
}

export interface Parent extends JobAddress {
  readonly onFailure?: OnFailure | undefined;
}

export interface Deduplication {
  readonly id: string;
  readonly ttl?: number | undefined;
  readonly extend?: boolean | undefined;
  readonly replace?: boolean | undefined;
  readonly reschedule?: boolean | undefined;
  readonly keepLastIfActive?: boolean | undefined;
}

export interface NewJob<Text = WireText> {
  /** By default the queue's next number. */
  readonly id?: string | undefined;
  readonly name: Text;
  /** JSON, which the program never parses. The options that it needs are repeated below. */
  readonly data: Text;
  readonly opts: Text;
  readonly timestamp: number;
  readonly delay?: number | undefined;
  readonly priority?: number | undefined;
  readonly lifo?: boolean | undefined;
  readonly parent?: Parent | undefined;
  /** The job starts by waiting for its children. */
  readonly isParent?: boolean | undefined;
  readonly deduplication?: Deduplication | undefined;
  readonly schedulerId?: string | undefined;
}

/** A job as clients see it. */
export interface JobRow {
  readonly id: string;
  readonly name: WireText;
  readonly data: WireText;
  readonly opts: WireText;
  readonly timestamp: number;
  readonly delay: number;
  readonly priority: number;
  readonly attemptsMade: number;
  readonly attemptsStarted: number;
  readonly stalledCounter: number;
  readonly processedOn: number | undefined;
  readonly finishedOn: number | undefined;
  readonly processedBy: string | undefined;
  readonly parent: Parent | undefined;
  readonly schedulerId: string | undefined;
  readonly deduplicationId: string | undefined;
  readonly deferredFailure: string | undefined;
  readonly progress: WireText | undefined;
  readonly returnvalue: WireText | undefined;
  readonly failedReason: WireText | undefined;
  readonly stacktrace: WireText | undefined;
}

/** A worker that asks for a job. */
export interface Taker {
  readonly token: string;
  readonly lockMs: number;
  readonly name?: string | undefined;
  /** The worker's rate limit, which applies unless the queue has one. */
  readonly limit?: readonly [max: number, durationMs: number] | undefined;
  /** An earlier attempt may have succeeded. If it did, the result is its job. */
  readonly isRepeat?: boolean | undefined;
}

export interface Taken {
  readonly job?: JobRow;
  /** For how long the rate limit lasts. */
  readonly limitedMs?: number;
  /** When the next delayed job is due. */
  readonly due?: number | undefined;
  /** The command's outcome had no space for the job, so the worker must ask again. */
  readonly isDeferred?: true;
}

/** A job that the caller holds. The token "0" skips the check of its lock. */
export interface Held {
  readonly id: string;
  readonly token: string;
  /** An earlier attempt may have succeeded. If it did, so does this one. */
  readonly isRepeat?: boolean | undefined;
}

export interface FailedAttempt {
  readonly failedReason?: WireText | undefined;
  readonly stacktrace?: WireText | undefined;
}

/** Which finished jobs stay. By default all. */
export interface Keep {
  readonly count?: number | undefined;
  readonly ageMs?: number | undefined;
  /** The most jobs that one call removes for their age. */
  readonly limit?: number | undefined;
}

export interface Finish extends Held, FailedAttempt {
  readonly state: FinishedState;
  readonly returnvalue?: WireText | undefined;
  /** The attempts that the job was allowed. */
  readonly attempts?: number | undefined;
  readonly keep?: Keep | undefined;
  readonly metricPoints?: number | undefined;
  readonly next?: Taker | undefined;
}

export interface Postpone extends Held, FailedAttempt {
  readonly from: number;
  readonly delay: number;
  readonly isAttempt: boolean;
  readonly next?: Taker | undefined;
}

export interface Iteration {
  readonly id: string;
  /** When the job is due, unless the scheduler has a period. */
  readonly due?: number | undefined;
  /** The job's options, as JSON and as far as the program needs them. */
  readonly opts: WireText;
  readonly priority?: number | undefined;
  readonly lifo?: boolean | undefined;
}

export interface NewScheduler extends Iteration {
  readonly name: WireText;
  readonly data: WireText;
  /** JSON, which the program only stores: the pattern, the limits and the template's options. */
  readonly settings: WireText;
  readonly every?: number | undefined;
  readonly offset?: number | undefined;
  readonly startDate?: number | undefined;
}

/** A position in an ordered list, after which a call continues. */
export type Cursor = readonly [rank: number, sequence: number];

/** The result of a call that may have run out of steps or of space. */
export interface Progress {
  readonly ids: readonly string[];
  /** Set if the call must be repeated. */
  readonly after?: Cursor | undefined;
}

/**
 * The id of an added job: a number if the queue chose it, "" if it is the given one, and otherwise that of the job that
 * has made it unnecessary. It is null if the outcome had no space for the latter.
 */
export type AddedId = string | number | null;

/** Each job of a flow is "." (added), "d" (deduplicated), "p" (no-parent) or "o" (other-parent). */
export interface AddedFlow {
  readonly codes: string;
  /** One for each "d", as far as the outcome had space. */
  readonly holders: readonly string[];
}

type None = { readonly [name in never]: never };
type Id = { readonly id: string };
type Call<Argument, Result = null> = { readonly argument: Argument; readonly result: Result };

/** A `boolean` result of a call that removes or moves many jobs says whether the call must be repeated. */
export interface Writes {
  add: Call<NewJob, AddedId>;
  addFlow: Call<{ readonly jobs: readonly (readonly [queue: string, job: NewJob])[] }, AddedFlow>;
  schedule: Call<NewScheduler, readonly [due: number, delay: number]>;
  /** Adds the next job of a scheduler, once. The result is when it is due. */
  advance: Call<Iteration & { readonly producerId: string }, number | null>;
  unschedule: Call<Id, boolean>;

  take: Call<Taker, Taken>;
  finish: Call<Finish, { readonly finishedOn: number; readonly next?: Taken | undefined }>;
  postpone: Call<Postpone, Taken | null>;
  retry: Call<Held & FailedAttempt & { readonly lifo: boolean }>;
  /** The result is for how long the rate limit lasts. */
  giveBack: Call<Held, number>;
  awaitChildren: Call<Held & { readonly child?: JobAddress | undefined }, boolean>;
  /** The result has a "1" for each lock that was renewed, and otherwise a "0". */
  renew: Call<
    { readonly locks: readonly (readonly [id: string, token: string])[]; readonly lockMs: number },
    string
  >;
  sweep: Call<
    { readonly stallsMax: number; readonly reason: string; readonly after?: Cursor | undefined },
    Progress
  >;

  revive: Call<
    Id & {
      readonly state: FinishedState;
      readonly lifo: boolean;
      readonly resetsMade: boolean;
      readonly resetsStarted: boolean;
    }
  >;
  promote: Call<Id>;
  requeue: Call<
    { readonly state: FinishedState | "delayed"; readonly count: number; readonly upTo: number },
    boolean
  >;
  changeDelay: Call<Id & { readonly delay: number }>;
  changePriority: Call<Id & { readonly priority: number; readonly lifo: boolean }>;
  setData: Call<Id & { readonly data: WireText }>;
  setProgress: Call<Id & { readonly progress: WireText }>;
  /** The result is the number of lines. `keep` is 0 for all. */
  log: Call<Id & { readonly line: WireText; readonly keep: number }, number>;
  clearLogs: Call<Id & { readonly keep: number }, boolean>;
  disown: Call<Id & { readonly parentKey: string }, boolean>;

  remove: Call<Id & { readonly withChildren: boolean }, "removed" | "locked" | "more">;
  removeOpenChildren: Call<Id & { readonly after?: Cursor | undefined }, Progress>;
  drain: Call<{ readonly state: JobState; readonly after?: Cursor | undefined }, Progress>;
  clean: Call<
    {
      readonly state: JobState;
      readonly upTo: number;
      readonly limit: number;
      /** How many jobs the earlier parts of this call have removed. */
      readonly removed: number;
      readonly after?: Cursor | undefined;
    },
    Progress
  >;
  obliterate: Call<{ readonly force: boolean }, boolean>;

  pause: Call<{ readonly isPaused: boolean }>;
  /** The results are the numbers of settings that were added and removed. */
  setSettings: Call<{ readonly settings: readonly (readonly [name: string, value: string])[] }, number>;
  removeSettings: Call<{ readonly names: readonly string[] }, number>;
  /** With 0 it ends the rate limit. The result is whether there was one. */
  limitRate: Call<{ readonly ms: number }, boolean>;
  endDeduplication: Call<Id & { readonly jobId?: string | undefined }, boolean>;
  /** The result is the event's id. */
  publish: Call<{ readonly fields: readonly WireText[] }, string>;
  trimEvents: Call<{ readonly keep: number }, { readonly removed: number; readonly hasMore: boolean }>;

  /** Lists a worker or a listener for `forMs`. */
  announce: Call<Id & { readonly name: string; readonly forMs: number }>;
  /** Wakes a waiting worker, in place of one that was woken after it had stopped. */
  wake: Call<None>;
  setRecordsMax: Call<{ readonly recordsMax: number }>;
  /** The leader's: the call's texts replace those at these places, if they are still needed. */
  carry: Call<{ readonly places: readonly (readonly [index: number, offset: number])[] }>;
}

export type WriteName = keyof Writes;
export type WriteArgument<Name extends WriteName> = Writes[Name]["argument"];
export type WriteResult<Name extends WriteName> = Writes[Name]["result"];

/** Why a call has changed nothing. */
export type DenialCode =
  | "no-job"
  | "no-lock"
  | "other-lock"
  | "wrong-state"
  | "open-children"
  | "failed-children"
  | "no-parent"
  | "other-parent"
  | "scheduled"
  | "slot-taken"
  | "slots-taken"
  | "not-paused"
  | "has-active"
  | "records-full"
  | "queues-full"
  | "settings-full"
  | "disk-full"
  | "invalid";

/** Takes the place of a call's result. */
export interface Denied {
  readonly denied: DenialCode;
}

export function isDenied(result: unknown): result is Denied {
  return typeof result === "object" && result !== null && "denied" in result;
}

/** Thrown by a call before it has changed anything. */
export class Denial extends Error {
  readonly code: DenialCode;

  constructor(code: DenialCode) {
    super(code);
    this.code = code;
  }
}
