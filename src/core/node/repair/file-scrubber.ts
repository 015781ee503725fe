import type { Task } from "../../base/task.ts";
import { type Micros, mebibyte, millisecond } from "../../base/units.ts";
import { isMissing } from "../../io/disk.ts";
import { PeriodicTask, type TaskPorts } from "../../io/periodic-task.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { SnapshotVerifier } from "../snapshot/snapshot-verifier.ts";

export interface FileScrubberOptions extends TaskPorts {
  readonly store: LogStore;
  readonly repairInterval: Micros;
  /** A snapshot is corrupt or missing. */
  discard(snapshot: SnapshotFile): void;
}

const chunkBytes = mebibyte;
const chunkPause: Micros = 20 * millisecond;
/**
 * The pause after a round is this multiple of its duration, which limits reads to about 1 MiB per second. It is at
 * least this multiple of the repair interval: 10 s by default.
 */
const roundPauseFactor = 50;

/**
 * Reads snapshots and backfill files again and again, to find corruption while peers still have good copies. Nothing
 * else reads the base snapshot until a follower needs it.
 */
export class FileScrubber {
  private readonly options: FileScrubberOptions;
  private readonly task: PeriodicTask;
  private isStarted = false;

  constructor(options: FileScrubberOptions) {
    this.options = options;
    this.task = new PeriodicTask(options, {
      name: "snapshot-scrub",
      round: () => this.round(),
      next: ({ duration }) => roundPauseFactor * Math.max(options.repairInterval, duration),
    });
  }

  /** Call it once the log is trimmed or has a snapshot. */
  start(): void {
    if (!this.isStarted) this.task.runWithin(roundPauseFactor * this.options.repairInterval);
    this.isStarted = true;
  }

  private *round(): Task<void> {
    const { snapshots, backfill } = this.options.store;
    for (const snapshot of snapshots.all) yield* this.task.attempt(this.verify(snapshot));
    for (const verification of backfill.verifications()) {
      if (this.task.isStopped) return;
      const bytes = yield* verification;
      yield* this.task.sleep(Math.ceil((chunkPause * bytes) / chunkBytes));
    }
  }

  private *verify(snapshot: SnapshotFile): Task<void> {
    const { store, discard } = this.options;
    const verifier = new SnapshotVerifier(snapshot);
    for (let offset = 0; offset < snapshot.bytes;) {
      if (offset > 0) yield* this.task.sleep(chunkPause);
      if (!store.snapshots.all.includes(snapshot)) return;
      let bytes: Uint8Array = new Uint8Array(0);
      try {
        bytes = yield* store.snapshots.readChunk(snapshot, offset, chunkBytes);
      } catch (error) {
        if (!isMissing(error)) throw error;
      }
      if (this.task.isStopped) return;
      if (!verifier.accepts(offset, bytes)) return discard(snapshot);
      offset += bytes.length;
    }
  }

  stop(): void {
    this.task.stop();
  }
}
