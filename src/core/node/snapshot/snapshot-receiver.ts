import type { GroupId, NodeId } from "../../base/brand.ts";
import type { LogEnd } from "../../base/entry.ts";
import { runTask, type Task } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Restorer } from "../../commitlog/application.ts";
import type { LogRestorer } from "../../commitlog/commit-log.ts";
import type { Clock } from "../../io/clock.ts";
import { mayHideConflict } from "../../storage/corruption.ts";
import type { IncomingSnapshot } from "../../storage/incoming-snapshot.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import {
  encodeChunkRequest,
  encodeHoldingsRequest,
  encodeOfferRequest,
  type SnapshotChunk,
} from "./snapshot-frame.ts";

export interface SnapshotReceiverOptions {
  readonly group: GroupId;
  readonly clock: Clock;
  readonly store: LogStore;
  /** The last applied index. */
  appliedIndex(): number;
  send(to: NodeId, frame: Uint8Array): void;
  failed(error: Error): void;
  /** The last entry that this node knows to be committed, and the last that it has heard of. */
  commitIndexes(): { readonly own: number; readonly group: number };
  /** Saves the retained entries that an installation would discard. */
  keepRetained(from: NodeId, end: LogEnd): Task<void>;
  /** Raft needs no entry up to `end`. Corrupt ones that are retained become gaps. */
  ignoreCorruptionUpTo(end: LogEnd): void;
  /** Whether to fetch and keep a snapshot although the state is later. */
  needsAsBase(offer: SnapshotFile): boolean;
  restorer(): LogRestorer;
  /** The complete snapshot is on disk under its final name, and `restorer` is ready to install it. */
  arrived(snapshot: SnapshotFile, restorer: Restorer): void;
}

/** A download that has received nothing for this long gives way to another peer's offer. */
const stallTimeout: Micros = 1 * second;

/** A chunk is requested again after this long at the earliest, or after twice as long as the previous one took. */
const chunkTimeoutMin: Micros = 250 * millisecond;
const chunkTimeoutMax: Micros = 3 * second;

/** A snapshot being received. */
interface Download {
  readonly from: NodeId;
  readonly offer: SnapshotFile;
  readonly part: IncomingSnapshot;
}

/**
 * Fetches the snapshot that a leader offers when this node's log ends before the group's start. The leader
 * repeats the offer for as long as necessary. Offers and chunks share a connection, so an offer that arrives long
 * after a request shows that the chunk is not in transit.
 */
export class SnapshotReceiver {
  private readonly options: SnapshotReceiverOptions;
  private download: Download | undefined;
  /** A disk operation is in flight. */
  private busy = false;
  /** When the download last made progress. */
  private progressAt: Micros = 0;
  private requestedAt: Micros = 0;
  private chunkTimeout: Micros = chunkTimeoutMin;
  private stopped = false;
  private idle: (() => void) | undefined;

  constructor(options: SnapshotReceiverOptions) {
    this.options = options;
  }

  /** Whether a download is making progress. */
  get isActive(): boolean {
    const { busy, download, progressAt } = this;
    return busy || (download !== undefined && this.options.clock.monotonic() < progressAt + stallTimeout);
  }

  offered(from: NodeId, offer: SnapshotFile): void {
    const { store, appliedIndex, needsAsBase } = this.options;
    if (this.busy || this.stopped) return;
    const isBase = needsAsBase(offer);
    if (offer.end.index <= appliedIndex() && !isBase) {
      // We already have this state, so the offer may answer a repair request for records that the peer lacks.
      if (store.corruptRange() !== undefined) this.options.ignoreCorruptionUpTo(offer.end);
      return;
    }
    // There would be a gap between this snapshot and our log. The peer has a later one, or soon will.
    if (offer.end.index < store.start.index && !isBase) return;
    if (this.requestsLater(from, offer)) return;
    const { download } = this;
    if (download !== undefined && download.from === from && isSame(download.offer, offer)) {
      if (this.options.clock.monotonic() - this.requestedAt >= this.chunkTimeout) this.requestChunk(download);
      return;
    }
    // A repair asks several peers. If each offer restarted the download, it might never complete.
    if (this.isActive && (isBase || (download?.from !== from && store.corruptRange() !== undefined))) return;
    download?.part.close();
    // The response shows whether the group's start is before this snapshot.
    this.options.send(from, encodeHoldingsRequest(this.options.group));
    const part = store.snapshots.receive(offer);
    this.run(part.begin(), () => {
      this.download = { from, offer, part };
      this.requestChunk(this.download);
    });
  }

  /** Asks for a later snapshot if corruption hides whether our log leads to this one. @returns whether it does. */
  private requestsLater(from: NodeId, { end }: SnapshotFile): boolean {
    const { group, store, commitIndexes, send } = this.options;
    const committed = commitIndexes();
    const range = store.writer.corruptRanges.all.find((one) => mayHideConflict(one, end, committed.own));
    if (range === undefined) return false;
    const index = Math.min(range.after.index, committed.group);
    if (index > end.index) send(from, encodeOfferRequest(group, index));
    return true;
  }

  private requestChunk({ from, offer, part }: Download): void {
    this.requestedAt = this.options.clock.monotonic();
    const wanted = { index: offer.end.index, offset: part.bytes };
    this.options.send(from, encodeChunkRequest(this.options.group, wanted));
  }

  /** Late and duplicate chunks are ignored. */
  received(from: NodeId, chunk: SnapshotChunk): void {
    const { download } = this;
    if (download === undefined || this.busy || this.stopped || from !== download.from) return;
    if (chunk.index !== download.offer.end.index || chunk.offset !== download.part.bytes) return;
    const elapsed = this.options.clock.monotonic() - this.requestedAt;
    this.chunkTimeout = Math.min(Math.max(chunkTimeoutMin, 2 * elapsed), chunkTimeoutMax);
    this.run(download.part.append(chunk.bytes), () => {
      if (download.part.bytes < download.offer.bytes) this.requestChunk(download);
      else this.finish(download);
    });
  }

  private finish({ from, part, offer }: Download): void {
    // The state is built while the file is read back. Meanwhile the node keeps serving from the current one.
    const restorer = this.options.restorer();
    this.run(part.finish(restorer, this.options.keepRetained(from, offer.end)), () => {
      this.download = undefined;
      if (offer.end.index <= this.options.appliedIndex()) return;
      // The corruption was found during the download.
      if (this.requestsLater(from, offer)) this.options.store.snapshots.markCorrupt(offer);
      else this.options.arrived(offer, restorer);
    });
  }

  /** After a failure, a later offer restarts the download: a full disk may have space by then. */
  private run<T>(task: Task<T>, then: (result: T) => void): void {
    this.busy = true;
    runTask(task, (error, result) => {
      this.busy = false;
      this.progressAt = this.options.clock.monotonic();
      if (error !== undefined) {
        this.abort();
        this.options.failed(error);
      } else if (!this.stopped) then(result as T);
      if (this.stopped) this.abort();
      this.idle?.();
    });
  }

  private abort(): void {
    this.download?.part.close();
    this.download = undefined;
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.stopped = true;
    if (this.busy) {
      this.idle = done;
      return;
    }
    this.abort();
    done();
  }
}

function isSame(one: SnapshotFile, other: SnapshotFile): boolean {
  return one.end.index === other.end.index && one.bytes === other.bytes && one.at === other.at;
}
