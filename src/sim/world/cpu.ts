import { type Micros, millisecond } from "../../core/base/units.ts";
import {
  callEvent,
  type EventTarget,
  eventKinds,
  type Scheduler,
  type SimEvent,
  turnTimer,
} from "./scheduler.ts";

/** After a connection's events have taken this long, it is the next one's turn, as in production's servers. */
const timeSlice: Micros = 10 * millisecond;
const connectionEvents: readonly number[] = [
  eventKinds.opened,
  eventKinds.frame,
  eventKinds.duplicate,
  eventKinds.closed,
];

/**
 * The event loop of a process whose work takes time. Events wait while it is busy. As in Node.js, its connections
 * then take turns, and timers and completions run between those rounds.
 */
export class Cpu {
  private readonly scheduler: Scheduler;
  private busyUntil: Micros = 0;
  /** The waiting events of each connection, in order. No list is empty. */
  private readonly inputs = new Map<EventTarget, SimEvent[]>();
  private readonly others: SimEvent[] = [];
  /** The connections that are still due in this round, and since when the first one has had its turn. */
  private round: EventTarget[] = [];
  private turnStartedAt: Micros = 0;
  /** How many of `others` may still run before the next round. Undefined until this round has ended. */
  private othersDue: number | undefined;
  /** The event that has had its wait, and is back in the scheduler. */
  private released: SimEvent | undefined;
  /** Set whenever an event waits. */
  private isWakeScheduled = false;

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  /** Delays the next event of the process. */
  spend(span: Micros): void {
    this.busyUntil = Math.max(this.busyUntil, this.scheduler.now) + span;
  }

  /** Stops the process in the middle of a connection's turn, which continues with this event. */
  interrupt(event: SimEvent, span: Micros): void {
    this.spend(span);
    this.inputs.set(event.target, [event, ...(this.inputs.get(event.target) ?? [])]);
    if (this.round[0] !== event.target) this.round.unshift(event.target);
    this.turnStartedAt = this.busyUntil;
    if (!this.isWakeScheduled) this.scheduleWake();
  }

  /** @returns whether the event must wait. It is then scheduled again when its turn has come. */
  defers(event: SimEvent): boolean {
    if (event === this.released) {
      this.released = undefined;
      return false;
    }
    if (!this.isWakeScheduled && this.busyUntil <= this.scheduler.now) return false;
    if (!connectionEvents.includes(event.kind)) this.others.push(event);
    else if (this.inputs.get(event.target)?.push(event) === undefined) this.inputs.set(event.target, [event]);
    if (!this.isWakeScheduled) this.scheduleWake();
    return true;
  }

  /** Its turn follows that of any released event. */
  private scheduleWake(): void {
    const { scheduler } = this;
    this.isWakeScheduled = true;
    const wake = callEvent(eventKinds.world, turnTimer + 1, undefined, 0, () => this.wake());
    scheduler.schedule(Math.max(scheduler.now, this.busyUntil), wake);
  }

  private wake(): void {
    const { scheduler } = this;
    this.isWakeScheduled = false;
    if (this.busyUntil > scheduler.now) return this.scheduleWake();
    this.released = this.nextInput() ?? this.nextOther();
    if (this.released === undefined) {
      this.round = [...this.inputs.keys()];
      this.turnStartedAt = scheduler.now;
      this.othersDue = undefined;
      this.released = this.nextInput() ?? this.nextOther();
    }
    if (this.released === undefined) return;
    scheduler.schedule(scheduler.now, this.released);
    this.scheduleWake();
  }

  /** Like `setImmediate`, a callback that one of these schedules runs after the next round of input. */
  private nextOther(): SimEvent | undefined {
    this.othersDue ??= this.others.length;
    if (this.othersDue === 0) return undefined;
    this.othersDue -= 1;
    return this.others.shift();
  }

  private nextInput(): SimEvent | undefined {
    const { now } = this.scheduler;
    for (let connection = this.round[0]; connection !== undefined; connection = this.round[0]) {
      const events = this.inputs.get(connection);
      if (events !== undefined && now - this.turnStartedAt < timeSlice) {
        if (events.length === 1) this.inputs.delete(connection);
        return events.shift();
      }
      this.round.shift();
      this.turnStartedAt = now;
    }
    return undefined;
  }
}
