import type { NodeId } from "../../base/brand.ts";
import type { ByteReader } from "../../base/bytes.ts";
import type { LogStore } from "../../storage/log-store.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { BaseRepair, type BaseRepairOptions } from "./base-repair.ts";
import { decodeChunk, decodeChunkRequest, decodeOffer } from "./snapshot-frame.ts";
import { SnapshotReceiver, type SnapshotReceiverOptions } from "./snapshot-receiver.ts";
import { SnapshotSender, type SnapshotSenderOptions } from "./snapshot-sender.ts";

export type SnapshotTransferOptions = Omit<
  SnapshotSenderOptions & SnapshotReceiverOptions & BaseRepairOptions,
  "discard" | "needsAsBase"
>;

/** Both directions of snapshot transfer, for members whose log ends before the group's start. */
export class SnapshotTransfer {
  private readonly sender: SnapshotSender;
  private readonly receiver: SnapshotReceiver;
  private readonly baseRepair: BaseRepair;
  private readonly store: LogStore;

  constructor(options: SnapshotTransferOptions) {
    this.store = options.store;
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

  /** Like `offer`, but takes a snapshot if none covers them. */
  provide(peer: NodeId, first: number): void {
    this.sender.provide(peer, first);
  }

  /** Like `provide`, for a follower whose log ends before this leader's starts. */
  catchUp(follower: NodeId): void {
    if (this.baseRepair.defers(follower, this.receiver.isActive)) return;
    this.provide(follower, this.store.start.index);
  }

  /** Entries were applied, so the log's start may have moved. */
  applied(): void {
    this.baseRepair.check();
  }

  /** Stops using a snapshot that is corrupt or missing, and replaces it if it was the base. */
  discard(snapshot: SnapshotFile): void {
    this.store.snapshots.markCorrupt(snapshot);
    this.baseRepair.check();
  }

  frame(from: NodeId, type: "offer" | "want" | "piece", reader: ByteReader): void {
    if (type === "offer") this.receiver.offered(from, decodeOffer(reader));
    else if (type === "want") this.sender.onChunkRequest(from, decodeChunkRequest(reader));
    else this.receiver.received(from, decodeChunk(reader));
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.baseRepair.stop();
    this.receiver.stop(done);
  }
}
