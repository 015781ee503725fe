import type { NodeId } from "../../base/brand.ts";
import type { ByteReader } from "../../base/bytes.ts";
import type { SnapshotFile } from "../../storage/snapshot-files.ts";
import { decodeChunk, decodeChunkRequest, decodeOffer } from "./snapshot-frame.ts";
import { SnapshotReceiver, type SnapshotReceiverOptions } from "./snapshot-receiver.ts";
import { SnapshotSender, type SnapshotSenderOptions } from "./snapshot-sender.ts";

/** Both directions of snapshot transfer, for members whose log ends before the group's start. */
export class SnapshotTransfer {
  private readonly sender: SnapshotSender;
  private readonly receiver: SnapshotReceiver;

  constructor(options: SnapshotSenderOptions & SnapshotReceiverOptions) {
    this.sender = new SnapshotSender(options);
    this.receiver = new SnapshotReceiver(options);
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

  frame(from: NodeId, type: "offer" | "want" | "piece", reader: ByteReader): void {
    if (type === "offer") this.receiver.offered(from, decodeOffer(reader));
    else if (type === "want") this.sender.onChunkRequest(from, decodeChunkRequest(reader));
    else this.receiver.received(from, decodeChunk(reader));
  }

  /** @param done is called once no write is in progress. */
  stop(done: () => void): void {
    this.receiver.stop(done);
  }
}
