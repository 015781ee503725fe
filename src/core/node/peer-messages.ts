import type { GroupId, NodeId } from "../base/brand.ts";
import type { ByteReader } from "../base/bytes.ts";
import type { Micros } from "../base/units.ts";
import { decodeMessage } from "../raft/codec.ts";
import type { NodeConfig } from "./config.ts";
import { repairBytesMax } from "./config.ts";
import type { GroupFrameType } from "./peer-frame.ts";
import { decodeFetch } from "./peer-frame.ts";
import { answerFetch, decodeRecords } from "./repair.ts";
import type { Replica } from "./replica.ts";

export interface PeerMessagesOptions {
  readonly group: GroupId;
  readonly config: NodeConfig;
  now(): Micros;
  send(to: NodeId, frame: Uint8Array): void;
  /** Copies of records that are corrupt here arrived. */
  received(copies: ReturnType<typeof decodeRecords>): void;
  /** A leader's entries were dropped because the disk is full. */
  refused(): void;
}

/** Dispatches a group's peer frames after the handshake: Raft messages, snapshot transfer and repair. */
export class PeerMessages {
  private readonly options: PeerMessagesOptions;

  constructor(options: PeerMessagesOptions) {
    this.options = options;
  }

  /** @param reader is at the frame's body. @throws LogError if that is malformed. */
  take(replica: Replica, from: NodeId, type: GroupFrameType, reader: ByteReader): void {
    if (type === "offer" || type === "want" || type === "piece")
      return replica.traffic.frame(from, type, reader);
    if (type === "fetch") return this.answerFetch(replica, from, reader);
    if (type === "records") return this.options.received(decodeRecords(reader));
    const message = decodeMessage(reader);
    reader.done();
    const { room, runner } = replica;
    if (!room.takes(message)) this.options.refused();
    else runner.step({ type: "receive", now: this.options.now(), from, message });
  }

  private answerFetch({ commitLog, opened, traffic }: Replica, from: NodeId, reader: ByteReader): void {
    const { group, config, send } = this.options;
    const range = decodeFetch(reader);
    // Those records are obsolete: offer the snapshot that covers them.
    if (range.first <= commitLog.start.index && traffic.offer(from, range.first)) return;
    // Half of the peer's limit, because it adds the response to a partial chunk that it already holds.
    const bytesMax = Math.min(config.limits.messageBytesMax, repairBytesMax(config) / 2);
    answerFetch({ group, store: opened.store, bytesMax }, range, (records) => send(from, records));
  }
}
