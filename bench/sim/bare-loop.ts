import type { NodeId } from "#core/base/brand";
import { ByteReader, ByteWriter } from "#core/base/bytes";
import { emptyLogEnd, encodeEntries } from "#core/base/entry";
import { decodeMessage, encodeMessage } from "#core/raft/codec";
import type { Message } from "#core/raft/message";
import { EventHeap } from "#sim/world/event-heap";
import { frameDigest, TraceHash } from "#sim/world/trace-hash";
import { BestTime, type Measurement, type Row, timed } from "./measurement.ts";
import { decodeSmall, encodeSmall } from "./small-message.ts";

/** As many pending events as in the ping-pong: five nodes, with eight messages in flight per pair. */
const pendingEvents = 160;

const recordsRounds = 3;

interface Tick {
  readonly node: NodeId;
}

/** Encodes and decodes one message. */
type Codec = (n: number) => Uint8Array;

/**
 * The minimum work of any such simulator: the event heap, encoding and decoding a message, and the trace
 * hash.
 */
function bareLoop(events: number, codec: Codec): string {
  const heap = new EventHeap<Tick>();
  const hash = new TraceHash();
  for (let n = 0; n < pendingEvents; n++) heap.push(n * 37, n, { node: `n${n % 5}` as NodeId });
  for (let n = pendingEvents; n < events + pendingEvents; n++) {
    const now = heap.nextTime();
    const tick = heap.pop();
    if (tick === undefined) throw new Error("the heap lost an event");
    hash.add(now, n % 5, 6, frameDigest(codec(n)));
    heap.push(now + 1 + ((n * 7_919) % 4_096), n, tick);
  }
  return hash.digest();
}

function smallCodec(): Codec {
  const writer = new ByteWriter();
  return (n) => {
    const frame = encodeSmall(writer, n % 8, n);
    if (decodeSmall(frame).prevIndex !== n) throw new Error("the decoded message differs");
    return frame;
  };
}

/** The most common message with records in the scenarios: three small entries, including checksums. */
function recordsCodec(): Codec {
  const contents = [80, 100, 120].map(
    (bytes) => ({ kind: "data", body: new Uint8Array(bytes).fill(7), session: 3, sequence: 9 }) as const,
  );
  const message: Message = {
    type: "append-entries",
    term: 1,
    prevIndex: emptyLogEnd.index,
    prevTerm: emptyLogEnd.term,
    prevChainCrc: emptyLogEnd.chainCrc,
    prevPos: emptyLogEnd.pos,
    commitIndex: -1,
    entries: encodeEntries(emptyLogEnd, 1, contents),
  };
  const writer = new ByteWriter();
  return () => {
    encodeMessage(writer, message);
    const frame = writer.finish();
    if (decodeMessage(new ByteReader(frame)).type !== "append-entries")
      throw new Error("the decoded message differs");
    return frame;
  };
}

/** (a) The upper bound for all other measurements. */
export class BareLoop implements Measurement {
  readonly letter = "a";
  private readonly events: number;
  private readonly small = new BestTime();

  constructor(events: number) {
    this.events = events;
  }

  round(): void {
    timed(this.small, () => bareLoop(this.events, smallCodec()));
  }

  get perSecond(): number {
    return this.small.perSecond(this.events);
  }

  rows(): Row[] {
    const unit = "events/s";
    // Run this after all rounds with small messages: JIT-compiled code that has seen both kinds is slower.
    const records = new BestTime();
    for (let n = 0; n < recordsRounds; n++) timed(records, () => bareLoop(this.events, recordsCodec()));
    const value = records.perSecond(this.events);
    return [
      { letter: "a", what: "bare loop: heap, codec, hash; 64-byte messages", value: this.perSecond, unit },
      { letter: "a", what: "  the same, three small entries per message", value, unit },
    ];
  }
}
