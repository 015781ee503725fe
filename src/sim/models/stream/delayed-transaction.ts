import { runSteps, type Task, wait } from "../../../core/base/task.ts";
import type { Metadata } from "../../../core/io/metadata.ts";

/** Holds back one transaction of a task, as a paused process or a slow link does. */
export class DelayedTransaction {
  /** The port for the task. */
  readonly metadata: Metadata;
  private send: (() => void) | undefined;
  private hasCommitted = false;
  /** Called when the transaction is held, and when the task ends. */
  private notify: () => void = () => undefined;

  /** @param earlier how many transactions pass before the one that is held. */
  constructor(metadata: Metadata, earlier: number) {
    let sent = 0;
    const multi: Metadata["multi"] = (operations, done) => {
      if (sent++ !== earlier) return metadata.multi(operations, done);
      this.send = () =>
        metadata.multi(operations, (error, results) => {
          this.hasCommitted = error === undefined;
          done(error, results);
        });
      this.notify();
    };
    this.metadata = {
      multi,
      create: (...args) => metadata.create(...args),
      get: (...args) => metadata.get(...args),
      exists: (...args) => metadata.exists(...args),
      children: (...args) => metadata.children(...args),
      set: (...args) => metadata.set(...args),
      remove: (...args) => metadata.remove(...args),
      sync: (...args) => metadata.sync(...args),
      leaseUntil: () => metadata.leaseUntil(),
      onSession: (listener) => metadata.onSession(listener),
      close: (done) => metadata.close(done),
    };
  }

  /** Runs the task until it is held. @returns false if it has ended instead. */
  *start(task: Task<unknown>): Task<boolean> {
    yield* wait<void>((done) => {
      this.notify = () => done(undefined, undefined);
      runSteps(
        (function* () {
          yield* task;
        })(),
        () => this.notify(),
      );
    });
    return this.send !== undefined;
  }

  /** Sends the transaction, and waits for the task to end. @returns whether the transaction has committed. */
  *release(): Task<boolean> {
    yield* wait<void>((done) => {
      this.notify = () => done(undefined, undefined);
      this.send?.();
    });
    return this.hasCommitted;
  }
}
