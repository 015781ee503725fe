import { checkDeliveries, checkTaken } from "./invariants.ts";
import { StateTables, type Table } from "./state-tables.ts";

/** A message in flight to one consumer. It is invisible to other consumers until a deadline. */
export interface Delivery {
  readonly queue: number;
  readonly offset: number;
  /** Starts at 1. Only the latest attempt counts: an older receipt acknowledges nothing. */
  readonly attempt: number;
  /** Milliseconds since the Unix epoch. */
  readonly until: number;
  /** The hash of its message group; omitted if it has none. */
  readonly order?: number;
  readonly copy?: DeliveryCopy;
}

/** Keeps an unacknowledged message available to its consumer group after it has expired from its queue. */
export interface DeliveryCopy {
  /** The commit log offsets of the message and of the copy. */
  readonly id: number;
  readonly at: number;
  /** The deadline, if it had passed when the copy was made. Unless a consumer takes the message, this copy is the last. */
  readonly lapsedAt?: number;
}

export interface Take {
  readonly group: string;
  readonly topic: string;
  readonly countMax: number;
  readonly now: number;
  readonly invisibleMs: number;
  /** Hashes of the tags that the consumer wants. If omitted, every message matches. */
  readonly tags?: readonly number[];
  /** In format 2: the only messages that the take looks at, in this order. */
  readonly scans?: readonly Scan[];
}

/** What the leader found in consecutive messages of a queue. */
export interface Scan {
  readonly queue: number;
  /** The offsets of the first message. */
  readonly offset: number;
  readonly commitLogOffset: number;
  /** Pairs of a count and a mark: the hash of the messages' group, 0 without one, or `skipped`. */
  readonly runs: readonly number[];
}
/** Marks messages that the consumer's filter rejects. */
export const skipped = -1;

/** The messages of the scans that the filter accepts. */
export function countAccepted(scans: readonly Scan[]): number {
  let count = 0;
  for (const { runs } of scans)
    for (let at = 0; at < runs.length; at += 2) if (runs[at + 1] !== skipped) count += runs[at] as number;
  return count;
}

export interface Receipt {
  readonly group: string;
  readonly topic: string;
  readonly queue: number;
  readonly offset: number;
  readonly attempt: number;
}

/** The part of a queue that a take may deliver from. */
export interface Window {
  readonly queue: number;
  readonly from: number;
  readonly end: number;
  /** Called with ascending offsets. @returns the hash of the message group; undefined to skip the message. */
  orderAt(offset: number): number | undefined;
}

export function windowOf({ queue, offset: from, runs }: Scan): Window {
  const end = runs.reduce((sum, count, at) => (at % 2 === 0 ? sum + count : sum), from);
  let [at, runStart] = [0, from];
  const orderAt = (offset: number): number | undefined => {
    for (; offset >= runStart + (runs[at] as number); at += 2) runStart += runs[at] as number;
    return runs[at + 1] === skipped ? undefined : runs[at + 1];
  };
  return { queue, from, end, orderAt };
}

/** One consumer group's progress on one topic. */
interface Progress {
  /** For each queue, the first offset that has not been delivered yet. */
  readonly next: number[];
  readonly open: Map<string, Delivery>;
  /** Message groups with a message in flight. Their next message must wait. */
  readonly held: Set<string>;
}

export interface ProgressView {
  readonly next: readonly number[];
  readonly open: ReadonlyMap<string, Delivery>;
}

interface SavedProgress {
  readonly next: number[];
  readonly open: readonly Delivery[];
}
type Saved = readonly (readonly [string, SavedProgress])[];

/** A consumer group with this many unacknowledged messages gets no new ones. */
export const inFlightMax = 10_000;
/** The most messages that one take skips because their tags do not match. */
export const skippedMax = 100_000;

interface TakeLimits {
  readonly inFlightMax: number;
  readonly skippedMax: number;
}

const keyOf = ({ queue, offset }: { readonly queue: number; readonly offset: number }): string =>
  `${queue}:${offset}`;
const heldKey = ({ queue, order }: { readonly queue: number; readonly order?: number }): string =>
  `${queue}:${order}`;

