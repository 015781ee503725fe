import type { GroupId, NodeId } from "../../base/brand.ts";
import { runTask } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import type { ChunkRequest } from "./snapshot-frame.ts";
import { encodeChunk, encodeOffer } from "./snapshot-frame.ts";

export interface SnapshotSenderOptions {
  readonly group: GroupId;
  readonly clock: Clock;
  readonly store: LogStore;
  readonly chunkBytesMax: number;
  /** The latest snapshot that covers the entries before the log's start. */
  base(): SnapshotFile | undefined;
  send(to: NodeId, frame: Uint8Array): void;
}

/** A snapshot and all later entries are kept for this long after a peer's last chunk request. */
const pinTimeout: Micros = 5 * second;

/** Sends a snapshot to followers that need entries from before the log's start. */
export class SnapshotSender {
  private readonly options: SnapshotSenderOptions;
  private pin: { readonly snapshot: SnapshotFile; readonly until: Micros } | undefined;
  /** Peers for which a chunk is being read. */
  private readonly reading = new Set<NodeId>();

  constructor(options: SnapshotSenderOptions) {
    this.options = options;
  }

  /** The snapshot that must not be deleted yet. */
  get pinned(): SnapshotFile | undefined {
    const { pin } = this;
    return pin !== undefined && this.options.clock.monotonic() < pin.until ? pin.snapshot : undefined;
  }

  /**
   * @param first the first entry that the peer lacks.
   * @returns false if no snapshot covers it.
   */
  offer(peer: NodeId, first: number): boolean {
    // Prefer a snapshot that is already being fetched to a newer one.
    const snapshot = [this.pinned, this.options.base()].find((one) => (one?.end.index ?? -1) >= first);
    if (snapshot === undefined) return false;
    this.options.send(peer, encodeOffer(this.options.group, snapshot));
    return true;
  }

  private pinSnapshot(snapshot: SnapshotFile): void {
    this.pin = { snapshot, until: this.options.clock.monotonic() + pinTimeout };
  }

  /** Serves a chunk. The peer repeats a request that gets no response. */
  onChunkRequest(from: NodeId, { index, offset }: ChunkRequest): void {
    const { group, store, chunkBytesMax } = this.options;
    const snapshot = store.snapshots.all.find(({ end }) => end.index === index);
    if (snapshot === undefined || offset >= snapshot.bytes || this.reading.has(from)) return;
    this.pinSnapshot(snapshot);
    this.reading.add(from);
    runTask(store.snapshots.readChunk(snapshot, offset, chunkBytesMax), (error, bytes) => {
      this.reading.delete(from);
      if (error !== undefined || bytes === undefined || bytes.length === 0) return;
      this.options.send(from, encodeChunk(group, { index, offset, bytes }));
    });
  }
}
