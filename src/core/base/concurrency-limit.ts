import { assert } from "./assert.ts";
import { runTask, type Task } from "./task.ts";

/** Work that holds a slot until it calls `release`, exactly once. */
type Work = (release: () => void) => void;

/** Runs at most a fixed number of operations at a time. The others wait in order, urgent ones first. */
export class ConcurrencyLimit {
  private readonly runningMax: number;
  private readonly urgent: Work[] = [];
  private readonly ordinary: Work[] = [];
  private running = 0;
  private isStarting = false;

  constructor(runningMax: number) {
    assert(runningMax >= 1, "at least one operation can run");
    this.runningMax = runningMax;
  }

  enter(work: Work, isUrgent = false): void {
    (isUrgent ? this.urgent : this.ordinary).push(work);
    this.startWaiting();
  }

  /** As `runTask`, once a slot is free. */
  run(task: Task<void>, done: (error: Error | undefined) => void, isUrgent = false): void {
    const work: Work = (release) =>
      runTask(task, (error) => {
        release();
        done(error);
      });
    this.enter(work, isUrgent);
  }

  /** A loop instead of recursion, because thousands of operations may end synchronously. */
  private startWaiting(): void {
    if (this.isStarting) return;
    this.isStarting = true;
    try {
      while (this.running < this.runningMax) {
        const work = this.urgent.shift() ?? this.ordinary.shift();
        if (work === undefined) return;
        this.running += 1;
        work(() => {
          this.running -= 1;
          this.startWaiting();
        });
      }
    } finally {
      this.isStarting = false;
    }
  }
}
