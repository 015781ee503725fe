import { type Task, wait } from "../../../core/base/task.ts";
import type { Clock } from "../../../core/io/clock.ts";
import { MetadataFault, type Watch } from "../../../core/io/metadata.ts";
import type { LedgerReader } from "../../../core/ledger/client/ledger-reader.ts";
import type { Ledgers } from "../../../core/ledger/client/ledgers.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import type { StreamPorts } from "../../../core/stream/stream-ports.ts";
import type { StreamSegments, StreamStore } from "../../../core/stream/stream-store.ts";
import type { StreamModel } from "./stream-model.ts";

/** The ports of one read. They record its calls, ledgers, watches and timers, and can fail one of its calls. */
export class OperationPorts implements StreamPorts {
  readonly clock: Clock;
  readonly store: StreamStore;
  readonly ledgers: Ledgers;
  private readonly readers: LedgerReader[] = [];
  private readonly timers = new Set<object>();
  private hasSetTimer = false;
  /** The latest check of the stream's lock is in flight, has failed, or has found no lock. */
  private mayBeRecovering = false;
  private lockChecks = 0;
  /** For each check that found no lock and has not led to a recovery, the ledgers that were open at its start. */
  private readonly recoverable: (readonly bigint[])[] = [];
  /** The calls in flight, and the callbacks that are scheduled for the next turn. */
  private pending = 0;
  /** The watches of successful listings that have not fired. */
  private readonly watches = new Set<Watch>();
  private callsUntilFault = Number.POSITIVE_INFINITY;

  constructor({ clock, store, ledgers }: StreamPorts) {
    const isLocked = (stream: string): Task<boolean> => this.checkLock(store, stream);
    const read: StreamStore["read"] = (stream, watch) => this.list(store, stream, watch);
    const readCurrent: StreamStore["readCurrent"] = (task) => this.call(store.readCurrent(task));
    const isRestored: StreamStore["isRestored"] = (stream) => this.call(store.isRestored(stream));
    const lastForgotten: StreamStore["lastForgotten"] = (stream) => this.call(store.lastForgotten(stream));
    this.store = Object.assign(Object.create(store) as StreamStore, {
      isLocked,
      isRestored,
      lastForgotten,
      read,
      readCurrent,
    });
    this.clock = {
      ...clock,
      soon: (fire) => {
        this.pending += 1;
        clock.soon(() => {
          this.pending -= 1;
          fire();
        });
      },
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
    const open: Ledgers["open"] = (ledgerId, options, done) => {
      // A recovery runs in the background, so its fault would not reach the caller.
      if (!options.recover && this.callsUntilFault-- === 0) {
        const fault = new LedgerFault(
          "metadata-unavailable",
          `injected fault: cannot open ledger ${ledgerId}`,
        );
        return this.clock.soon(() => done(fault, undefined as never));
      }
      this.pending += 1;
      ledgers.open(ledgerId, options, (error, reader) => {
        this.pending -= 1;
        if (error === undefined) this.readers.push(reader);
        done(error, reader);
      });
    };
    this.ledgers = Object.assign(Object.create(ledgers) as Ledgers, { open });
  }

  /** After `calls` more calls, the next one fails as if no metadata server were reachable. */
  failAfter(calls: number): void {
    this.callsUntilFault = calls;
  }

  /** The read is retried. It may find a new bound that is already confirmed, and then need not poll. */
  noteRetry(): void {
    this.hasSetTimer = false;
  }

  private *call<T>(task: Task<T>): Task<T> {
    if (this.callsUntilFault-- === 0) {
      const fault = new MetadataFault("connection-lost", "/");
      return yield* wait<T>((done) => this.clock.soon(() => done(fault, undefined as never)));
    }
    this.pending += 1;
    try {
      return yield* task;
    } finally {
      this.pending -= 1;
    }
  }

  private *list(store: StreamStore, stream: string, watch: Watch | undefined): Task<StreamSegments> {
    if (watch === undefined) return yield* this.call(store.read(stream));
    const tracked: Watch = (event) => {
      this.watches.delete(tracked);
      watch(event);
    };
    this.watches.add(tracked);
    try {
      return yield* this.call(store.read(stream, tracked));
    } catch (error) {
      // The caller cannot know whether the watch was set.
      this.watches.delete(tracked);
      throw error;
    }
  }

  private get openLedgers(): readonly bigint[] {
    return this.readers.filter(({ isEnded }) => !isEnded).map(({ ledgerId }) => ledgerId);
  }

  private *checkLock(store: StreamStore, stream: string): Task<boolean> {
    this.mayBeRecovering = true;
    const { openLedgers } = this;
    const check = ++this.lockChecks;
    const isLocked = yield* store.isLocked(stream);
    if (check === this.lockChecks) this.mayBeRecovering = !isLocked;
    if (!isLocked) this.recoverable.push(openLedgers);
    return isLocked;
  }

  /** A read recovers only a ledger that it was reading when it checked the lock. @param ledger as in events. */
  checkRecovery(model: StreamModel, operation: string, ledger: string | undefined): void {
    const at = this.recoverable.findIndex((open) => open.some((id) => `ledger ${id}` === ledger));
    if (at >= 0) return void this.recoverable.splice(at, 1);
    const expected = this.recoverable.at(-1)?.join(" or ") || "none";
    model.fail(
      "readers-agree",
      `${operation} recovers ${ledger}: expected the ledger that it was reading when it found no lock (${expected})`,
    );
  }

  /** The read is waiting, so something must be able to resume it. Call this in a turn of its own. */
  checkCanResume(model: StreamModel, operation: string): void {
    if (this.pending + this.watches.size + this.timers.size + this.openLedgers.length > 0) return;
    model.fail(
      "readers-agree",
      `${operation} waits forever: expected a call in flight, an open ledger, a watch or a timer, but it has none`,
    );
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
