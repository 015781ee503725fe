import type { Task } from "../../core/base/task.ts";
import type { Clock } from "../../core/io/clock.ts";
import type { LedgerReader } from "../../core/ledger/client/ledger-reader.ts";
import type { Ledgers } from "../../core/ledger/client/ledgers.ts";
import type { StreamPorts } from "../../core/stream/stream-ports.ts";
import type { StreamStore } from "../../core/stream/stream-store.ts";
import type { StreamModel } from "./stream-model.ts";

/** The ports of one read. They record the ledgers that it opens and the timers that it sets. */
export class OperationPorts implements StreamPorts {
  readonly clock: Clock;
  readonly store: StreamStore;
  readonly ledgers: Ledgers;
  private readonly readers: LedgerReader[] = [];
  private readonly timers = new Set<object>();
  private hasSetTimer = false;
  /** The latest check of the stream's lock is in flight, has failed, or has found no lock. */
  private mayBeRecovering = false;

  constructor({ clock, store, ledgers }: StreamPorts) {
    const isLocked = (stream: string): Task<boolean> => this.checkLock(store, stream);
    this.store = Object.assign(Object.create(store) as StreamStore, { isLocked });
    this.clock = {
      ...clock,
      at: (deadline, fire) => {
        const timer = clock.at(deadline, () => {
          this.timers.delete(timer);
          fire();
        });
        this.timers.add(timer);
        this.hasSetTimer = true;
        const cancel = (): void => {
          this.timers.delete(timer);
          timer.cancel();
        };
        return { cancel };
      },
    };
    const open: Ledgers["open"] = (ledgerId, options, done) =>
      ledgers.open(ledgerId, options, (error, reader) => {
        if (error === undefined) this.readers.push(reader);
        done(error, reader);
      });
    this.ledgers = Object.assign(Object.create(ledgers) as Ledgers, { open });
  }

  private *checkLock(store: StreamStore, stream: string): Task<boolean> {
    this.mayBeRecovering = true;
    const isLocked = yield* store.isLocked(stream);
    this.mayBeRecovering = !isLocked;
    return isLocked;
  }

  /**
   * The read is waiting for records that their writer has not confirmed. The lock of a dead writer outlives it
   * until its session expires, so a read that has begun to poll must continue.
   */
  checkStillPolls(model: StreamModel, operation: string): void {
    if (!this.hasSetTimer || this.timers.size > 0 || this.mayBeRecovering) return;
    model.fail(
      "readers-agree",
      `${operation} waits for unconfirmed records: expected a scheduled check of the writer's lock, but it has no timer`,
    );
  }

  /** The operation has succeeded, failed or been abandoned. */
  checkReleased(model: StreamModel, operation: string): void {
    const open = this.readers.find(({ isEnded }) => !isEnded);
    if (open !== undefined)
      model.fail(
        "stream-resources-are-released",
        `${operation} leaves a reader of ledger ${open.ledgerId} open`,
      );
    if (this.timers.size > 0)
      model.fail("stream-resources-are-released", `${operation} leaves a timer running`);
  }
}
