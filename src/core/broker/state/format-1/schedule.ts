interface Delayed {
  readonly commitLogOffset: number;
  /** Milliseconds since the Unix epoch. */
  readonly due: number;
}

/** The most delayed messages that can be waiting. */
export const delayedMax = 1_000_000;
export const staleHeapEntriesMax = 1_024;

/**
 * The delayed messages that have not reached their queues yet, keyed by the commit log offset of their first
 * entry.
 */
export class Schedule {
  private readonly waiting = new Map<number, number>();
  /** A min-heap by due time. It may contain messages that are no longer waiting. */
  private readonly heap: Delayed[] = [];
  private readonly limits: { readonly staleHeapEntriesMax: number };

  constructor(limits: Schedule["limits"] = { staleHeapEntriesMax }) {
    this.limits = limits;
  }

  get size(): number {
    return this.waiting.size;
  }

  /** A lower bound on the next due time; infinity if there is none. */
  get earliest(): number {
    return this.heap[0]?.due ?? Number.POSITIVE_INFINITY;
  }

  add(message: Delayed): void {
    this.waiting.set(message.commitLogOffset, message.due);
    this.push(message);
  }

  /**
   * Requeues a message that `due` returned but that was not released. It is due again at `notBefore` or its
   * original time, whichever is later.
   */
  putBack(commitLogOffset: number, notBefore = 0): void {
    const due = this.waiting.get(commitLogOffset);
    if (due !== undefined) this.push({ commitLogOffset, due: Math.max(due, notBefore) });
  }

  private push(message: Delayed): void {
    const { heap } = this;
    let at = heap.push(message) - 1;
    for (let parent = (at - 1) >> 1; at > 0 && isBefore(message, heap[parent]); parent = (at - 1) >> 1) {
      heap[at] = heap[parent] as Delayed;
      at = parent;
    }
    heap[at] = message;
  }

  /** @returns false if the message was not waiting. */
  remove(commitLogOffset: number): boolean {
    const { staleHeapEntriesMax } = this.limits;
    const waited = this.waiting.delete(commitLogOffset);
    // Only leaders pop from the heap, so rebuild it when stale entries accumulate.
    if (this.heap.length > 2 * this.waiting.size + staleHeapEntriesMax) this.load(this.save());
    return waited;
  }

  /** Drops the messages whose entries have been deleted from the log. */
  dropBefore(end: number): void {
    for (const commitLogOffset of this.waiting.keys()) {
      // The map is in commit log order.
      if (commitLogOffset >= end) break;
      this.remove(commitLogOffset);
    }
  }

  /** Pops the due messages from the heap. They still count as waiting until `remove`. */
  due(now: number, countMax: number): readonly number[] {
    const found: number[] = [];
    while (found.length < countMax) {
      const [top] = this.heap;
      if (top === undefined || top.due > now) break;
      this.pop();
      if (this.waiting.has(top.commitLogOffset)) found.push(top.commitLogOffset);
    }
    return found;
  }

  private pop(): void {
    const { heap } = this;
    const last = heap.pop() as Delayed;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      const left = 2 * at + 1;
      const least = isBefore(heap[left + 1], heap[left]) ? left + 1 : left;
      if (!isBefore(heap[least], last)) break;
      heap[at] = heap[least] as Delayed;
      at = least;
    }
    heap[at] = last;
  }

  /** The first message in the log that passes a test, if any, as in `save`. */
  oldest(isCounted: (commitLogOffset: number) => boolean): ReturnType<Schedule["save"]> {
    for (const waiting of this.waiting) if (isCounted(waiting[0])) return [waiting];
    return [];
  }

  save(): readonly (readonly [number, number])[] {
    return [...this.waiting];
  }

  load(saved: readonly (readonly [number, number])[]): void {
    this.waiting.clear();
    this.heap.length = 0;
    for (const [commitLogOffset, due] of saved) this.add({ commitLogOffset, due });
  }
}

function isBefore(one: Delayed | undefined, other: Delayed | undefined): boolean {
  if (one === undefined || other === undefined) return one !== undefined;
  return one.due < other.due || (one.due === other.due && one.commitLogOffset < other.commitLogOffset);
}
