import type { Hello } from "../../../../../core/node/peers/peer-frame.ts";
import { type ChunkRequest, offerRequestOffset } from "../../../../../core/node/snapshot/snapshot-frame.ts";
import type { SimConnection } from "../../../../world/connection.ts";
import { type DurableLog, numberInName } from "../files/durable-log.ts";
import type { Fail, MessageRule, PeerMessage } from "./peer-wire.ts";

/** How often in a row a node may ignore a request for a snapshot, and then offer that snapshot again. */
const futileOffersMax = 2;

/** The chunk requests of a peer since the last one that the node served. */
interface Transfer {
  /** The inbound connection of that request. Its handshake is therefore complete. */
  readonly end: SimConnection;
  /** The snapshot whose request was ignored since the last offer. */
  ignoredIndex: number | undefined;
  futileOffers: number;
}

/**
 * A node serves the chunks of a snapshot that it keeps offering, also after a failed read. A request counts as
 * ignored only if it leaves the disk idle: then it has started no read, and no earlier read is in flight.
 */
export class SnapshotIsSent implements MessageRule {
  private readonly log: DurableLog;
  private readonly fail: Fail;
  private arriving:
    | (ChunkRequest & { readonly peer: string; readonly end: SimConnection; readonly pendingCount: number })
    | undefined;
  /** By peer. */
  private readonly transfers = new Map<string, Transfer>();
  /** The directory id in each node's latest handshake. */
  private readonly directoryIds = new Map<string, string>();

  constructor(log: DurableLog, fail: Fail) {
    this.log = log;
    this.fail = fail;
  }

  receiving(message: PeerMessage, peer: string, end: SimConnection): void {
    if (message.type === "hello" || message.type === "welcome") this.onHandshake(message.hello);
    else if (message.type === "want" && message.offset !== offerRequestOffset)
      this.arriving = { ...message, peer, end, pendingCount: this.log.disk.pendingCount };
  }

  /** Of two directories with the same node id, a node rightly ignores one. */
  private onHandshake({ from, directoryId }: Hello): void {
    if (this.directoryIds.get(from) !== directoryId) this.transfers.clear();
    this.directoryIds.set(from, directoryId);
  }

  received(): void {
    const request = this.arriving;
    if (request === undefined) return;
    this.arriving = undefined;
    const { peer, end } = request;
    const { pendingCount } = this.log.disk;
    const transfer = this.transfers.get(peer);
    if (pendingCount > request.pendingCount)
      this.transfers.set(peer, { end, ignoredIndex: undefined, futileOffers: 0 });
    else if (transfer?.end === end && pendingCount === 0 && this.hasChunk(request))
      transfer.ignoredIndex = request.index;
  }

  sending(message: PeerMessage, peer: string): void {
    if (message.type !== "offer") return;
    const transfer = this.transfers.get(peer);
    if (transfer?.ignoredIndex !== message.index) return;
    transfer.ignoredIndex = undefined;
    if (++transfer.futileOffers > futileOffersMax)
      this.fail(
        `offers its snapshot at index ${message.index} to ${peer} again`,
        "a read for each request of a chunk",
        `it ignored ${transfer.futileOffers} requests while its disk was idle`,
      );
  }

  private hasChunk({ index, offset }: ChunkRequest): boolean {
    const { durable, entries } = this.log.directory;
    return [...durable].some(
      ([name, file]) =>
        name.startsWith("snapshot-") &&
        numberInName(name) === index &&
        entries.has(name) &&
        offset < file.length,
    );
  }
}
