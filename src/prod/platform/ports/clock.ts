import type { Micros } from "../../../core/base/units.ts";
import type { Clock, Timer } from "../../../core/io/clock.ts";
import { hostMicros, type Turns } from "../process/turn.ts";

interface PendingTimer {
  readonly deadline: Micros;
  readonly order: number;
  /** Undefined once cancelled or fired. */
  fire: (() => void) | undefined;
}

/**
 * The heap is swept once it holds this many cancelled timers. Below this, a sweep costs more than it saves.
 */
const cancelledTimersMin = 256;
/** The longest Node.js timer: its delay is a 32-bit number of milliseconds. */
const hostDelayMsMax = 2_000_000_000;

/**
 * The system clocks. Node.js runs timers before it reads sockets, so we delay each due timer by one poll for
 * input: the Node.js timer schedules a `setImmediate`, and the event loop polls between the two.
 */
export class SystemClock implements Clock {
  private readonly turns: Turns;
  private heap: PendingTimer[] = [];
  private armed = 0;
  private cancelledCount = 0;
  private host: NodeJS.Timeout | undefined;
  private hostDeadline: Micros = Number.POSITIVE_INFINITY;

  constructor(turns: Turns) {
    this.turns = turns;
    turns.handles.add(() => clearTimeout(this.host));
  }

  monotonic(): Micros {
    return this.turns.now();
  }

  wall(): Micros {
    return this.turns.wall();
  }

  at(deadline: Micros, fire: () => void): Timer {
    this.armed += 1;
    const timer: PendingTimer = { deadline, order: this.armed, fire };
    push(this.heap, timer);
    this.armHost();
    return { cancel: () => this.cancel(timer) };
  }

  soon(fire: () => void): void {
    setImmediate(() => {
      this.turns.enter();
      fire();
    });
  }

  private cancel(timer: PendingTimer): void {
    if (timer.fire === undefined) return;
    timer.fire = undefined;
    this.cancelledCount += 1;
    // With no live timers left, the Node.js timer must not keep the process alive.
    if (this.cancelledCount === this.heap.length) {
      this.heap = [];
      this.cancelledCount = 0;
      clearTimeout(this.host);
      this.hostDeadline = Number.POSITIVE_INFINITY;
      return;
    }
    // Election timers are cancelled far more often than they fire: without a sweep the heap would only grow.
    if (this.cancelledCount > cancelledTimersMin && this.cancelledCount * 2 > this.heap.length) {
      const live = this.heap.filter((armed) => armed.fire !== undefined);
      this.heap = [];
      this.cancelledCount = 0;
      for (const armed of live) push(this.heap, armed);
    }
  }

  private armHost(): void {
    const first = this.first();
    if (first === undefined || first.deadline >= this.hostDeadline) return;
    clearTimeout(this.host);
    this.hostDeadline = first.deadline;
    const delayMs = Math.ceil((first.deadline - hostMicros()) / 1_000);
    this.host = setTimeout(() => this.hostFired(), Math.min(Math.max(delayMs, 0), hostDelayMsMax));
  }

  private hostFired(): void {
    this.hostDeadline = Number.POSITIVE_INFINITY;
    const due = hostMicros();
    setImmediate(() => this.fireUpTo(due));
  }

  /**
   * Fires the timers that were due before the poll for input. Timers that became due since then wait for the
   * next poll.
   */
  private fireUpTo(due: Micros): void {
    try {
      for (let first = this.first(); first !== undefined && first.deadline <= due; first = this.first()) {
        pop(this.heap);
        const { fire } = first;
        first.fire = undefined;
        this.turns.enter();
        fire?.();
      }
    } finally {
      this.armHost();
    }
  }

  private first(): PendingTimer | undefined {
    if (this.turns.handles.isHalted) return undefined;
    for (;;) {
      const first = this.heap[0];
      if (first === undefined || first.fire !== undefined) return first;
      pop(this.heap);
      this.cancelledCount -= 1;
    }
  }
}

function before(a: PendingTimer, b: PendingTimer): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.order < b.order);
}

function push(heap: PendingTimer[], timer: PendingTimer): void {
  let at = heap.length;
  heap.push(timer);
  while (at > 0) {
    const parent = (at - 1) >> 1;
    const above = heap[parent] as PendingTimer;
    if (!before(timer, above)) break;
    heap[at] = above;
    at = parent;
  }
  heap[at] = timer;
}

function pop(heap: PendingTimer[]): void {
  const last = heap.pop();
  if (last === undefined || heap.length === 0) return;
  let at = 0;
  for (;;) {
    let child = at * 2 + 1;
    if (child >= heap.length) break;
    if (child + 1 < heap.length && before(heap[child + 1] as PendingTimer, heap[child] as PendingTimer))
      child += 1;
    if (!before(heap[child] as PendingTimer, last)) break;
    heap[at] = heap[child] as PendingTimer;
    at = child;
  }
  heap[at] = last;
}
