import type { GroupId, NodeId } from "../base/brand.ts";
import type { LogEnd } from "../base/entry.ts";
import type { Task } from "../base/task.ts";
import { runTask } from "../base/task.ts";
import { readSnapshot } from "../commitlog/log-snapshot.ts";
import type { ArrivingSnapshot } from "../storage/arriving-snapshot.ts";
import type { LogStore } from "../storage/log-store.ts";
import type { SnapshotFile } from "../storage/snapshot-files.ts";
import type { Piece } from "./snapshot-frame.ts";
import { encodeWanted } from "./snapshot-frame.ts";

export interface FetchOptions {
  readonly group: GroupId;
  readonly store: LogStore;
  /** The last applied index. */
  appliedIndex(): number;
  send(to: NodeId, frame: Uint8Array): void;
  failed(error: Error): void;
  /** The entries up to `end` are obsolete. */
  forget(end: LogEnd): void;
  /** The complete snapshot is on disk under its final name. */
  arrived(snapshot: SnapshotFile, chunks: readonly Uint8Array[]): void;
}

/** A snapshot being received. */
interface Work {
  readonly from: NodeId;
  readonly offer: SnapshotFile;
  readonly part: ArrivingSnapshot;
}

/**
 * Fetches the snapshot that a leader offers when this node's log ends before the group's start. The leader
 * repeats the offer for as long as necessary, and each repetition triggers a new request for the missing
 * chunk.
 */
export class SnapshotFetch {
  private readonly options: FetchOptions;
  private work: Work | undefined;
  /** A disk operation is in flight. */
  private busy = false;
  private stopped = false;
  private idle: (() => void) | undefined;

  constructor(options: FetchOptions) {
    this.options = options;
  }

  offered(from: NodeId, offer: SnapshotFile): void {
    const { store, appliedIndex } = this.options;
    if (this.busy || this.stopped) return;
    // We already have this state, so the offer must answer a repair request for records that are now
    // obsolete.
    if (offer.end.index <= appliedIndex()) return this.options.forget(offer.end);
    // There would be a gap between this snapshot and our log. The peer has a later one, or soon will.
    if (offer.end.index < store.start.index) return;
    const { work } = this;
    if (work !== undefined && work.from === from && isSame(work.offer, offer)) return this.ask(work);
    work?.part.close();
    const part = store.snapshots.arriving(offer);
    this.run(part.begin(), () => {
      this.work = { from, offer, part };
      this.ask(this.work);
    });
  }

  private ask({ from, offer, part }: Work): void {
    const wanted = { index: offer.end.index, offset: part.bytes };
    this.options.send(from, encodeWanted(this.options.group, wanted));
  }

  /** Late and duplicate chunks are ignored. */
  received(from: NodeId, piece: Piece): void {
    const { work } = this;
    if (work === undefined || this.busy || this.stopped || from !== work.from) return;
    if (piece.index !== work.offer.end.index || piece.offset !== work.part.bytes) return;
    this.run(work.part.take(piece.bytes), () => {
      if (work.part.bytes < work.offer.bytes) this.ask(work);
      else this.finish(work);
    });
  }

  private finish({ part, offer }: Work): void {
    this.run(part.finish(readSnapshot), (chunks) => {
      this.work = undefined;
      if (offer.end.index > this.options.appliedIndex()) this.options.arrived(offer, chunks);
    });
  }

  /** After a failure, a later offer restarts the download: a full disk may have space by then. */
  private run<T>(task: Task<T>, then: (result: T) => void): void {
    this.busy = true;
    runTask(task, (error, result) => {
      this.busy = false;
      if (error !== undefined) {
        this.giveUp();
        this.options.failed(error);
      } else if (!this.stopped) then(result as T);
      if (this.stopped) this.giveUp();
      this.idle?.();
    });
  }

  private giveUp(): void {
    this.work?.part.close();
    this.work = undefined;
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.stopped = true;
    if (this.busy) {
      this.idle = done;
      return;
    }
    this.giveUp();
    done();
  }
}

function isSame(one: SnapshotFile, other: SnapshotFile): boolean {
  return one.end.index === other.end.index && one.bytes === other.bytes && one.at === other.at;
}
