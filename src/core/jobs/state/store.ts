import type { LeaderTime } from "../../commitlog/application.ts";
import type { JobAddress, JobState } from "../format/calls.ts";
import { allEventsMax, eventsDefault, eventsSlack, recordsMaxDefault } from "../format/limits.ts";
import { Payloads, type Text } from "./payloads.ts";
import { Queue } from "./queue.ts";
import { lowest } from "./ranked-set.ts";
import { type Client, type Debris, Job, type JobEvent, type Part, partKinds, partRank } from "./records.ts";
import { Table, type Totals } from "./table.ts";

/** What a snapshot stores beside the queues. Times are in milliseconds, and as of the latest command. */
export interface StoreFacts {
  /** Orders the records of equal rank. It only grows. */
  sequence: number;
  recordsMax: number;
  /** The leader's term and clocks. */
  term: number;
  wallMs: number;
  monotonicMs: number;
  /** Times locks. It stands still between terms, so an outage stalls no job. */
  leaseMs: number;
  /** Times rate limits and deduplication. It follows the wall clock only between terms, and never goes back. */
  elapsedMs: number;
  /** The highest wall clock so far, which events carry. */
  eventMs: number;
}

/** The parts that are deleted together with their job. */
const partsAtOnceMax = 16;

const copyOf = (job: Job): Job => Object.assign(new Job(job.queue, job.id, job.serial), job);

/**
 * The replicated state, and its elementary changes. They keep the lists, the counts and the payloads in step with the
 * records. A snapshot in progress stays correct as long as a queue is changed only after `open` or `edit`.
 */
export class Store implements Totals {
  readonly facts: StoreFacts = {
    sequence: 0,
    recordsMax: recordsMaxDefault,
    term: 0,
    wallMs: 0,
    monotonicMs: 0,
    leaseMs: 0,
    elapsedMs: 0,
    eventMs: 0,
  };
  readonly payloads: Payloads = new Payloads();
  readonly queues: Map<string, Queue> = new Map();
  /** They do not count as records. */
  readonly clients: Table<Client> = new Table<Client>({ payloads: this.payloads, records: 0 }, () => []);
  /** Nor do these. */
  readonly debris: Table<Debris> = new Table<Debris>({ payloads: this.payloads, records: 0 }, () => []);
  /** Queues, jobs, parts, claims and schedulers. */
  records = 0;
  eventCount = 0;
  private latestOpts = "";
  /** The queues that the current command has opened. */
  readonly opened: Set<Queue> = new Set();
  /** Set while a snapshot is being written. */
  beforeChange: ((queue: Queue) => void) | undefined;

  advanceTime(term: number, { wallMs, monotonicMs }: LeaderTime): void {
    const { facts } = this;
    const isSameTerm = term === facts.term;
    const passedMs = Math.max(0, isSameTerm ? monotonicMs - facts.monotonicMs : wallMs - facts.wallMs);
    if (isSameTerm) facts.leaseMs += passedMs;
    facts.elapsedMs += passedMs;
    facts.term = term;
    facts.wallMs = wallMs;
    facts.monotonicMs = monotonicMs;
    facts.eventMs = Math.max(facts.eventMs, wallMs);
  }

  nextSequence(): number {
    return ++this.facts.sequence;
  }

  /** A queue that exists, ready to be changed. */
  open(name: string): Queue | undefined {
    const queue = this.queues.get(name);
    if (queue !== undefined) this.opening(queue);
    return queue;
  }

  create(name: string): Queue {
    const queue = new Queue(name, this);
    this.queues.set(name, queue);
    this.records += 1;
    return queue;
  }

  /** @param queue must have no records and no events. */
  deleteQueue(queue: Queue): void {
    this.queues.delete(queue.name);
    this.records -= 1;
  }

  private opening(queue: Queue): void {
    this.beforeChange?.(queue);
    this.opened.add(queue);
  }

