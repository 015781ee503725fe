import type { JobState, NewJob, Parent } from "../format/calls.ts";
import type { ChildKind } from "../format/queries.ts";
import type { Text } from "./payloads.ts";
import type { Queue } from "./queue.ts";
import type { Ranked } from "./ranked-set.ts";

/** A job is edited in place, so get it from `Store.edit` or `Store.find` first. The other records are replaced. */
export class Job {
  readonly queue: Queue;
  readonly id: string;
  /** Distinguishes it from earlier jobs with the same id. */
  readonly serial: number;
  /** The job is in its queue's list for this state, and in no other. Only `Store.place` changes these three. */
  state: JobState = "waiting";
  /** Its priority, when it is due, or since when it has been finished or waiting for children. Otherwise 0. */
  rank = 0;
  sequence = 0;
  name: Text = "";
  data: Text = "";
  opts: Text = "";
  timestamp = 0;
  delay = 0;
  priority = 0;
  attemptsMade = 0;
  attemptsStarted = 0;
  stalledCounter = 0;
  logCount = 0;
  /** Set only while the job is active. The lock ends at this lease time. */
  token: string | undefined = undefined;
  lockedUntil: number | undefined = undefined;
  processedOn: number | undefined = undefined;
  finishedOn: number | undefined = undefined;
  processedBy: string | undefined = undefined;
  parent: Parent | undefined = undefined;
  schedulerId: string | undefined = undefined;
  deduplicationId: string | undefined = undefined;
  /** The worker that takes the job fails it with this reason, without running it. */
  deferredFailure: string | undefined = undefined;
  progress: Text | undefined = undefined;
  returnvalue: Text | undefined = undefined;
  failedReason: Text | undefined = undefined;
  stacktrace: Text | undefined = undefined;

  constructor(queue: Queue, id: string, serial: number) {
    this.queue = queue;
    this.id = id;
    this.serial = serial;
  }

  /** Every field that may refer to a payload. */
  get texts(): readonly (Text | undefined)[] {
    return [
      this.name,
      this.data,
      this.opts,
      this.progress,
      this.returnvalue,
      this.failedReason,
      this.stacktrace,
    ];
  }

  get isFinished(): boolean {
    return this.state === "completed" || this.state === "failed";
  }
}

export const partKinds = ["unprocessed", "processed", "ignored", "failed", "log"] as const;
export type PartKind = ChildKind | "log";

/** A job's parts of one kind share a rank, and all its ranks are adjacent. */
export const partRank = (serial: number, kind: PartKind): number =>
  serial * partKinds.length + partKinds.indexOf(kind);
export const kindOfPart = ({ rank }: Part): PartKind => partKinds[rank % partKinds.length] as PartKind;

/** A line of a job's log, or its dependency on one child. A job may have too many of them to treat it as one record. */
export interface Part extends Ranked {
  readonly id: string;
  /** The line, or the child's result or error. */
  readonly value: Text;
  readonly childQueue: string;
  readonly childId: string;
}

/** A deduplication id that is in use. Its rank is the elapsed time at which it ends. */
export interface Claim extends Ranked {
  readonly id: string;
  readonly jobId: string;
  /** The job to add once the holder has finished. */
  readonly next?: NewJob<Text> | undefined;
}

/** The rank of a claim that lasts until its job is finished. */
export const never: number = Number.MAX_SAFE_INTEGER;

/** Its rank is when its latest job is due. */
export interface Scheduler extends Ranked {
  readonly id: string;
  readonly name: Text;
  readonly data: Text;
  readonly settings: Text;
  readonly every?: number | undefined;
  readonly offset: number;
  readonly iterations: number;
}

/** A worker or a listener. Its rank is the lease time at which it is no longer listed. */
export interface Client extends Ranked {
  readonly id: string;
  readonly queue: string;
  readonly name: string;
}

/** A removed job that still has parts, which later commands delete. Its id and its sequence are the job's serial. */
export interface Debris extends Ranked {
  readonly id: string;
  readonly queue: string;
}

/** Its rank is its time. Events are added in the order of their positions. */
export interface JobEvent extends Ranked {
  /** Names and values, alternating. */
  readonly fields: readonly Text[];
}
