import type { GroupId, NodeId } from "../../base/brand.ts";
import { runTask } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { isMissing } from "../../io/disk.ts";
import { rethrowBug } from "../../io/faults.ts";
import type { TaskPorts } from "../../io/periodic-task.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import {
  baseRequestOffset,
  type ChunkRequest,
  encodeChunk,
  encodeOffer,
  offerRequestOffset,
} from "./snapshot-frame.ts";
import { SnapshotVerifier } from "./snapshot-verifier.ts";

export interface SnapshotSenderOptions extends TaskPorts {
  readonly group: GroupId;
  readonly store: LogStore;
  readonly chunkBytesMax: number;
  /** The latest snapshot that covers the entries before the log's start. */
  base(): SnapshotFile | undefined;
  /** Writes a snapshot of the applied state, if that includes the entry at `index`. */
  takeSnapshot(index: number): void;
  /** A snapshot is corrupt or missing. */
  discard(snapshot: SnapshotFile): void;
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
  private readonly verifiers = new WeakMap<SnapshotFile, SnapshotVerifier>();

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

  /**
   * Like `offer`, for a peer that nothing else can help. Without a suitable snapshot, this takes one for the
   * peer's next request.
   */
  provide(peer: NodeId, first: number): void {
    if (this.offer(peer, first)) return;
    const { group, store } = this.options;
    // A node that cannot commit may never learn that the log's start has moved past its later snapshots.
    const later = store.snapshots.all.find(({ end }) => end.index >= first);
    if (later === undefined) this.options.takeSnapshot(first);
    else this.options.send(peer, encodeOffer(group, later));
  }

  private offerBase(peer: NodeId, startIndex: number): void {
    const { group, store, send } = this.options;
    const base = store.snapshots.all.findLast(({ end }) => end.index <= startIndex);
    if (base !== undefined) send(peer, encodeOffer(group, base));
  }

  private pinSnapshot(snapshot: SnapshotFile): void {
    this.pin = { snapshot, until: this.options.clock.monotonic() + pinTimeout };
  }

  /** Serves a chunk. The peer repeats a request that gets no response. */
  onChunkRequest(from: NodeId, { index, offset }: ChunkRequest): void {
    if (offset === offerRequestOffset) return this.provide(from, index);
    if (offset === baseRequestOffset) return this.offerBase(from, index);
    const { group, store, chunkBytesMax } = this.options;
    const snapshot = store.snapshots.all.find(({ end }) => end.index === index);
    if (snapshot === undefined || offset >= snapshot.bytes || this.reading.has(from)) return;
    this.pinSnapshot(snapshot);
    this.reading.add(from);
    runTask(store.snapshots.readChunk(snapshot, offset, chunkBytesMax), (error, bytes) => {
      this.reading.delete(from);
      if (isMissing(error)) return this.discard(snapshot);
      rethrowBug(error);
      if (error !== undefined) this.options.tasks?.count("snapshot-transfer", error);
      if (bytes === undefined) return;
      if (!this.verifierOf(snapshot).accepts(offset, bytes)) return this.discard(snapshot);
      this.options.send(from, encodeChunk(group, { index, offset, bytes }));
    });
  }

  private verifierOf(snapshot: SnapshotFile): SnapshotVerifier {
    return this.verifiers.getOrInsertComputed(snapshot, () => new SnapshotVerifier(snapshot));
  }

  /** Stops offering a snapshot that is corrupt or missing. The next request is served from another. */
  private discard(snapshot: SnapshotFile): void {
    this.options.discard(snapshot);
    if (this.pin?.snapshot === snapshot) this.pin = undefined;
  }
}
