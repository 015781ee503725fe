import { pageSize } from "../../base/page-size.ts";
import type { Task } from "../../base/task.ts";
import { millisecond } from "../../base/units.ts";
import type { BrokerContext } from "../context.ts";
import type { Scheduled } from "../index/run-builder.ts";
import { rangeFrom } from "../state/copied-ranges.ts";
import type { ScheduleKey } from "../state/delayed-messages.ts";
import type { Receipt } from "../state/deliveries.ts";
import type { Carried } from "../state/entries.ts";
import { hasMessageBefore, retains } from "../state/queues.ts";
import { entryAt, isRetained } from "./expiring.ts";
import { QueuedMessages } from "./queued-messages.ts";

/** A message that waits, and the commit log offset of the entry that holds it. */
export interface Owed {
  readonly carried: Carried;
  readonly location: number;
}

/** Messages that one page looks at. */
const pageMax = 256;

/**
 * A search for the waiting messages whose entries are before a commit log offset: delayed messages and retries,
 * half messages, and popped messages that are not acknowledged. Unless a limit forces the deletion, it begins with the
 * messages that groups need in their queues. The state may change between two pages.
 */
export class OwedMessages {
  readonly before: number;
  readonly keepsUnfinished: boolean;
  private readonly context: BrokerContext;
  /** Undefined once the queues have been searched. They come first, because a message may be popped meanwhile. */
  private queued: QueuedMessages | undefined;
  /** Undefined once the schedule has been searched. Postponing a message only moves it further back. */
  private scheduleStart: ScheduleKey | undefined = { due: Number.MIN_SAFE_INTEGER, message: 0 };
  /** The offsets of half messages, and then the messages in flight. */
  private readonly others: Iterator<number | Omit<Receipt, "attempt">>;
  private deferred: readonly Owed[] = [];
  /** Whether the last popped message was too young, and so are all later ones in its queue. */
  private isQueueDone = false;

  constructor(context: BrokerContext, before: number, keepsUnfinished: boolean) {
    this.context = context;
    this.before = before;
    this.keepsUnfinished = keepsUnfinished;
    this.queued = keepsUnfinished ? new QueuedMessages(context, before) : undefined;
    this.others = this.halvesAndDeliveries();
  }

  /** @returns undefined at the end. An earlier page may be empty. */
  *nextPage(): Task<readonly Owed[] | undefined> {
    const queued = this.queued && (yield* this.queued.nextPage());
    if (queued !== undefined) return queued;
    this.queued = undefined;
    const { deferred, scheduleStart } = this;
    this.deferred = [];
    const page =
      deferred.length > 0 ? deferred : yield* scheduleStart ? this.delayed(scheduleStart) : this.undelayed();
    return page?.filter(({ location }) => isRetained(this.context, location));
  }

  /** Returns the end of a page to the search. Delayed and queued messages are looked up again. */
  defer(rest: readonly Owed[]): void {
    const first = rest[0]?.carried;
    if (first?.kind === "delayed") this.scheduleStart = { due: first.due, message: first.id };
    else if (first?.kind !== "queued") this.deferred = rest;
  }

  private *delayed(start: ScheduleKey): Task<readonly Owed[]> {
    const { state, index, log } = this.context;
    const { sweeps } = state.schedule;
    const size = pageSize(pageMax);
    let page: Scheduled[] = [];
    yield* index.waiting(
      { from: state.expired, to: state.position, retainedFrom: log.firstRetained, start },
      () => {
        page = [];
        return (scheduled) => page.push(scheduled) <= size;
      },
    );
    const old = page.slice(0, size).filter(({ message }) => message < this.before);
    const locations = yield* index.locateScheduled(old, log.firstRetained);
    this.scheduleStart = page[size];
    return old.flatMap(({ message: id, due }, at) =>
      this.ifExpiring({ kind: "delayed", id, due, sweeps }, locations[at] as number),
    );
  }

  private ifExpiring(carried: Carried, location: number): readonly Owed[] {
    return location < this.before ? [{ carried, location }] : [];
  }

  private *halvesAndDeliveries(): Generator<number | Omit<Receipt, "attempt">> {
    const { transactions, deliveries } = this.context.state;
    yield* Array.from(transactions.pending.keys(), Number);
    for (const { group, topic } of [...deliveries.subscriptions()])
      for (let place = { queue: 0, offset: 0 }; ;) {
        const { queue, offset } = deliveries.of(group, topic)?.open.first(place) ?? {};
        if (queue === undefined || offset === undefined) break;
        this.isQueueDone = false;
        yield { group, topic, queue, offset };
        place = this.isQueueDone ? { queue: queue + 1, offset: 0 } : { queue, offset: offset + 1 };
      }
  }

  private *undelayed(): Task<readonly Owed[] | undefined> {
    const { transactions } = this.context.state;
    const page: Owed[] = [];
    for (let count = 0; count < pageSize(pageMax); count++) {
      const { done, value } = this.others.next();
      if (done === true) return count === 0 ? undefined : page;
      if (typeof value !== "number") page.push(...(yield* this.popped(value)));
      else if (transactions.pending.has(String(value)))
        page.push(...this.ifExpiring({ kind: "half", id: value }, transactions.locate(value)));
    }
    return page;
  }

  /**
   * Under a limit, a message that is visible again gets one more retention period, like a released one. One that
   * has only waited for its key expires with its queue.
   */
  private *popped(message: Omit<Receipt, "attempt">): Task<readonly Owed[]> {
    const { state, clock } = this.context;
    const { group, topic, offset } = message;
    const delivery = state.deliveries.find(message);
    if (delivery === undefined) return [];
    const { until, copy } = delivery;
    const hasLapsed = !this.keepsUnfinished && until * millisecond <= clock.wall();
    const queue = state.queue(topic, message.queue);
    // A delivery ends only once its message has left the queue. Until then, pops read it from the delivery's copy.
    const range = rangeFrom(queue.copies, offset);
    const staysQueued = range !== undefined && range.first <= offset && range.at >= this.before;
    if (hasLapsed && !staysQueued && copy?.lapsedAt === until) return [];
    const mayBeOld = copy === undefined && retains(queue, offset) && hasMessageBefore(queue, this.before);
    const entry = mayBeOld ? yield* entryAt(this.context, queue, offset, this.before) : undefined;
    const id = entry?.commitLogOffset ?? copy?.id;
    this.isQueueDone = id === undefined ? retains(queue, offset) && !mayBeOld : id >= this.before;
    if (id === undefined || id >= this.before) return [];
    if (delivery.stage !== undefined && !this.keepsUnfinished && !staysQueued) return [];
    const carried = { kind: "popped", id, group, offset, ...(hasLapsed && { lapsedAt: until }) } as const;
    // Even if the queue has a recent copy, the expiry of later messages may drop it from there.
    return entry === undefined
      ? this.ifExpiring(carried, copy?.at ?? id)
      : [{ carried, location: entry.location }];
  }
}
