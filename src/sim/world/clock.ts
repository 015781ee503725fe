import type { Micros } from "../../core/base/units.ts";
import type { Clock, Timer } from "../../core/io/clock.ts";
import { EventHeap, type HeapHandle, noHandle } from "./event-heap.ts";
import type { SimProcess } from "./process.ts";
import {
  callEvent,
  type EventTarget,
  eventKinds,
  type Scheduler,
  type SimEvent,
  turnSoon,
  turnTimer,
} from "./scheduler.ts";

const parts = 1_000_000;

class SimTimer implements Timer {
  readonly deadline: Micros;
  readonly fire: () => void;
  private readonly timers: EventHeap<SimTimer>;
  handle: HeapHandle = noHandle;

  constructor(deadline: Micros, fire: () => void, timers: EventHeap<SimTimer>) {
    this.deadline = deadline;
    this.fire = fire;
    this.timers = timers;
  }

  cancel(): void {
    this.timers.cancel(this.handle);
  }
}

export interface ClockStart {
  /** The monotonic clock's value when the process starts. It differs on every restart. */
  readonly monotonic: Micros;
  readonly wall: Micros;
  /** How much faster (or, negative, slower) than true time it runs, in parts per million. */
  readonly driftPpm: number;
}

/** The clock of one run of a process. It keeps its own timer heap, and schedules only the earliest timer. */
export class SimClock implements Clock, EventTarget {
  private readonly scheduler: Scheduler;
  private readonly host: SimProcess;
  private readonly generation: number;
  private readonly timers = new EventHeap<SimTimer>();
  private armings = 0;
  /** The deadline that is currently scheduled, and its event. */
  private armedFor: Micros = Number.POSITIVE_INFINITY;
  private armed: HeapHandle = noHandle;
  private firing = false;
  // monotonic = base + (now - anchor) * rate / parts
  private base: Micros;
  private anchor: Micros;
  private rate: number;
  private wallOffset: Micros;

  constructor(scheduler: Scheduler, host: SimProcess, start: ClockStart) {
    this.scheduler = scheduler;
    this.host = host;
    this.generation = host.life;
    this.base = start.monotonic;
    this.anchor = scheduler.now;
    this.rate = parts + start.driftPpm;
    this.wallOffset = start.wall - start.monotonic;
  }

  private get now(): Micros {
    return Math.max(this.scheduler.now, this.host.blockedUntil);
  }

  monotonic(): Micros {
    const elapsed = this.now - this.anchor;
    return this.base + (this.rate === parts ? elapsed : Math.floor((elapsed * this.rate) / parts));
  }

  wall(): Micros {
    return this.monotonic() + this.wallOffset;
  }

  at(deadline: Micros, fire: () => void): Timer {
    const timer = new SimTimer(deadline, fire, this.timers);
    timer.handle = this.timers.push(deadline, ++this.armings, timer);
    if (!this.firing && deadline < this.armedFor) this.arm();
    return timer;
  }

  soon(fire: () => void): void {
    const { scheduler, host } = this;
    if (host.life !== this.generation) return;
    scheduler.schedule(scheduler.now, callEvent(eventKinds.soon, turnSoon, host, 0, fire));
  }

  /** The timers that have neither fired nor been cancelled. */
  get timerCount(): number {
    return this.timers.size;
  }

  /** The process has exited. Its last event stays scheduled, and must not keep the process in memory. */
  dropTimers(): void {
    while (this.timers.size > 0) this.timers.pop();
  }

  /** The wall clock jumps; monotonic time and timers do not. */
  jumpWall(by: Micros): void {
    this.wallOffset += by;
  }

  /** Changes the clock's rate from now on. */
  setDrift(driftPpm: number): void {
    this.base = this.monotonic();
    this.anchor = this.now;
    this.rate = parts + driftPpm;
    // The earliest timer is the same, but its due time has changed.
    this.armedFor = Number.NaN;
    this.arm();
  }

  /**
   * Called by the scheduler when the earliest timer is due. Fires one timer, so that each gets its own turn.
   */
  fire(_event: SimEvent): void {
    this.armed = noHandle;
    this.armedFor = Number.POSITIVE_INFINITY;
    this.firing = true;
    if (this.timers.nextTime() <= this.monotonic()) {
      const timer = this.timers.pop() as SimTimer;
      timer.fire();
    }
    this.firing = false;
    this.arm();
  }

  private arm(): void {
    const deadline = this.timers.nextTime();
    if (this.host.life !== this.generation || deadline === this.armedFor) return;
    this.scheduler.cancel(this.armed);
    this.armed = noHandle;
    this.armedFor = deadline;
    if (deadline === Number.POSITIVE_INFINITY) return;
    const { scheduler, host } = this;
    this.armed = scheduler.schedule(Math.max(scheduler.now, this.trueTimeOf(deadline)), {
      kind: eventKinds.timer,
      turn: turnTimer,
      host,
      generation: this.generation,
      digest: deadline | 0,
      target: this,
      subject: undefined,
    });
  }

  /** The first instant at which this clock shows `deadline` or more. */
  private trueTimeOf(deadline: Micros): Micros {
    const wanted = deadline - this.base;
    if (this.rate === parts) return this.anchor + wanted;
    let elapsed = Math.ceil((wanted * parts) / this.rate);
    while (elapsed > 0 && Math.floor(((elapsed - 1) * this.rate) / parts) >= wanted) elapsed -= 1;
    while (Math.floor((elapsed * this.rate) / parts) < wanted) elapsed += 1;
    return this.anchor + elapsed;
  }
}
