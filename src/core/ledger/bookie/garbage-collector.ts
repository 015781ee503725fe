import { pageSize } from "../../base/page-size.ts";
import { type Task, wait } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { PeriodicTask, type TaskPorts } from "../../io/periodic-task.ts";
import type { LedgerStore } from "../metadata/ledger-store.ts";
import type { MetadataGuard } from "./identity/metadata-guard.ts";

/** Ledgers deleted per verification of the metadata, and so per event-loop turn. */
const batchMax = 256;
/** A recursive delete of the cluster's root removes ledgers before the cookies. The grace period lets it reach them. */
const graceMax: Micros = 60 * second;
const retryDelay: Micros = 60 * second;

/** A bookie that is short of space collects this many times as often. */
const urgency = 30;

export interface GarbageCollectorOptions extends TaskPorts {
  readonly ledgers: LedgerStore;
  readonly guard: MetadataGuard;
  /** Time from the end of one round to the start of the next. */
  readonly interval: Micros;
  /** Ids of the ledgers that this bookie holds. */
  held(): readonly bigint[];
  forget(id: bigint): void;
  /** Called after a round, with the number of ledgers that it deleted. */
  done(deleted: number): void;
}

/**
 * Garbage collection: deletes the ledgers whose metadata was deleted. A missing znode proves that only if the metadata is this
 * bookie's and is current. So a ledger must be missing twice, a grace period apart, between two verifications of the metadata,
 * all on one connection.
 */
export class GarbageCollector {
  private readonly options: GarbageCollectorOptions;
  private readonly task: PeriodicTask;
  private deleted = 0;
  /** The earliest start of a forced round. */
  private forcibleAt: Micros = 0;

  constructor(options: GarbageCollectorOptions) {
    this.options = options;
    this.task = new PeriodicTask(options, {
      name: "garbage-collection",
      round: () => this.round(),
      next: ({ fault, duration }) => {
        const { clock, interval } = options;
        // Pause for at least as long as the round took, to limit the load on the metadata servers.
        this.forcibleAt = clock.monotonic() + Math.max(interval / urgency, duration);
        if (this.deleted > 0) options.done(this.deleted);
        return fault === undefined ? interval : Math.min(interval, Math.max(retryDelay, duration));
      },
    });
    this.task.runWithin(options.interval);
  }

  /** Call while disk space is short. Starts the next round early; the grace period stays the same. */
  force(): void {
    if (!this.task.isRunning && this.options.clock.monotonic() >= this.forcibleAt) this.task.run();
  }

  /** If a round is aborted, the next one finishes its work. */
  private *round(): Task<void> {
    const { guard, held, forget, interval } = this.options;
    const { connection } = guard;
    this.deleted = 0;
    // List the ledgers first, so that the watermark covers the creation of each of them.
    const ids = held();
    if (ids.length === 0 || !(yield* this.confirm(connection))) return;
    const candidates = yield* this.missing(ids, connection);
    if (candidates.length === 0) return;
    yield* this.task.sleep(Math.min(graceMax, Math.floor(interval / 4)));
    for (let at = 0; at < candidates.length; at += pageSize(batchMax)) {
      const batch = yield* this.missing(candidates.slice(at, at + pageSize(batchMax)), connection);
      if (!(yield* this.confirm(connection))) return;
      for (const id of batch) {
        if (guard.kept.has(id)) continue;
        forget(id);
        this.deleted += 1;
      }
    }
  }

  private isAborted(connection: number): boolean {
    return this.task.isStopped || this.options.guard.connection !== connection;
  }

  private *confirm(connection: number): Task<boolean> {
    if (this.isAborted(connection)) return false;
    const isVerified = yield* wait<boolean>((done) => this.options.guard.confirm(done));
    return isVerified && !this.isAborted(connection);
  }

  private *missing(ids: readonly bigint[], connection: number): Task<readonly bigint[]> {
    const missing: bigint[] = [];
    for (const id of ids) {
      if (this.isAborted(connection)) return [];
      if ((yield* this.task.attempt(this.isMissing(id))) === true) missing.push(id);
    }
    return missing;
  }

  private *isMissing(id: bigint): Task<boolean> {
    return (yield* this.options.ledgers.stat(id)) === undefined;
  }

  stop(): void {
    this.task.stop();
  }
}
