import type { Done } from "../../core/base/task.ts";
import type { LedgerWriter } from "../../core/ledger/client/ledger-writer.ts";
import { LedgerFault } from "../../core/ledger/fault.ts";

/**
 * Limits on the appends that wait for space in the writer. Beyond them, `append` fails with `pending-full`.
 */
const waitersMax = 16_384;
const waiterBytesMax = 256 * 1_024 * 1_024;

interface Waiter {
  readonly data: Uint8Array;
  readonly entryId: number | undefined;
  readonly done: Done<number>;
}

/** Passes appends to the writer in call order, and queues them while it is full. */
export class AppendQueue {
  private readonly writer: LedgerWriter;
  private waiters: Waiter[] = [];
  private bytes = 0;
  private drained: (() => void)[] = [];

  constructor(writer: LedgerWriter) {
    this.writer = writer;
    writer.onCapacity = () => this.admit();
  }

  append(data: Uint8Array, entryId: number | undefined, done: Done<number>): void {
    const waiter = { data, entryId, done };
    if (this.waiters.length === 0 && this.tryBegin(waiter)) return;
    if (this.waiters.length >= waitersMax || this.bytes + data.length > waiterBytesMax) {
      const text = `${this.waiters.length} appends of ${this.bytes} bytes are already waiting for the bookies`;
      return done(new LedgerFault("pending-full", text), -1);
    }
    this.waiters.push(waiter);
    this.bytes += data.length;
  }

  /** Calls back once the queue is empty. */
  whenEmpty(done: () => void): void {
    if (this.waiters.length === 0) done();
    else this.drained.push(done);
  }

  private tryBegin({ data, entryId, done }: Waiter): boolean {
    try {
      this.writer.append(data, done, entryId);
    } catch (error) {
      if (error instanceof LedgerFault && error.code === "pending-full") return false;
      done(error as Error, -1);
    }
    return true;
  }

  private admit(): void {
    if (this.waiters.length === 0) return;
    let begun = 0;
    for (const waiter of this.waiters) {
      if (!this.tryBegin(waiter)) break;
      this.bytes -= waiter.data.length;
      begun += 1;
    }
    if (begun > 0) this.waiters = this.waiters.slice(begun);
    if (this.waiters.length > 0) return;
    const { drained } = this;
    this.drained = [];
    for (const notify of drained) notify();
  }
}