  /** A job, only to be read. */
  peek({ queue, id }: JobAddress): Job | undefined {
    return this.queues.get(queue)?.jobs.get(id);
  }

  /** A job, ready to be changed. */
  find(queue: string, id: string): Job | undefined {
    const job = this.queues.get(queue)?.jobs.get(id);
    return job && this.edit(job);
  }

  edit(job: Job): Job {
    this.opening(job.queue);
    job.queue.jobs.beforeEdit(job.id, copyOf);
    return job;
  }

  /** Stores a job that is in no list yet, with its texts. `place` must follow. */
  insert(job: Job): void {
    // Most jobs have the same options as their predecessor, and can share its string.
    if (job.opts === this.latestOpts) job.opts = this.latestOpts;
    else if (typeof job.opts === "string") this.latestOpts = job.opts;
    job.queue.jobs.set(job.id, job);
    for (const text of job.texts) this.payloads.hold(text);
    this.records += 1;
  }

  /** Moves a job to a list, after the jobs of its rank or before them. That ends its lock. */
  place(job: Job, state: JobState, rank: number, atFront = false): void {
    const { lists } = job.queue;
    if (job.sequence !== 0) lists[job.state].delete(job);
    job.state = state;
    job.rank = rank;
    job.sequence = atFront ? -this.nextSequence() : this.nextSequence();
    job.token = undefined;
    job.lockedUntil = undefined;
    lists[state].add(job);
  }

  /** Deletes a job and its parts, without telling its parent. */
  delete(job: Job): void {
    const { queue, serial } = job;
    queue.lists[job.state].delete(job);
    queue.jobs.delete(job.id);
    for (const text of job.texts) this.payloads.release(text);
    this.records -= 1;
    if (queue.parts.size > 0 && this.deleteParts(queue, serial, partsAtOnceMax) === partsAtOnceMax)
      this.debris.put({ id: String(serial), queue: queue.name, rank: 0, sequence: serial });
  }

  /** Deletes up to `count` parts of removed jobs. */
  collectDebris(count: number): void {
    const { debris } = this;
    for (let { first } = debris.ordered; first !== undefined && count > 0; { first } = debris.ordered) {
      const queue = this.open(first.queue);
      const deleted = queue === undefined ? 0 : this.deleteParts(queue, first.sequence, count);
      if (deleted < count) debris.delete(first.id);
      count -= Math.max(deleted, partsAtOnceMax);
    }
  }

  private deleteParts({ parts }: Queue, serial: number, count: number): number {
    const firstRank = partRank(serial, partKinds[0]);
    for (let deleted = 0; deleted < count; deleted++) {
      const part: Part | undefined = parts.ordered.after(firstRank, lowest);
      if (part === undefined || part.rank >= firstRank + partKinds.length) return deleted;
      parts.delete(part.id);
    }
    return count;
  }

  emit(queue: Queue, ...fields: Text[]): JobEvent {
    const event = { rank: this.facts.eventMs, sequence: this.nextSequence(), fields };
    this.addEvent(queue, event);
    const wanted =
      this.eventCount > allEventsMax ? 0 : (queue.numberOf("opts.maxLenEvents") ?? eventsDefault);
    // After its limit has been lowered, a queue shrinks by one event for each that it adds.
    this.dropEvents(queue, Math.max(0, wanted) + eventsSlack, 2);
    return event;
  }

  addEvent(queue: Queue, event: JobEvent): void {
    for (const field of event.fields) this.payloads.hold(field);
    queue.events.add(event);
    this.eventCount += 1;
  }

  /** Drops up to `count` of a queue's oldest events, and keeps at least `keep`. @returns how many it dropped. */
  dropEvents({ events }: Queue, keep: number, count: number): number {
    let dropped = 0;
    for (
      let event = events.first;
      event !== undefined && events.size > keep && dropped < count;
      event = events.first
    ) {
      events.delete(event);
      for (const field of event.fields) this.payloads.release(field);
      dropped += 1;
    }
    this.eventCount -= dropped;
    return dropped;
  }
}
