import { checkDeliveries, checkTaken } from "./invariants.ts";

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
}

export interface Take {
  readonly group: string;
  readonly topic: string;
  readonly countMax: number;
  readonly now: number;
  readonly invisibleMs: number;
  /** Hashes of the tags that the consumer wants. If omitted, every message matches. */
  readonly tags?: readonly number[];
}

export interface Receipt {
  readonly group: string;
  readonly topic: string;
  readonly queue: number;
  readonly offset: number;
  readonly attempt: number;
}

/** What deliveries need from a queue. */
export interface Queued {
  readonly first: number;
  readonly end: number;
  at(offset: number): { readonly tag: number; readonly order: number } | undefined;
}

/** One consumer group's progress on one topic. */
interface Progress {
  /** For each queue, the first offset that has not been delivered yet. */
  readonly next: number[];
  readonly open: Map<string, Delivery>;
  /** Message groups with a message in flight. Their next message must wait. */
  readonly held: Set<string>;
}

type Saved = readonly (readonly [string, { readonly next: number[]; readonly open: readonly Delivery[] }])[];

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

/**
 * Tracks the messages in flight to pop consumers, which acknowledge each message. Like all broker state, it
 * is derived from the log.
 */
export class Deliveries {
  private readonly groups = new Map<string, Progress>();
  private readonly limits: TakeLimits;

  constructor(limits: TakeLimits = { inFlightMax, skippedMax }) {
    this.limits = limits;
  }

  private progress(group: string, topic: string): Progress {
    const key = `${group}@${topic}`;
    const known = this.groups.get(key) ?? { next: [], open: new Map(), held: new Set() };
    this.groups.set(key, known);
    return known;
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

  /** Whether a group has taken messages of a topic. */
  has(group: string, topic: string): boolean {
    return this.groups.has(`${group}@${topic}`);
  }

  /** Marks a message as already in flight. */
  hold({ group, topic, queue, offset, until }: Omit<Receipt & Delivery, "attempt">, queued: Queued): void {
    const progress = this.progress(group, topic);
    const order = queued.at(offset)?.order;
    // A message that has not been delivered yet will be delivered normally.
    if (order === undefined || offset >= (progress.next[queue] ?? 0)) return;
    const one = { queue, offset, attempt: 1, until, ...(order === 0 ? {} : { order }) };
    progress.open.set(keyOf(one), one);
    if (order !== 0) progress.held.add(heldKey(one));
  }

  /** Messages whose invisible time has expired are delivered before new ones. */
  take(take: Take, queues: readonly Queued[]): readonly Delivery[] {
    const { group, topic, countMax, now, invisibleMs } = take;
    const progress = this.progress(group, topic);
    const until = now + invisibleMs;
    const taken: Delivery[] = [];
    for (const one of progress.open.values()) {
      if (taken.length === countMax) break;
      if (one.until > now) continue;
      if (one.offset < (queues[one.queue]?.first ?? 0)) {
        close(progress, one);
        continue;
      }
      const redelivery = { ...one, attempt: one.attempt + 1, until };
      progress.open.set(keyOf(one), redelivery);
      taken.push(redelivery);
    }
    const { inFlightMax, skippedMax } = this.limits;
    let skipped = 0;
    const tags = take.tags && new Set(take.tags);
    for (const [queue, queued] of queues.entries()) {
      let offset = Math.max(progress.next[queue] ?? 0, queued.first);
      for (; offset < queued.end && taken.length < countMax; offset++) {
        if (progress.open.size >= inFlightMax || skipped >= skippedMax) break;
        const { tag = 0, order = 0 } = queued.at(offset) ?? {};
        if (tags !== undefined && !tags.has(tag)) {
          skipped += 1;
          continue;
        }
        // The next message of a group waits until the one before it is acknowledged.
        if (order !== 0 && progress.held.has(heldKey({ queue, order }))) break;
        const first = { queue, offset, attempt: 1, until, ...(order === 0 ? {} : { order }) };
        progress.open.set(keyOf(first), first);
        if (order !== 0) progress.held.add(heldKey(first));
        taken.push(first);
      }
      progress.next[queue] = offset;
    }
    checkTaken(taken, countMax);
    checkDeliveries({ inFlight: progress.open.size, lockedGroups: progress.held.size });
    return taken;
  }

  /** Whether `take` would deliver or skip anything. */
  hasAvailable(group: string, topic: string, now: number, queues: readonly Queued[]): boolean {
    const known = this.groups.get(`${group}@${topic}`);
    if (known === undefined) return queues.some(({ first, end }) => end > first);
    for (const { until } of known.open.values()) if (until <= now) return true;
    const { inFlightMax } = this.limits;
    if (known.open.size >= inFlightMax) return false;
    return queues.some((queued, queue) => {
      const next = Math.max(known.next[queue] ?? 0, queued.first);
      if (next >= queued.end) return false;
      const { order = 0 } = queued.at(next) ?? {};
      return order === 0 || !known.held.has(heldKey({ queue, order }));
    });
  }

  /** @returns false for a stale receipt. */
  acknowledge(receipt: Receipt): boolean {
    const progress = this.groups.get(`${receipt.group}@${receipt.topic}`);
    const one = progress?.open.get(keyOf(receipt));
    if (progress === undefined || one?.attempt !== receipt.attempt) return false;
    close(progress, one);
    return true;
  }

  /** Changes the deadline until which the message is invisible. @returns as `acknowledge`. */
  extend(receipt: Receipt, until: number): boolean {
    const open = this.groups.get(`${receipt.group}@${receipt.topic}`)?.open;
    const one = open?.get(keyOf(receipt));
    if (one?.attempt !== receipt.attempt) return false;
    open?.set(keyOf(receipt), { ...one, until });
    return true;
  }

  /**
   * Each group's progress on a topic: the first undelivered offset of each queue, and the messages in flight.
   */
  ofTopic(topic: string): readonly {
    readonly group: string;
    readonly next: readonly number[];
    readonly open: readonly Delivery[];
  }[] {
    return [...this.groups]
      .filter(([key]) => key.endsWith(`@${topic}`))
      .map(([key, { next, open }]) => ({
        group: key.slice(0, -topic.length - 1),
        next,
        open: [...open.values()],
      }));
  }

  forgetTopic(topic: string): void {
    for (const key of [...this.groups.keys()]) if (key.endsWith(`@${topic}`)) this.groups.delete(key);
  }

  save(): Saved {
    return [...this.groups].map(([key, { next, open }]) => [
      key,
      { next: [...next], open: [...open.values()] },
    ]);
  }

  load(saved: Saved): void {
    this.groups.clear();
    for (const [key, { next, open }] of saved)
      this.groups.set(key, {
        next,
        open: new Map(open.map((one) => [keyOf(one), one])),
        held: new Set(open.filter(({ order }) => order !== undefined).map(heldKey)),
      });
  }
}

function close({ open, held }: Progress, one: Delivery): void {
  open.delete(keyOf(one));
  if (one.order !== undefined) held.delete(heldKey(one));
}
