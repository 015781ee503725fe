import { QuorumlogError } from "../../core/base/errors.ts";

/** Limits on the appends that wait for space in a client's queue. */
const waitersMax = 16_384;
const waiterBytesMax = 256 * 1_024 * 1_024;

export interface Waiter {
  readonly bytes: number;
  /** Starts the append. @returns false while the client's own queue is full. @throws any other refusal. */
  readonly tryBegin: () => boolean;
  readonly refuse: (error: Error) => void;
}

/** Holds appends, in call order, while the client's own queue is full. */
export class BackpressureQueue {
  private readonly fullFault: (message: string) => Error;
  private readonly waiters = new Set<Waiter>();
  private bytes = 0;
  private drained: (() => void)[] = [];

  /** @param fullFault creates the client's `pending-full` error. */
  constructor(fullFault: (message: string) => Error) {
    this.fullFault = fullFault;
  }

  get isEmpty(): boolean {
    return this.waiters.size === 0;
  }

  /**
   * Starts an append, or queues it.
   * @returns whether it was queued.
   * @throws `pending-full` if too many are queued, and whatever `tryBegin` throws.
   */
  submit(waiter: Waiter): boolean {
    if (this.isEmpty && waiter.tryBegin()) return false;
    const { size } = this.waiters;
    if (size >= waitersMax || this.bytes + waiter.bytes > waiterBytesMax)
      throw this.fullFault(
        `${size} appends of ${this.bytes} bytes are already queued in this client: await some of them first`,
      );
    this.waiters.add(waiter);
    this.bytes += waiter.bytes;
    return true;
  }

  /** Removes an append without calling it. @returns false if it is no longer queued. */
  withdraw(waiter: Waiter): boolean {
    if (!this.waiters.delete(waiter)) return false;
    this.bytes -= waiter.bytes;
    if (this.isEmpty) for (const notify of this.drained.splice(0)) notify();
    return true;
  }

  /** Starts as many queued appends as now fit. */
  admit(): void {
    if (this.isEmpty) return;
    for (const waiter of this.waiters) {
      try {
        if (!waiter.tryBegin()) return;
      } catch (error) {
        waiter.refuse(error as Error);
      }
      this.withdraw(waiter);
    }
  }

  /** Calls back once the queue is empty. */
  whenEmpty(done: () => void): void {
    if (this.isEmpty) done();
    else this.drained.push(done);
  }

  refuseAll(error: Error): void {
    for (const waiter of this.waiters) {
      this.withdraw(waiter);
      waiter.refuse(error);
    }
  }
}

/** Adapts a call that throws `pending-full` to `Waiter.tryBegin`. */
export function unlessFull(begin: () => void): boolean {
  try {
    begin();
    return true;
  } catch (error) {
    if (error instanceof QuorumlogError && error.code === "pending-full") return false;
    throw error;
  }
}
