import { ByteReader } from "../../core/base/bytes.ts";
import type { Micros } from "../../core/base/units.ts";
import { readFrameHeader } from "../../core/node/peers/peer-frame.ts";
import { decodeMessage } from "../../core/raft/codec.ts";
import type { Message } from "../../core/raft/message.ts";
import type { SimRun } from "../../sim/run.ts";
import type { Wiretap } from "../../sim/world/network.ts";
import { spanText } from "../story/event-text.ts";

/** A message between two machines. `takenAt` is undefined for one that was lost. */
export interface CapturedMessage {
  readonly from: string;
  readonly to: string;
  readonly sentAt: Micros;
  takenAt: Micros | undefined;
  readonly frame: Uint8Array;
}

/** Captures the messages of a short run, which the trace does not contain. */
export class Messages implements Wiretap {
  readonly all: CapturedMessage[] = [];
  private readonly inFlight = new Map<Uint8Array, CapturedMessage>();
  private readonly run: SimRun;

  constructor(run: SimRun) {
    this.run = run;
    run.world.network.wiretap = this;
  }

  sent(from: string, to: string, frame: Uint8Array): void {
    const message: CapturedMessage = { from, to, sentAt: this.run.now, takenAt: undefined, frame };
    this.all.push(message);
    this.inFlight.set(frame, message);
  }

  taken(frame: Uint8Array): void {
    const message = this.inFlight.get(frame);
    if (message === undefined) return;
    message.takenAt = this.run.now;
    this.inFlight.delete(frame);
  }
}

const textMax = 24;

/** A short label for a frame. For a custom service, this is the frame's content if it is text. */
export function frameText(frame: Uint8Array): string {
  try {
    const reader = new ByteReader(frame);
    const { type } = readFrameHeader(reader);
    if (type === "raft") return messageText(decodeMessage(reader));
    return type === "hello" || type === "welcome" ? "hello" : type;
  } catch {
    const text = new TextDecoder().decode(frame.subarray(0, 4 * textMax));
    if (/[^\P{C}\s]|\ufffd/u.test(text)) return "";
    return text.length > textMax ? `${text.slice(0, textMax)}…` : text;
  }
}

/** Heartbeats and their responses, which are sent constantly. */
export function isRoutine(frame: Uint8Array): boolean {
  return /^heartbeat (of term|response)/.test(frameText(frame));
}

function messageText(m: Message): string {
  switch (m.type) {
    case "pre-vote":
      return `pre-vote for term ${m.term}`;
    case "pre-vote-result":
      return m.granted ? "pre-vote granted" : "pre-vote denied";
    case "request-vote":
      return `vote request, term ${m.term}`;
    case "request-vote-result":
      return m.granted ? `vote granted, term ${m.term}` : "vote denied";
    case "append-entries": {
      const [first, last] = [m.entries[0], m.entries.at(-1)];
      if (first === undefined || last === undefined) return `probe at entry ${m.prevIndex}`;
      return spanText(first.index, last.index);
    }
    case "append-entries-result":
      return m.accepted ? `ack up to ${m.matchIndex}` : "log mismatch";
    case "heartbeat":
      return `heartbeat of term ${m.term}`;
    case "heartbeat-result":
      return "heartbeat response";
    case "timeout-now":
      return "campaign now";
    case "read-index":
      return "read index request";
    case "read-index-result":
      return m.index < 0 ? "no read index yet" : `read index ${m.index}`;
  }
}
