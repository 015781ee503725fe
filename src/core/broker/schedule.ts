interface Delayed {
  readonly place: number;
  /** Milliseconds since the Unix epoch. */
  readonly due: number;
}

/** So many messages may wait for their time. */
export const delayedMax = 1_000_000;
const sparesMax = 1_024;

/** Messages that join their queues later, by the places of their first entries. */
export class Schedule {
  private readonly waiting = new Map<number, number>();
  /** A heap by time. It may hold messages that wait no more. */
  private readonly heap: Delayed[] = [];

  get size(): number {
    return this.waiting.size;
  }

  /** When the first of them is due at the earliest; infinity without any. */
  get earliest(): number {
    return this.heap[0]?.due ?? Number.POSITIVE_INFINITY;
  }

  add(one: Delayed): void {
    this.waiting.set(one.place, one.due);
    this.push(one);
  }

  /** Returns a message that `due` gave and that was not released. It is given again at `notBefore`, or in its old turn. */
  putBack(place: number, notBefore = 0): void {
    const due = this.waiting.get(place);
    if (due !== undefined) this.push({ place, due: Math.max(due, notBefore) });
  }

  private push(one: Delayed): void {
    const { heap } = this;
    let at = heap.push(one) - 1;
    for (let above = (at - 1) >> 1; at > 0 && isBefore(one, heap[above]); above = (at - 1) >> 1) {
      heap[at] = heap[above] as Delayed;
      at = above;
    }
    heap[at] = one;
  }

  /** @returns false for one that does not wait. */
  remove(place: number): boolean {
    const waited = this.waiting.delete(place);
    // Only leaders take from the heap.
    if (this.heap.length > 2 * this.waiting.size + sparesMax) this.load(this.save());
    return waited;
  }

  /** Forgets those whose entries are gone. */
  dropBefore(end: number): void {
    for (const place of this.waiting.keys()) {
      // They stand in the order of their places.
      if (place >= end) break;
      this.remove(place);
    }
  }

  /** Takes those whose time has come from the heap. They wait until `remove`. */
  due(now: number, countMax: number): readonly number[] {
    const found: number[] = [];
    while (found.length < countMax) {
      const [top] = this.heap;
      if (top === undefined || top.due > now) break;
      this.pop();
      if (this.waiting.has(top.place)) found.push(top.place);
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

  save(): readonly (readonly [number, number])[] {
    return [...this.waiting];
  }

  load(saved: readonly (readonly [number, number])[]): void {
    this.waiting.clear();
    this.heap.length = 0;
    for (const [place, due] of saved) this.add({ place, due });
  }
}

function isBefore(one: Delayed | undefined, other: Delayed | undefined): boolean {
  if (one === undefined || other === undefined) return one !== undefined;
  return one.due < other.due || (one.due === other.due && one.place < other.place);
}
