import { ByteReader } from "../../../../../core/base/bytes.ts";
import { LogError } from "../../../../../core/base/errors.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { decodeHello, type Hello, readFrameHeader } from "../../../../../core/node/peers/peer-frame.ts";
import {
  type ChunkRequest,
  decodeChunkRequest,
  decodeOffer,
} from "../../../../../core/node/snapshot/snapshot-frame.ts";
import { decodeMessage, messageKinds } from "../../../../../core/raft/codec.ts";
import type { AppendEntries, Message } from "../../../../../core/raft/message.ts";
import type { Checker } from "../../../../engine/checker.ts";
import type { SimConnection } from "../../../../world/connection.ts";
import type { PeerObserver } from "../../../../world/network.ts";
import type { ClusterModel, Member } from "../model/cluster-model.ts";
import { peerFrameName } from "./frame-names.ts";

/** An AppendEntries without its records, which are expensive to decode. */
export type AppendHead = Pick<AppendEntries, "type" | "term" | "prevIndex" | "prevTerm" | "commitIndex"> & {
  readonly count: number;
};

export type PeerMessage =
  | Exclude<Message, AppendEntries>
  | AppendHead
  | { readonly type: "hello" | "welcome"; readonly hello: Hello }
  | ({ readonly type: "want" } & ChunkRequest)
  | { readonly type: "offer"; readonly index: number }
  | { readonly type: "piece" | "fetch" | "records" | "refuse" | "ages" | "holdings" | "program" };

/** Checks one process in one group, by the messages that it has received. */
export interface MessageRule {
  /** @param peer the name of the other process, which for a duplicate is not that of its node. */
  sending(message: PeerMessage, peer: string, end: SimConnection): void;
  /** The node has not seen the message yet, and may ignore it. */
  receiving?(message: PeerMessage, peer: string, end: SimConnection): void;
  received?(): void;
  connectionClosed?(): void;
  onEvent?(event: TraceEvent): void;
}

/** Decodes the frames between Raft nodes, and passes them to the rules of their sender and their receiver. */
export class PeerWire implements PeerObserver, Checker {
  readonly name = "peer-wire";
  readonly kinds: readonly TraceKind[] = [
    "recovered",
    "append",
    "truncate",
    "commit",
    "read-arrived",
    "read",
  ];
  readonly nameOf: PeerObserver["nameOf"] = peerFrameName;
  private readonly model: ClusterModel;
  private readonly createRules: (member: Member) => readonly MessageRule[];
  /** By node and group. */
  private readonly rules = new Map<string, Map<string, readonly MessageRule[]>>();
  private receivers: readonly MessageRule[] = [];

  /** @param createRules is called at each start of a member. */
  constructor(model: ClusterModel, createRules: (member: Member) => readonly MessageRule[]) {
    this.model = model;
    this.createRules = createRules;
  }

  onEvent(event: TraceEvent): void {
    if (event.kind === "fault") return;
    const { node, group } = event;
    if (event.kind === "recovered")
      this.rules.set(
        node,
        (this.rules.get(node) ?? new Map()).set(group, this.createRules(this.model.of(event))),
      );
    else for (const rule of this.rules.get(node)?.get(group) ?? []) rule.onEvent?.(event);
  }

  sending(end: SimConnection, head: Uint8Array): void {
    const decoded = this.decode(end, head);
    if (decoded !== undefined)
      for (const rule of decoded.rules) rule.sending(decoded.message, end.link.to.id, end);
  }

  receiving(end: SimConnection, frame: Uint8Array): void {
    const decoded = this.decode(end, frame);
    this.receivers = decoded?.rules ?? [];
    if (decoded !== undefined)
      for (const rule of decoded.rules) rule.receiving?.(decoded.message, end.link.to.id, end);
  }

  received(): void {
    for (const rule of this.receivers) rule.received?.();
  }

  closed({ host }: SimConnection): void {
    for (const rules of this.rules.get(host.id)?.values() ?? [])
      for (const rule of rules) rule.connectionClosed?.();
  }

  private decode(
    { host }: SimConnection,
    frame: Uint8Array,
  ): { readonly rules: readonly MessageRule[]; readonly message: PeerMessage } | undefined {
    try {
      const reader = new ByteReader(frame);
      const { type, group } = readFrameHeader(reader);
      const rules = this.rules.get(host.id)?.get(group);
      if (rules === undefined) return undefined;
      if (type === "raft") return { rules, message: decodeRaft(reader) };
      if (type === "hello" || type === "welcome")
        return { rules, message: { type, hello: decodeHello(reader) } };
      if (type === "offer") return { rules, message: { type, index: decodeOffer(reader).end.index } };
      return { rules, message: type === "want" ? { type, ...decodeChunkRequest(reader) } : { type } };
    } catch (error) {
      // Its receiver rejects it too.
      if (error instanceof LogError) return undefined;
      throw error;
    }
  }
}

function decodeRaft(reader: ByteReader): PeerMessage {
  if (reader.buffer[reader.position] !== messageKinds["append-entries"])
    return decodeMessage(reader) as PeerMessage;
  reader.skip(1);
  const term = reader.u64();
  const prevIndex = reader.index();
  const prevTerm = reader.u64();
  reader.skip(12);
  return {
    type: "append-entries",
    term,
    prevIndex,
    prevTerm,
    commitIndex: reader.index(),
    count: reader.u32(),
  };
}

/** The node whose id a process uses. */
export function nodeName(process: string): string {
  const suffix = process.indexOf("+");
  return suffix < 0 ? process : process.slice(0, suffix);
}

/** The index that a message acknowledges; -1 if none. */
export function acknowledgedIndex(message: PeerMessage): number {
  const acknowledges =
    message.type === "heartbeat-result" || (message.type === "append-entries-result" && message.accepted);
  return acknowledges ? message.matchIndex : -1;
}

/** Reports that the member's action breaks a rule. See `Mismatch` for the last two arguments. */
export type Fail = (action: string, expected: string, actual: string) => void;
