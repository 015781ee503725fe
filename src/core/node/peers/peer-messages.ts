import type { GroupId, NodeId } from "../../base/brand.ts";
import type { ByteReader } from "../../base/bytes.ts";
import type { Micros } from "../../base/units.ts";
import { decodeMessage } from "../../raft/codec.ts";
import { rangeAt } from "../../storage/entry-range.ts";
import { decodeHoldings } from "../backfill/holdings.ts";
import { type NodeConfig, repairBytesMax } from "../config.ts";
import { decodeRecords, serveFetch } from "../repair/repair.ts";
import type { Replica } from "../replica.ts";
import { decodeAgesFrame } from "./ages-frame.ts";
import { decodeFetch, type GroupFrameType } from "./peer-frame.ts";
import { decodeProgramFrame } from "./program-frame.ts";

export interface PeerMessagesOptions {
  readonly group: GroupId;
  readonly config: NodeConfig;
  now(): Micros;
  send(to: NodeId, frame: Uint8Array): void;
  /** Copies of records that are corrupt here arrived. */
  received(copies: ReturnType<typeof decodeRecords>): void;
  /** A leader's entries were dropped because the disk is full. */
  droppedForSpace(): void;
}

/** Dispatches a group's peer frames after the handshake: Raft messages, snapshot transfer and repair. */
export class PeerMessages {
  private readonly options: PeerMessagesOptions;

  constructor(options: PeerMessagesOptions) {
    this.options = options;
  }

  /** @param reader is at the frame's body. @throws LogError if that is malformed. */
  dispatch(replica: Replica, from: NodeId, type: GroupFrameType, reader: ByteReader): void {
    if (type === "offer" || type === "want" || type === "piece")
      return replica.snapshotTransfer.frame(from, type, reader);
    if (type === "ages") return replica.ages.received(from, decodeAgesFrame(reader));
    if (type === "program") return replica.programCheck.received(from, decodeProgramFrame(reader));
    if (type === "fetch") return this.onFetch(replica, from, reader);
    if (type === "holdings") return replica.gaps.completeness.received(from, decodeHoldings(reader));
    if (type === "records") {
      const copies = decodeRecords(reader);
      this.options.received(copies);
      return replica.gaps.backfill.received(from, copies);
    }
    const message = decodeMessage(reader);
    reader.done();
    const { diskSpace, runner } = replica;
    if (!diskSpace.admits(message)) this.options.droppedForSpace();
    else runner.step({ type: "receive", now: this.options.now(), from, message });
  }

  private onFetch({ commitLog, opened, snapshotTransfer }: Replica, from: NodeId, reader: ByteReader): void {
    const { group, config, send } = this.options;
    const range = decodeFetch(reader);
    // Our log no longer has those records. After a restart, the applied start may not show that yet.
    if (rangeAt(opened.store.gaps, range.first)) return snapshotTransfer.provide(from, range.first);
    // They are corrupt here too. A snapshot lets the peer treat them as a gap, so that some member can vote again.
    const isCorrupt = opened.store.writer.corruptRanges.at(range.first) !== undefined;
    if (isCorrupt && range.first <= commitLog.appliedIndex && opened.store.snapshots.all.length > 0)
      return snapshotTransfer.provide(from, range.first);
    // Those records are obsolete: offer the snapshot that covers them.
    if (range.first <= commitLog.start.index && snapshotTransfer.offer(from, range.first)) return;
    // Half of the peer's limit, because it adds the response to a partial chunk that it already holds.
    const bytesMax = Math.min(config.limits.messageBytesMax, repairBytesMax(config) / 2);
    serveFetch({ group, store: opened.store, bytesMax }, range, (records) => send(from, records));
  }
}
