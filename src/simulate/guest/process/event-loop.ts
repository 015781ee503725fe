import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { Clock, Timer } from "../../../core/io/clock.ts";

/** The process that owns the loop. */
export interface LoopOwner {
  readonly alive: boolean;
  readonly clock: Clock;
  /** A turn begins. */
  enter(): void;
  uncaught(error: unknown, fromPromise: boolean): void;
  /** Nothing keeps the process alive any more. */
  onEmpty(): void;
}

/** Node's own functions that process its queues. */
export interface Queues {
  ticks(): void;
  immediates(): void;
  /** @returns when the next timer is due, negated if it is not referenced, or 0 if there is none. */
  timers(nowMs: number): number;
}

/** Positions in `immediateInfo`. */
const immediates = { count: 0, referenced: 1, interrupted: 2 } as const;

/** A loop of immediates or of clock reads would stop time, so both cost some. */
const immediateDelayMin: Micros = 20;
const immediateDelayMax: Micros = millisecond;
const freeClockReads = 10_000;
const clockReadCost: Micros = 10;

const nothing = (): void => undefined;

/** Takes the place of libuv: one turn for each event of the simulated world. */
export class EventLoop {
  readonly queues: Queues = { ticks: nothing, immediates: nothing, timers: () => 0 };
  /** Node's timers keep their counts in these. */
  readonly immediateInfo: Uint32Array = new Uint32Array(3);
  readonly timeoutInfo: Int32Array = new Int32Array(1);
  readonly startedAt: Micros;
  /** Handles and requests that keep the process alive. */
  references = 0;
  private readonly owner: LoopOwner;
  private turnEnd: (() => void)[] = [];
  private timer: Timer | undefined;
  private isImmediateScheduled = false;
  /** Turns in a row that only ran immediates. */
  private immediateTurns = 0;
  private clockReads = 0;
  /** Time that the process has spent polling the clock or sleeping. */
  private busyTime: Micros = 0;

  constructor(owner: LoopOwner) {
    this.owner = owner;
    this.startedAt = owner.clock.monotonic();
  }

  get isEmpty(): boolean {
    return (
      this.references + (this.timeoutInfo[0] ?? 0) + (this.immediateInfo[immediates.referenced] ?? 0) === 0
    );
  }

  /** The monotonic clock. It does not advance during a turn, unless the process polls it. */
  micros(): Micros {
    if (++this.clockReads > freeClockReads) this.busyTime += clockReadCost;
    return this.owner.clock.monotonic() + this.busyTime;
  }

  /** A turn cannot be suspended, so a blocking sleep moves the clocks of this process ahead. */
  block(duration: Micros): void {
    this.busyTime += duration;
  }

  /** The time base of Node's timers. */
  nowMs(): number {
    return Math.floor((this.owner.clock.monotonic() + this.busyTime - this.startedAt) / millisecond);
  }

  turn(run: () => void): void {
    const { owner } = this;
    if (!owner.alive) return;
    owner.enter();
    this.clockReads = 0;
    this.runWithTicks(run);
    if (owner.alive && this.isEmpty) owner.onEmpty();
    if (!owner.alive) return;
    this.flush();
    if (this.immediateInfo[immediates.count] !== 0) this.scheduleImmediates();
    else this.immediateTurns = 0;
  }

  runWithTicks(run: () => void): void {
    this.guarded(run);
    while (this.owner.alive && !this.guarded(this.queues.ticks));
  }

  /** Reports what `run` throws as an uncaught exception. @returns whether it completed. */
  guarded(run: () => void): boolean {
    try {
      run();
      return true;
    } catch (error) {
      this.owner.uncaught(error, false);
      return false;
    }
  }

  atTurnEnd(act: () => void): void {
    this.turnEnd.push(act);
  }

  /** Runs the actions that wait for the end of the turn. */
  flush(): void {
    while (this.turnEnd.length > 0) {
      const acts = this.turnEnd;
      this.turnEnd = [];
      for (const act of acts) act();
    }
  }

  scheduleTimers(delayMs: number): void {
    const due = this.startedAt + (this.nowMs() + Math.max(1, Math.ceil(delayMs))) * millisecond;
    this.timer?.cancel();
    this.timer = this.owner.clock.at(due - this.busyTime, () => this.turn(() => this.runTimers()));
  }

  private runTimers(): void {
    let next = 0;
    const run = (): void => {
      next = this.queues.timers(this.nowMs());
    };
    while (this.owner.alive && !this.guarded(run));
    if (next !== 0) this.scheduleTimers(Math.abs(next) - this.nowMs());
  }

  private scheduleImmediates(): void {
    if (this.isImmediateScheduled) return;
    this.isImmediateScheduled = true;
    // A process that polls with immediates is slowed down gradually, so that its seconds stay affordable.
    const delay = Math.min(immediateDelayMax, immediateDelayMin + (this.immediateTurns++ >> 2));
    const { clock } = this.owner;
    clock.at(clock.monotonic() + delay, () => this.turn(() => this.runImmediates()));
  }

  private runImmediates(): void {
    this.isImmediateScheduled = false;
    do this.guarded(this.queues.immediates);
    while (this.owner.alive && this.immediateInfo[immediates.interrupted] === 1);
  }
}
