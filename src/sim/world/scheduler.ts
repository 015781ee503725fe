import { assert } from "../../core/base/assert.ts";
import type { Micros } from "../../core/base/units.ts";
import { EventHeap, type HeapHandle } from "./event-heap.ts";
import type { SimProcess } from "./process.ts";
import type { TraceHash } from "./trace-hash.ts";

/** Kinds of scheduler events, as the trace hash and the determinism report name them. Numbers never change meaning. */
export const eventKinds = {
  world: 1,
  timer: 2,
  soon: 3,
  connect: 4,
  opened: 5,
  frame: 6,
  drained: 7,
  closed: 8,
  listening: 9,
  disk: 10,
  duplicate: 11,
  silence: 12,
} as const;
export type EventKind = (typeof eventKinds)[keyof typeof eventKinds];

/**
 * Order of events at the same instant: input, then ends of batches, then timers. A due timer therefore fires
 * only after pending input.
 */
export const turnInput = 0;
export const turnSoon = 1;
export const turnTimer = 2;
const turnStride = 2 ** 50;

/** One event. A `life` of -1 means that it survives a crash of its process, like a frame in flight. */
export interface SimEvent {
  readonly kind: EventKind;
  readonly turn: number;
  readonly host: SimProcess | undefined;
  readonly generation: number;
  readonly digest: number;
  readonly target: EventTarget;
  readonly subject: unknown;
}

export interface EventTarget {
  fire(event: SimEvent): void;
}

class CallTarget implements EventTarget {
  fire(event: SimEvent): void {
    (event.subject as () => void)();
  }
}
const callTarget = new CallTarget();

/** An event that calls `run`. */
export function callEvent(
  kind: EventKind,
  turn: number,
  host: SimProcess | undefined,
  digest: number,
  run: () => void,
): SimEvent {
  return {
    kind,
    turn,
    host,
    generation: host === undefined ? -1 : host.life,
    digest,
    target: callTarget,
    subject: run,
  };
}

/** Why the processing loop returned. */
export type Stop = "idle" | "until" | "slice" | "stopped" | "stuck";

/** More events than this at one instant mean that time has stopped advancing. */
export const eventsAtOneInstantMax = 1_000_000;

/** Virtual time and the queue of future events. Idle time costs nothing. */
export class Scheduler {
  /** The instant of the current event. */
  now: Micros = 0;
  /** Events executed. Stale events, from before a restart, do not count. */
  events = 0;
  private readonly heap = new EventHeap<SimEvent>();
  private sequence = 0;
  private stopping = false;
  private instantEvents = 0;
  private readonly hash: TraceHash;
  /** The event that is being executed. */
  current: SimEvent | undefined;
  /** For reports. It must have no effect on the run. */
  onScheduled: ((event: SimEvent, at: Micros) => void) | undefined;

  constructor(hash: TraceHash) {
    this.hash = hash;
  }

  get waiting(): number {
    return this.heap.size;
  }

  schedule(at: Micros, event: SimEvent): HeapHandle {
    assert(at >= this.now, "nothing is scheduled in the past");
    this.onScheduled?.(event, at);
    this.sequence += 1;
    return this.heap.push(at, event.turn * turnStride + this.sequence, event);
  }

  /** Calls `run` at `at`, whatever happens to any process. */
  call(at: Micros, run: () => void): HeapHandle {
    return this.schedule(at, callEvent(eventKinds.world, turnInput, undefined, 0, run));
  }

  cancel(handle: HeapHandle): void {
    this.heap.cancel(handle);
  }

  /** Ends the loop after the current event. */
  stop(): void {
    this.stopping = true;
  }

  /**
   * Executes events up to and including time `until`, at most `eventsMax` of them. An exception from an event
   * propagates to the caller, and `current` is then the event that threw.
   */
  run(until: Micros, eventsMax: number = Number.POSITIVE_INFINITY): Stop {
    const { heap, hash } = this;
    let left = eventsMax;
    while (!this.stopping) {
      if (left <= 0) return "slice";
      const next = heap.nextTime();
      if (next > until) {
        this.current = undefined;
        if (until < Number.POSITIVE_INFINITY) this.now = until;
        return next === Number.POSITIVE_INFINITY ? "idle" : "until";
      }
      const event = heap.pop() as SimEvent;
      if (next !== this.now) {
        this.now = next;
        this.instantEvents = 0;
      }
      const { host } = event;
      if (host !== undefined) {
        if (event.generation >= 0 && event.generation !== host.life) continue;
        if (host.cpu?.defers(event)) continue;
        if (host.paused) {
          host.held.push(event);
          continue;
        }
      }
      this.events += 1;
      left -= 1;
      if (++this.instantEvents > eventsAtOneInstantMax) return "stuck";
      hash.add(next, host === undefined ? -1 : host.index, event.kind, event.digest);
      this.current = event;
      event.target.fire(event);
      if (host !== undefined && host.turnsLeft > 0) host.turnDone();
    }
    return "stopped";
  }
}
