import { Denial, type JobRow, type JobState, type WireText } from "../format/calls.ts";
import { commandStepsMax, queuesMax } from "../format/limits.ts";
import { boundOf, ResultWriter, sliceBytes } from "../format/results.ts";
import type { Payload, Text } from "../state/payloads.ts";
import type { Queue } from "../state/queue.ts";
import type { Job } from "../state/records.ts";
import type { Store } from "../state/store.ts";

/** The names and numbers of a job's row. */
const rowBytesBase = 512;

/** Builds the results of a command or of a query, within a size. */
export class Answers {
  readonly writer: ResultWriter = new ResultWriter();
  /** Less what the call in progress has reserved. */
  protected room: number;

  constructor(bytesMax: number) {
    this.room = bytesMax;
  }

  /** Reserves space in the current result. @returns false if there is none. */
  reserve(bytes: number): boolean {
    if (this.writer.bytes + bytes > this.room) return false;
    this.room -= bytes;
    this.reserved += bytes;
    return true;
  }
  private reserved = 0;

  add(result: unknown): void {
    this.room += this.reserved;
    this.reserved = 0;
    this.writer.add(result ?? null);
  }

  show(text: Text): WireText;
  show(text: Text | undefined): WireText | undefined;
  show(text: Text | undefined): WireText | undefined {
    return typeof text === "object" ? this.writer.addSlice(text.slice) : text;
  }

  rowOf(job: Job): JobRow {
    return {
      id: job.id,
      name: this.show(job.name),
      data: this.show(job.data),
      opts: this.show(job.opts),
      timestamp: job.timestamp,
      delay: job.delay,
      priority: job.priority,
      attemptsMade: job.attemptsMade,
      attemptsStarted: job.attemptsStarted,
      stalledCounter: job.stalledCounter,
      processedOn: job.processedOn,
      finishedOn: job.finishedOn,
      processedBy: job.processedBy,
      parent: job.parent,
      schedulerId: job.schedulerId,
      deduplicationId: job.deduplicationId,
      deferredFailure: job.deferredFailure,
      progress: this.show(job.progress),
      returnvalue: this.show(job.returnvalue),
      failedReason: this.show(job.failedReason),
      stacktrace: this.show(job.stacktrace),
    };
  }
}

/** The most bytes that a text takes in a result. */
export function bytesOf(text: Text | undefined): number {
  if (text === undefined) return 0;
  return typeof text === "string" ? boundOf(text) : 2 * sliceBytes;
}

/** The most bytes that a job's row takes once a worker of this name has it. */
export function rowBytesOf(job: Job, workerName: string | undefined): number {
  const { id, parent, schedulerId, deduplicationId, deferredFailure, processedBy } = job;
  let bytes =
    rowBytesBase + bytesOf(id) + bytesOf(parent?.id) + bytesOf(parent?.queue) + bytesOf(schedulerId);
  bytes += bytesOf(deduplicationId) + bytesOf(deferredFailure) + bytesOf(workerName ?? processedBy);
  for (const text of job.texts) bytes += bytesOf(text);
  return bytes;
}

/** One command while it is being applied: its time, its limits, and the changes that many calls share. */
export class Execution extends Answers {
  readonly store: Store;
  /** The caller's clock. BullMQ computes due times with it, so delays and timestamps use it. Locks never do. */
  readonly now: number;
  /** The long texts of the call in progress. */
  payloads: readonly Payload[] = [];
  private steps = commandStepsMax;

  constructor(store: Store, now: number, bytesMax: number) {
    super(bytesMax);
    this.store = store;
    this.now = now;
  }

  /** Counts one step of a loop. @returns false once the command has used up its steps. */
  step(): boolean {
    return --this.steps >= 0;
  }

  /** Every call may make a little progress, whatever the earlier ones have used. */
  beginCall(payloads: readonly Payload[]): void {
    this.payloads = payloads;
    this.steps = Math.max(this.steps, 4);
  }

  text(given: WireText): Text;
  text(given: WireText | undefined): Text | undefined;
  text(given: WireText | undefined): Text | undefined {
    return typeof given === "number" ? this.payloads[given] : given;
  }

  /** Opens a queue, and creates it if necessary. */
  queue(name: string): Queue {
    const { store } = this;
    const queue = store.open(name);
    if (queue !== undefined) return queue;
    if (store.queues.size >= queuesMax) throw new Denial("queues-full");
    store.create(name);
    return store.open(name) as Queue;
  }

  job(queue: string, id: string, state?: JobState): Job {
    const job = this.store.find(queue, id);
    if (job === undefined) throw new Denial("no-job");
    if (state !== undefined && job.state !== state) throw new Denial("wrong-state");
    return job;
  }

  isLocked({ lockedUntil }: Job): boolean {
    return lockedUntil !== undefined && lockedUntil > this.store.facts.leaseMs;
  }

  /** Emits an event about a job. */
  announce(job: Job, event: string, ...fields: Text[]): void {
    this.store.emit(job.queue, "event", event, "jobId", job.id, ...fields);
  }

  /** Makes a job available to workers. @param previous its former state, for the event. */
  enqueue(job: Job, previous?: string, atFront = false): void {
    this.line(job, atFront);
    if (previous === undefined) this.announce(job, "waiting");
    else this.announce(job, "waiting", "prev", previous);
  }

  /** The same without an event. */
  line(job: Job, atFront: boolean): void {
    const isPrioritized = job.priority > 0;
    this.store.place(
      job,
      isPrioritized ? "prioritized" : "waiting",
      isPrioritized ? job.priority : 0,
      atFront,
    );
  }

  postpone(job: Job, due: number): void {
    this.store.place(job, "delayed", due);
    this.announce(job, "delayed", "delay", String(due));
  }

  promote(job: Job): void {
    job.delay = 0;
    this.enqueue(job, "delayed");
  }

  awaitChildren(job: Job, ...fields: Text[]): void {
    this.store.place(job, "waiting-children", this.now);
    this.announce(job, "waiting-children", ...fields);
  }
}
