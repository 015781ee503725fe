import { LogError } from "../../../../core/base/errors.ts";
import type { Done } from "../../../../core/base/task.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import type { Client } from "../../../../core/client/client.ts";
import type { Target } from "../../../../core/client/client-event.ts";
import type { Recorder } from "./recorder.ts";

const readIndexTimeout: Micros = 30 * second;

/**
 * Reads a group's whole log back as an ordinary client: a read-index call finds its end, and a tail from the
 * first index delivers it. The result goes into the history as one more tail.
 */
export class FinalRead {
  private readonly client: Client;
  private readonly number: number;
  private readonly recorder: Recorder;
  private readonly now: () => Micros;
  private readonly target: Target;
  private end = -1;
  private next = 0;
  private ended = false;

  /** @param target the node that the tail reads from. */
  constructor(client: Client, number: number, recorder: Recorder, now: () => Micros, target: Target) {
    this.client = client;
    this.number = number;
    this.recorder = recorder;
    this.now = now;
    this.target = target;
  }

  start(done: Done<void>): void {
    const operation = this.recorder.readIndex(this.number, this.now());
    this.client.readIndex({ timeout: readIndexTimeout }, (error, index) => {
      if (error !== undefined) {
        done(error, undefined);
        return;
      }
      this.recorder.confirmed(operation, this.now(), index);
      this.findEnd(index, done);
    });
  }

  /** A tail delivers only client entries, so it ends at the last of those. Internal entries may follow it. */
  private findEnd(index: number, done: Done<void>): void {
    this.end = index;
    this.recorder.end = index;
    if (index < 0) {
      done(undefined, undefined);
      return;
    }
    this.client.get(index, { timeout: readIndexTimeout }, (error) => {
      if (error === undefined) this.tail(done);
      else if (error instanceof LogError && error.code === "internal-entry") this.findEnd(index - 1, done);
      else done(error, undefined);
    });
  }

  waitingFor(): string {
    if (this.end < 0) return `${this.recorder.group}: the final read-index`;
    return this.ended
      ? `${this.recorder.group}: nothing`
      : `${this.recorder.group}: the final tail, at index ${this.next} of ${this.end}`;
  }

  private tail(done: Done<void>, from: number | "first" = "first"): void {
    const tail = this.recorder.newTail();
    const handle = this.client.tail(
      from,
      { target: this.target, reportsProgress: true },
      {
        entries: (entries, next) => {
          if (this.ended) return;
          const at = { client: this.number, tail, now: this.now() };
          this.recorder.tailed(at, { from: this.next, next, fromFirst: this.next === 0 }, entries);
          this.next = next;
          if (next <= this.end) return;
          this.ended = true;
          handle.close();
          done(undefined, undefined);
        },
        failed: (error) => {
          if (this.ended) return;
          // The tail began on an out-of-date node, and the log now begins after everything that node had.
          if (error instanceof LogError && error.code === "index-below-start" && this.next > 0) {
            this.next = 0;
            // Restart at an explicit index: a request for "first" could be served by that node again.
            return this.tail(done, error.firstIndex);
          }
          this.ended = true;
          done(error, undefined);
        },
      },
    );
  }
}
