import type { NodeId } from "../../base/brand.ts";
import type { ByteReader } from "../../base/bytes.ts";
import { LogError } from "../../base/errors.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { BaseRepair, type BaseRepairOptions } from "./base-repair.ts";
import { decodeChunk, decodeChunkRequest, decodeOffer, holdingsRequestOffset } from "./snapshot-frame.ts";
import { SnapshotReceiver, type SnapshotReceiverOptions } from "./snapshot-receiver.ts";
import { SnapshotSender, type SnapshotSenderOptions } from "./snapshot-sender.ts";

export type SnapshotTransferOptions = Omit<
  SnapshotSenderOptions & SnapshotReceiverOptions & BaseRepairOptions,
  "discard" | "needsAsBase"
> & {
  /** A peer asks which entries this node has. */
  holdingsRequested(peer: NodeId): void;
  /** A peer has offered the snapshot at this index. */
  offered(peer: NodeId, index: number): void;
};

/** Both directions of snapshot transfer, for members whose log ends before the group's start. */
export class SnapshotTransfer {
  private readonly sender: SnapshotSender;
  private readonly receiver: SnapshotReceiver;
  private readonly baseRepair: BaseRepair;
  private readonly options: SnapshotTransferOptions;

  constructor(options: SnapshotTransferOptions) {
    this.options = options;
    this.baseRepair = new BaseRepair(options);
    this.sender = new SnapshotSender({ ...options, discard: (snapshot) => this.discard(snapshot) });
    this.receiver = new SnapshotReceiver({
      ...options,
      needsAsBase: (offer) => this.baseRepair.needs(offer),
    });
  }

  /** The snapshot that a peer is fetching. It and all later entries must be kept. */
  get pinned(): SnapshotFile | undefined {
    return this.sender.pinned;
  }

  /** The peer needs trimmed entries from `first` on. @returns whether a snapshot covers them. */
  offer(peer: NodeId, first: number): boolean {
    return this.sender.offer(peer, first);
  }

  /**
   * The peer needs an entry that this node lacks. Takes a snapshot if none covers it.
   * @param index by default, the last before this node's segments.
   */
  provide(peer: NodeId, index = -1): void {
    if (this.baseRepair.defers(peer, this.receiver.isActive)) return;
    this.sender.provide(peer, Math.max(index, this.options.store.start.index));
  }

  /** Call it when the log's start has moved, or has been recovered at startup. */
  checkBase(): void {
    this.baseRepair.check();
  }

  /** Stops using a snapshot that is corrupt or missing, and replaces it if it was the base. */
  discard(snapshot: SnapshotFile): void {
    const { store, tasks } = this.options;
    const path = store.snapshots.path(snapshot);
    // Retention may have removed it during the read.
    if (store.snapshots.all.includes(snapshot))
      tasks?.count("snapshot", new LogError("damaged", `${path} is corrupt or missing`));
    store.snapshots.markCorrupt(snapshot);
    this.baseRepair.check();
    // Without any snapshot from which the log continues, the next start would depend on a peer's.
    const isCovered = store.snapshots.all.some(({ end }) => end.index >= store.start.index);
    if (!isCovered && store.start.index >= 0) this.options.takeSnapshot(store.start.index);
  }

  frame(from: NodeId, type: "offer" | "want" | "piece", reader: ByteReader): void {
    if (type === "piece") return this.receiver.received(from, decodeChunk(reader));
    if (type === "offer") {
      const offer = decodeOffer(reader);
      this.receiver.offered(from, offer);
      return this.options.offered(from, offer.end.index);
    }
    const request = decodeChunkRequest(reader);
    if (request.offset === holdingsRequestOffset) this.options.holdingsRequested(from);
    else this.sender.onChunkRequest(from, request);
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.baseRepair.stop();
    this.receiver.stop(done);
  }
}
