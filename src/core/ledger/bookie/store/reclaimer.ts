import type { Task } from "../../../base/task.ts";
import { PeriodicTask, type TaskPorts } from "../../../io/periodic-task.ts";
import type { EntryLogs } from "./entry-logs.ts";
import type { EntryStore } from "./entry-store.ts";

/**
 * Runs a store's compactions. While space is short they follow one another without a pause: each ends with a
 * checkpoint, and each checkpoint with a check of the space.
 */
export class Reclaimer {
  private readonly task: PeriodicTask;
  private readonly store: EntryStore;
  private readonly logs: EntryLogs;
  private readonly measured: () => void;
  private isBorrowing = false;

  constructor(ports: TaskPorts, store: EntryStore, logs: EntryLogs, measured: () => void) {
    this.store = store;
    this.logs = logs;
    this.measured = measured;
    this.task = new PeriodicTask(ports, {
      name: "disk-space-check",
      round: () => this.round(),
      next: () => undefined,
    });
  }

  get isStopped(): boolean {
    return this.task.isStopped;
  }

  private get isActive(): boolean {
    return !this.task.isStopped && !this.store.hasFailed;
  }

  compact(): void {
    const { store, logs } = this;
    if (!this.isActive) return;
    logs.compactIfWorthwhile(store.isOutOfSpace, (error) => {
      if (error === undefined) store.checkpoint();
      else store.fail(error);
    });
  }

  check(): void {
    if (!this.task.isRunning && this.isActive) this.task.run();
  }

  stop(): void {
    this.task.stop();
  }

  private *round(): Task<void> {
    const { store, logs } = this;
    const fault = yield* store.space.measure();
    if (!this.isActive) return;
    this.measured();
    if (store.isShortOfSpace) {
      if (logs.hasChange) store.checkpoint();
      this.compact();
    }
    this.shareWithJournal();
    if (fault !== undefined) throw fault;
  }

  /**
   * If something else has used up the reserve, the journal's preallocated space is all that compaction can work
   * in. The journal gets it back once there is no garbage left, or enough space for both.
   */
  private shareWithJournal(): void {
    const { store, logs } = this;
    const { journal, space } = store;
    if (this.isBorrowing) return;
    if (!space.isExhausted || !logs.hasGarbage) return journal.reclaimSpace();
    if (!logs.needsRoom || !space.sharesJournalDisk) return;
    this.isBorrowing = true;
    journal.lendSpace(() => {
      this.isBorrowing = false;
    });
  }
}
