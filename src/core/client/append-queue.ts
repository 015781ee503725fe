import { required } from "../base/assert.ts";
import type { Micros } from "../base/units.ts";

/** One append call, from submission to its final result. */
export interface AppendCall {
  readonly call: number;
  readonly bodies: readonly Uint8Array[];
  readonly bytes: number;
  readonly queuedAt: Micros;
  readonly deadline: Micros;
  /** The sequence of its first body in the session; 0 until it is bound to one. */
  sequence: number;
  /** Attempts that were sent and have no response yet. */
  attemptsInFlight: number;
  /**
   * Whether an attempt ended with an unknown outcome: the append may be in the log, or may still get there.
   */
  uncertain: boolean;
  /**
   * - `live`: the caller is waiting.
   * - `kept`: the caller got `outcome-unknown`, but later appends need its sequence to be settled.
   * - `gone`: finished.
   */
  state: "live" | "kept" | "gone";
}

const goneCall: AppendCall = Object.freeze({
  call: 0,
  bodies: [],
  bytes: 0,
  queuedAt: 0,
  deadline: 0,
  sequence: 0,
  attemptsInFlight: 0,
  uncertain: false,
  state: "gone",
});

/** Append calls in FIFO order. A position counts all calls since the first, and never changes. */
export class AppendQueue {
  private calls: AppendCall[] = [];
  /** The position of calls[0]. */
  private base = 0;
  /** The position of the first unfinished call. */
  private first = 0;
  /** The number of unfinished calls, and the size of their bodies. */
  size = 0;
  bytes = 0;

  get head(): number {
    return this.first;
  }

  get end(): number {
    return this.base + this.calls.length;
  }

  /** The call at a position before `end`. A position that was compacted away yields a finished call. */
  at(position: number): AppendCall {
    if (position < this.base) return goneCall;
    return required(this.calls[position - this.base], "a position lies within the queue");
  }

  /** The position of a call that is still in the queue, by its number. Numbers ascend. */
  positionOf(call: number): number | undefined {
    let [low, high] = [this.first, this.end];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.at(middle).call < call) low = middle + 1;
      else high = middle;
    }
    return low < this.end && this.at(low).call === call ? low : undefined;
  }

  push(call: AppendCall): void {
    this.calls.push(call);
    this.size += 1;
    this.bytes += call.bytes;
  }

  /** Marks a call as finished, so that it is skipped from now on. */
  remove(call: AppendCall): void {
    if (call.state === "gone") return;
    call.state = "gone";
    this.size -= 1;
    this.bytes -= call.bytes;
    while (this.first < this.end && this.at(this.first).state === "gone") this.first += 1;
    // Compact once half of the array is finished, so that each call is moved once on average.
    const finished = this.first - this.base;
    if (finished < 64 || finished * 2 < this.calls.length) return;
    this.calls = this.calls.slice(finished);
    this.base = this.first;
  }
}