const saveProgress = ({ next, open }: Progress): SavedProgress => ({
  next: [...next],
  open: [...open.values()],
});
const loadProgress = ({ next, open }: SavedProgress): Progress => ({
  next,
  open: new Map(open.map((delivery) => [keyOf(delivery), delivery])),
  held: new Set(open.filter(({ order }) => order !== undefined).map(heldKey)),
});
const copyOf = ({ next, open, held }: Progress): Progress => ({ next: [...next], open: new Map(open), held });

/**
 * Tracks the messages in flight to pop consumers, which acknowledge each message. Like all broker state, it
 * is derived from the log.
 */
export class Deliveries {
  /** Lets the leader notice a reset during a read. It is not part of the replicated state. */
  resetCount = 0;
  private readonly groups: Table<Progress>;
  private readonly limits: TakeLimits;

  constructor(limits: TakeLimits = { inFlightMax, skippedMax }, tables: StateTables = new StateTables()) {
    this.limits = limits;
    this.groups = tables.define("deliveries", { save: saveProgress, load: loadProgress });
  }

  /** A group's progress, for a change in place. */
  private edit(group: string, topic: string): Progress | undefined {
    const key = `${group}@${topic}`;
    this.groups.beforeEdit(key, copyOf);
    return this.groups.get(key);
  }

  private progress(group: string, topic: string): Progress {
    const known = this.edit(group, topic);
    if (known !== undefined) return known;
    const created: Progress = { next: [], open: new Map(), held: new Set() };
    this.groups.set(`${group}@${topic}`, created);
    return created;
  }

  /**
   * Initializes a group's progress before its first take of a topic. @param consumed the group's committed
   * offset in a queue.
   */
  begin(
    { group, topic }: Pick<Take, "group" | "topic">,
    consumed: (queue: number) => number | undefined,
    queues: number,
  ): void {
    if (this.groups.has(`${group}@${topic}`)) return;
    this.progress(group, topic).next.push(
      ...Array.from({ length: queues }, (_, queue) => consumed(queue) ?? 0),
    );
  }

  /** Undefined unless the group has taken messages of the topic. */
  of(group: string, topic: string): ProgressView | undefined {
    return this.groups.get(`${group}@${topic}`);
  }

  /** Marks a message as already in flight. @param order undefined if there is no such message. */
  hold(
    { group, topic, queue, offset, until }: Omit<Receipt & Delivery, "attempt">,
    order: number | undefined,
  ): void {
    const progress = this.progress(group, topic);
    // A message that has not been delivered yet will be delivered normally.
    if (order === undefined || offset >= (progress.next[queue] ?? 0)) return;
    const delivery = { queue, offset, attempt: 1, until, ...(order === 0 ? {} : { order }) };
    progress.open.set(keyOf(delivery), delivery);
    if (order !== 0) progress.held.add(heldKey(delivery));
  }

  find(message: Omit<Receipt, "attempt">): Delivery | undefined {
    return this.of(message.group, message.topic)?.open.get(keyOf(message));
  }

  /** @returns false unless the message is in flight. */
  carry(message: Omit<Receipt, "attempt">, copy: DeliveryCopy): boolean {
    const delivery = this.find(message);
    if (delivery !== undefined)
      this.edit(message.group, message.topic)?.open.set(keyOf(message), { ...delivery, copy });
    return delivery !== undefined;
  }

