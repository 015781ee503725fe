import { LogError } from "../../base/errors.ts";
import { type Call, runTask } from "../../base/task.ts";
import { stateSizeFactor } from "../../commitlog/application.ts";
import type { CommitLog } from "../../commitlog/commit-log.ts";
import type { Clock } from "../../io/clock.ts";
import { manifestOf } from "../../storage/format/manifest.ts";
import type { OpenedGroup } from "../open-group.ts";

export interface CheckpointOptions {
  /** A checkpoint is due each time the log has grown by this much; 0 disables them. */
  readonly bytes: number;
  readonly clock: Clock;
  readonly commitLog: CommitLog;
  readonly opened: OpenedGroup;
  /** Whether a snapshot is being written. Only one copy of the state is written at a time. */
  isSnapshotInProgress(): boolean;
  failed(error: Error): void;
}

/**
 * Writes checkpoints periodically, so that the next start reads only the tail of the log. Unlike snapshots,
 * they are local: each node writes its own, on its own schedule, in a file that other versions need not
 * understand.
 */
export class Checkpoints {
  private readonly options: CheckpointOptions;
  /** The log position of the last checkpoint. */
  private lastPos: number;
  private stateBytes = 0;
  /** The chunks of the checkpoint being written. */
  private chunks: Iterator<Uint8Array> | undefined;
  private writing = false;
  private stopped = false;
  private idle: (() => void) | undefined;

  constructor(options: CheckpointOptions) {
    this.options = options;
    this.lastPos = options.opened.recovered.readFrom.pos;
  }

  /** Called after entries were applied. The state must not change until this returns. */
  applied(): void {
    const { bytes, commitLog, opened } = this.options;
    const { store } = opened;
    const { appliedEnd, start } = commitLog;
    const step = Math.max(bytes, stateSizeFactor * this.stateBytes);
    if (bytes === 0 || appliedEnd.pos - Math.max(this.lastPos, start.pos) < step) return;
    if (this.writing || this.stopped || this.options.isSnapshotInProgress()) return;
    // The entries that the next start will skip must be durable.
    if (store.durableIndex < appliedEnd.index || store.preallocator.full) return;
    this.lastPos = appliedEnd.pos;
    this.write();
  }

  private write(): void {
    const { clock, commitLog, opened } = this.options;
    const { raft, store } = opened;
    const end = commitLog.appliedEnd;
    const manifest = manifestOf(store.writer, end, raft.view.terms);
    if (manifest === undefined) return;
    const chunks = commitLog.snapshot();
    this.chunks = chunks;
    this.writing = true;
    const counted = this.counted(chunks);
    const ready: Call<void> = (done) => commitLog.flush(end.index, () => done(undefined, undefined));
    runTask(store.writer.checkpoint.write({ end, at: clock.wall() }, manifest, counted, ready), (error) => {
      this.writing = false;
      this.chunks = undefined;
      if (error !== undefined) this.options.failed(error);
      this.idle?.();
    });
  }

  private counted(chunks: Iterator<Uint8Array>): Iterator<Uint8Array> {
    let bytes = 0;
    return {
      next: () => {
        if (this.chunks !== chunks)
          throw new LogError("stopping", "the checkpoint was cancelled by a snapshot or by shutdown");
        const next = chunks.next();
        if (next.done !== true) bytes += next.value.length;
        else this.stateBytes = bytes;
        return next;
      },
      return: () => chunks.return?.() ?? { done: true, value: undefined },
    };
  }

  /** Cancels a checkpoint that is being written: a snapshot has priority. */
  cancel(): void {
    this.chunks?.return?.();
    this.chunks = undefined;
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.stopped = true;
    this.cancel();
    if (this.writing) this.idle = done;
    else done();
  }
}
