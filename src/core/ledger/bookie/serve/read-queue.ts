/** Runs a read now or later. The read calls `finished` once its response has been handed to the connection. */
export type ScheduleRead = (read: (finished: () => void) => void) => void;

export const readImmediately: ScheduleRead = (read) => read(() => undefined);

/**
 * The reads of one connection. A request of a few bytes can cause a response of megabytes, so only a few load their entries at a time,
 * and none while the client is not taking its responses.
 */
export class BookieReadQueue {
  private readonly runningMax: number;
  private readonly isBlocked: () => boolean;
  private waiting: Parameters<ScheduleRead>[0][] = [];
  private next = 0;
  private running = 0;
  private isAdvancing = false;

  constructor(runningMax: number, isBlocked: () => boolean) {
    this.runningMax = runningMax;
    this.isBlocked = isBlocked;
  }

  readonly schedule: ScheduleRead = (read) => {
    this.waiting.push(read);
    this.advance();
  };

  /** Call when the connection is no longer blocked. */
  advance(): void {
    // Entries in memory are returned synchronously. Loop instead of recursing, or a long run would overflow
    // the stack.
    if (this.isAdvancing) return;
    this.isAdvancing = true;
    try {
      while (this.running < this.runningMax && !this.isBlocked()) {
        const read = this.waiting[this.next];
        if (read === undefined) break;
        this.next += 1;
        this.running += 1;
        read(this.finished);
      }
    } finally {
      this.isAdvancing = false;
    }
    if (this.next * 2 < this.waiting.length) return;
    this.waiting = this.waiting.slice(this.next);
    this.next = 0;
  }

  private readonly finished = (): void => {
    this.running -= 1;
    this.advance();
  };
}