  /**
   * Messages whose invisible time has expired are delivered before new ones.
   * @param firstOf a queue's oldest offset.
   * @param expired the commit log offset before which copies have expired.
   */
  take(
    take: Take,
    windows: readonly Window[],
    firstOf: (queue: number) => number,
    expired = 0,
  ): readonly Delivery[] {
    const { group, topic, countMax, now, invisibleMs } = take;
    const progress = this.progress(group, topic);
    const until = now + invisibleMs;
    const taken: Delivery[] = [];
    for (const delivery of progress.open.values()) {
      if (taken.length === countMax) break;
      if (delivery.until > now) continue;
      if (delivery.offset < firstOf(delivery.queue) && (delivery.copy?.at ?? -1) < expired) {
        close(progress, delivery);
        continue;
      }
      const redelivery = { ...delivery, attempt: delivery.attempt + 1, until };
      progress.open.set(keyOf(delivery), redelivery);
      // The size of an outcome is limited.
      const { copy: _, ...reported } = redelivery;
      taken.push(reported);
    }
    const { inFlightMax, skippedMax } = this.limits;
    let skips = 0;
    for (const { queue, from, end, orderAt } of windows) {
      let offset = Math.max(progress.next[queue] ?? 0, firstOf(queue));
      // An earlier take has delivered fewer messages than the leader expected.
      if (offset < from) continue;
      for (; offset < end && taken.length < countMax; offset++) {
        if (progress.open.size >= inFlightMax || skips >= skippedMax) break;
        const order = orderAt(offset);
        if (order === undefined) {
          skips += 1;
          continue;
        }
        // The next message of a group waits until the one before it is acknowledged.
        if (order !== 0 && progress.held.has(heldKey({ queue, order }))) break;
        const first = { queue, offset, attempt: 1, until, ...(order === 0 ? {} : { order }) };
        progress.open.set(keyOf(first), first);
        if (order !== 0) progress.held.add(heldKey(first));
        taken.push(first);
      }
      while (progress.next.length < queue) progress.next.push(0);
      progress.next[queue] = offset;
    }
    checkTaken(taken, countMax);
    checkDeliveries({ inFlight: progress.open.size, lockedGroups: progress.held.size });
    return taken;
  }

  /** Counts the messages in flight whose invisible time has expired, up to `countMax`. */
  countExpired(group: string, topic: string, now: number, countMax: number): number {
    let count = 0;
    for (const { until } of this.of(group, topic)?.open.values() ?? [])
      if (until <= now && ++count === countMax) break;
    return count;
  }

  /** Whether a message group of a queue has a message in flight. */
  isHeld({ group, topic, queue }: Pick<Receipt, "group" | "topic" | "queue">, order: number): boolean {
    return this.groups.get(`${group}@${topic}`)?.held.has(heldKey({ queue, order })) === true;
  }

  /** @returns false for a stale receipt. */
  acknowledge(receipt: Receipt): boolean {
    const progress = this.edit(receipt.group, receipt.topic);
    const delivery = progress?.open.get(keyOf(receipt));
    if (progress === undefined || delivery?.attempt !== receipt.attempt) return false;
    close(progress, delivery);
    return true;
  }

  /** Changes the deadline until which the message is invisible. @returns as `acknowledge`. */
  extend(receipt: Receipt, until: number): boolean {
    const open = this.edit(receipt.group, receipt.topic)?.open;
    const delivery = open?.get(keyOf(receipt));
    if (delivery?.attempt !== receipt.attempt) return false;
    open?.set(keyOf(receipt), { ...delivery, until });
    return true;
  }

  /** Continues a queue at another offset. The receipts of its messages in flight become stale. */
  reset({ group, topic, queue, offset }: Omit<Receipt, "attempt">): void {
    const progress = this.edit(group, topic);
    if (progress === undefined) return;
    this.resetCount += 1;
    for (const delivery of progress.open.values()) if (delivery.queue === queue) close(progress, delivery);
    while (progress.next.length < queue) progress.next.push(0);
    progress.next[queue] = offset;
  }

  *subscriptions(): Generator<Pick<Take, "group" | "topic">> {
    for (const key of this.groups.keys()) {
      const end = key.lastIndexOf("@");
      yield { group: key.slice(0, end), topic: key.slice(end + 1) };
    }
  }

  forget(group: string, topic: string): void {
    this.groups.delete(`${group}@${topic}`);
  }

  /** For a snapshot in format 1. */
  save(): Saved {
    return Array.from(this.groups, ([key, progress]) => [key, saveProgress(progress)]);
  }

  load(saved: Saved): void {
    for (const [key, progress] of saved) this.groups.set(key, loadProgress(progress));
  }
}

function close({ open, held }: Progress, delivery: Delivery): void {
  open.delete(keyOf(delivery));
  if (delivery.order !== undefined) held.delete(heldKey(delivery));
}
