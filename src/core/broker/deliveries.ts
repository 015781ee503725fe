/** One message on its way to one consumer: until a time nobody else gets it. */
export interface Delivery {
  readonly queue: number;
  readonly offset: number;
  /** From 1. Only the newest one counts: an older receipt acknowledges nothing. */
  readonly attempt: number;
  /** Milliseconds since the Unix epoch. */
  readonly until: number;
  /** Of its message group; left out without one. */
  readonly order?: number;
}

export interface Take {
  readonly group: string;
  readonly topic: string;
  readonly countMax: number;
  readonly now: number;
  readonly invisibleMs: number;
  /** Hashes of the tags that the consumer wants; every message without it. */
  readonly tags?: readonly number[];
}

export interface Receipt {
  readonly group: string;
  readonly topic: string;
  readonly queue: number;
  readonly offset: number;
  readonly attempt: number;
}

/** What deliveries ask of a queue. */
export interface Queued {
  readonly first: number;
  readonly end: number;
  at(offset: number): { readonly tag: number; readonly order: number } | undefined;
}

/** How far one consumer group is with one topic. */
interface Progress {
  /** By queue: the first message that nobody has got yet. */
  readonly next: number[];
  readonly open: Map<string, Delivery>;
  /** Message groups of which somebody has a message: the next one waits. */
  readonly held: Set<string>;
}

type Saved = readonly (readonly [string, { readonly next: number[]; readonly open: readonly Delivery[] }])[];

/** A consumer group that has so many messages and acknowledges none gets no new ones. */
export const openMax = 10_000;
/** Messages that one take passes over, because their tags are not wanted. */
const passedMax = 100_000;

const keyOf = ({ queue, offset }: { readonly queue: number; readonly offset: number }): string =>
  `${queue}:${offset}`;
const heldKey = ({ queue, order }: { readonly queue: number; readonly order?: number }): string =>
  `${queue}:${order}`;

/** Which messages consumers have, for those who acknowledge each one. It follows from the log, as all of a broker's state. */
export class Deliveries {
  private readonly groups = new Map<string, Progress>();

  private progress(group: string, topic: string): Progress {
    const key = `${group}@${topic}`;
    const known = this.groups.get(key) ?? { next: [], open: new Map(), held: new Set() };
    this.groups.set(key, known);
    return known;
  }

  /** A group's first take of a topic. @param consumed how far the group has read a queue in another way. */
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

  /** Somebody has a message already. */
  hold({ group, topic, queue, offset, until }: Omit<Receipt & Delivery, "attempt">, queued: Queued): void {
    const progress = this.progress(group, topic);
    const order = queued.at(offset)?.order;
    // One that is still to be given for the first time comes by itself.
    if (order === undefined || offset >= (progress.next[queue] ?? 0)) return;
    const one = { queue, offset, attempt: 1, until, ...(order === 0 ? {} : { order }) };
    progress.open.set(keyOf(one), one);
    if (order !== 0) progress.held.add(heldKey(one));
  }

  /** Messages whose time is over come before new ones. */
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
      const again = { ...one, attempt: one.attempt + 1, until };
      progress.open.set(keyOf(one), again);
      taken.push(again);
    }
    let passed = 0;
    const tags = take.tags && new Set(take.tags);
    for (const [queue, queued] of queues.entries()) {
      let offset = Math.max(progress.next[queue] ?? 0, queued.first);
      for (; offset < queued.end && taken.length < countMax; offset++) {
        if (progress.open.size >= openMax || passed >= passedMax) break;
        const { tag = 0, order = 0 } = queued.at(offset) ?? {};
        if (tags !== undefined && !tags.has(tag)) {
          passed += 1;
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
    return taken;
  }

  /** Whether `take` would give something, or pass over something. */
  hasSome(group: string, topic: string, now: number, queues: readonly Queued[]): boolean {
    const known = this.groups.get(`${group}@${topic}`);
    if (known === undefined) return queues.some(({ first, end }) => end > first);
    for (const { until } of known.open.values()) if (until <= now) return true;
    if (known.open.size >= openMax) return false;
    return queues.some((queued, queue) => {
      const next = Math.max(known.next[queue] ?? 0, queued.first);
      if (next >= queued.end) return false;
      const { order = 0 } = queued.at(next) ?? {};
      return order === 0 || !known.held.has(heldKey({ queue, order }));
    });
  }

  /** @returns false for a receipt that counts no more. */
  acknowledge(receipt: Receipt): boolean {
    const progress = this.groups.get(`${receipt.group}@${receipt.topic}`);
    const one = progress?.open.get(keyOf(receipt));
    if (progress === undefined || one?.attempt !== receipt.attempt) return false;
    close(progress, one);
    return true;
  }

  /** Another end of the time in which nobody else gets the message. @returns as `acknowledge`. */
  extend(receipt: Receipt, until: number): boolean {
    const open = this.groups.get(`${receipt.group}@${receipt.topic}`)?.open;
    const one = open?.get(keyOf(receipt));
    if (one?.attempt !== receipt.attempt) return false;
    open?.set(keyOf(receipt), { ...one, until });
    return true;
  }

  /** How far each group is with a topic: by queue, the first message that nobody has got yet, and how many somebody has. */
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
