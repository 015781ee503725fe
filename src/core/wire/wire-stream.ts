import { assert } from "../base/assert.ts";
import { putU32 } from "../base/bytes.ts";
import type { CloseReason } from "../io/network.ts";
import type {
  AcceptedEvents,
  OutboundEvents,
  OutboundWire,
  Permission,
  RemoteEnd,
  WireProtocol,
} from "../io/wire.ts";
import { contain } from "./containment.ts";
import type { ReadBudget } from "./partial-frame.ts";
import { sentBytesMax, WireReader } from "./wire-reader.ts";

const lengthBytes = 4;
/** Frames up to this size are copied into the slab after their length prefix. */
const copiedBytesMax = 4_096;
/** Length prefixes and small frames are allocated from a shared slab. */
const slabBytes = 2 * copiedBytesMax;

/** The byte transport under a connection: a socket or a simulated one. */
export interface BytePipe {
  /** Always accepts all the pieces. @returns false to signal backpressure; `writable` follows. */
  write(pieces: readonly Uint8Array[]): boolean;
  /** Sends a FIN after what was written. */
  end(): void;
  /** Like `end`, but also discards further input. The other end gets a limited time to finish reading. */
  close(): void;
  /** Aborts the connection. */
  reset(): void;
  /** Stops reading until `resume`. A few chunks may still arrive. */
  pause(): void;
  resume(): void;
  /** Calls `run` soon, but not synchronously. */
  soon(run: () => void): void;
  /** Called before each event, to start a new turn. */
  turn(): void;
  /**
   * Called before each frame. If it returns true, the connection has had its share of time, and the pipe stops
   * reading until it calls `deliver`.
   */
  yields?(deliver: () => void): boolean;
}

/** Events of a `BytePipe`. */
export interface PipeEvents {
  /** The outbound connection is established. */
  opened(): void;
  /** See `ConnectionEvents`. */
  progress?(): void;
  /** @param chunk is owned by the receiver. */
  receive(chunk: Uint8Array): void;
  /** The pipe accepts writes again. */
  writable(): void;
  /** A FIN arrived. */
  ended(): void;
  /** The connection is gone. */
  lost(reason: CloseReason, why?: string): void;
}

/** A queued frame, including its length prefix. */
interface Outgoing {
  readonly pieces: readonly Uint8Array[];
  readonly bytes: number;
}

export interface SendLimits {
  readonly bufferBytesMax: number;
  readonly bufferFramesMax: number;
}

export interface WireStreamOptions {
  readonly protocol: WireProtocol;
  readonly remote: RemoteEnd;
  readonly limits: SendLimits;
  readonly budget?: ReadBudget | undefined;
  /** Receives contained exceptions. Without it they are thrown again, which fails a simulated run or a test. */
  readonly contained?: ((error: unknown) => void) | undefined;
  /** Checks a permission against the client's certificate. If absent, everything is allowed. */
  readonly refusal?: ((needs: Permission) => string | undefined) | undefined;
  readonly subject?: string | undefined;
}

/** Length-prefixed framing over a byte pipe. Shared by production and the simulator. */
export class WireStream implements OutboundWire, PipeEvents {
  readonly remote: RemoteEnd;
  readonly subject: string | undefined;
  private readonly protocol: WireProtocol;
  private readonly limits: SendLimits;
  private readonly pipe: BytePipe;
  private readonly reader: WireReader;
  private readonly sentBytesMax: number;
  private readonly contained: WireStreamOptions["contained"];
  private readonly refusalOf: WireStreamOptions["refusal"];
  private accepted: AcceptedEvents | undefined;
  private outbound: OutboundEvents | undefined;
  private queue: Outgoing[] = [];
  private queued = 0;
  private slab = emptyBuffer;
  private slabFilled = 0;
  private isUp: boolean;
  /** False while the pipe signals backpressure. */
  private pipeWritable = true;
  /** `send` returned false, so a `drained` event is due. */
  private sendRejected = false;
  /** Output has no length prefixes. */
  private unframed = false;
  private paused = false;
  private delivering = false;
  /** Whether this side has half-closed, and whether the FIN was passed to the pipe. */
  private localEnded = false;
  private endSent = false;
  /** Whether the other end has half-closed, and whether the owner was notified. */
  private remoteEnded = false;
  private endNotified = false;
  /** No further events are delivered. */
  private finished = false;
  private readonly deliverRest = (): void => this.deliver();

  /** @param accepting true for an accepted connection, which is already established. */
  constructor(pipe: BytePipe, accepting: boolean, options: WireStreamOptions) {
    const { protocol, remote, limits, budget } = options;
    this.contained = options.contained;
    this.refusalOf = options.refusal;
    this.pipe = pipe;
    this.protocol = protocol;
    this.remote = remote;
    this.subject = options.subject;
    this.limits = limits;
    this.isUp = accepting;
    this.reader = new WireReader(protocol, accepting, budget);
    this.sentBytesMax = sentBytesMax(protocol, accepting);
  }

  accept(events: AcceptedEvents): void {
    const failed = (): void => this.closeWithProtocolError("the server failed to handle a request");
    const guard = (event: () => void): void => contain(this, event, failed);
    this.accepted = {
      frame: (frame) => guard(() => events.frame(frame)),
      drained: () => guard(() => events.drained()),
      ended: () => guard(() => events.ended()),
      closed: (reason, why) => guard(() => events.closed(reason, why)),
      word: (word) => guard(() => (events.word === undefined ? this.close() : events.word(word))),
    };
  }

  refusal(needs: Permission): string | undefined {
    return this.refusalOf?.(needs);
  }

  report(error: unknown): void {
    if (this.contained === undefined) throw error;
    this.contained(error);
  }

  dial(events: OutboundEvents): void {
    this.outbound = events;
  }

  get isFinished(): boolean {
    return this.finished;
  }

  /** Whether we are waiting for the peer's first frame, or for the rest of a frame. */
  get isWaiting(): boolean {
    return !this.finished && !this.paused && !this.remoteEnded && this.reader.isWaiting;
  }

  send(first: Uint8Array, rest: readonly Uint8Array[] = noPieces): boolean {
    // Frames sent on a closed connection are lost, just as if it had closed a moment later.
    if (this.finished || this.localEnded) return true;
    let bytes = first.length;
    for (const piece of rest) bytes += piece.length;
    if (bytes > this.sentBytesMax && !this.unframed) {
      const why = `this side sends a frame of ${bytes} bytes, and ${this.protocol.name} allows ${this.sentBytesMax}`;
      this.pipe.soon(() => this.closeWithProtocolError(why));
      return true;
    }
    const full =
      this.queued + bytes > this.limits.bufferBytesMax || this.queue.length >= this.limits.bufferFramesMax;
    // Accept a frame larger than the whole buffer if the queue is empty; otherwise it could never be sent.
    if (full && this.queue.length > 0) {
      this.sendRejected = true;
      return false;
    }
    this.enqueue(this.unframed ? [first, ...rest] : this.withLength(bytes, first, rest), bytes);
    return true;
  }

  sendWord(word: string): void {
    assert(
      this.protocol.words?.includes(word) === true,
      "a four-letter command is one that the protocol defines",
    );
    this.unframed = true;
    this.reader.readUnframed();
    this.enqueue([Uint8Array.from(word, (letter) => letter.charCodeAt(0))], word.length);
  }

  queuedBytes(): number {
    return this.queued;
  }

  pause(): void {
    if (this.paused || this.finished) return;
    this.paused = true;
    this.pipe.pause();
  }

  resume(): void {
    if (!this.paused || this.finished) return;
    this.paused = false;
    this.pipe.resume();
    if (!this.delivering) this.pipe.soon(this.deliverRest);
  }

  end(): void {
    if (this.finished || this.localEnded) return;
    this.localEnded = true;
    this.flush();
  }

  close(): void {
    if (this.finished) return;
    this.finished = true;
    this.reader.release();
    if (!this.isUp) return this.pipe.reset();
    if (this.paused) this.pipe.resume();
    // Flush queued frames before closing, regardless of backpressure.
    if (this.queue.length > 0) this.pipe.write(this.queue.flatMap(({ pieces }) => pieces));
    this.drop();
    this.pipe.close();
  }

  opened(): void {
    if (this.finished) return;
    this.isUp = true;
    this.pipe.turn();
    this.outbound?.opened();
    this.flush();
  }

  receive(chunk: Uint8Array): void {
    if (this.finished) return;
    this.reader.feed(chunk);
    this.deliver();
    if (this.outbound !== undefined && this.isWaiting) this.progress();
  }

  progress(): void {
    if (this.finished) return;
    this.pipe.turn();
    this.outbound?.progress?.();
  }

  writable(): void {
    this.pipeWritable = true;
    if (this.finished) return;
    this.flush();
    if (!this.sendRejected || this.queued * 2 > this.limits.bufferBytesMax) return;
    this.sendRejected = false;
    this.pipe.turn();
    this.events?.drained();
  }

  ended(): void {
    if (!this.isUp) {
      // The FIN arrived during the handshake.
      this.pipe.reset();
      return this.lost("protocol", "the other end hung up before the connection was up: does it speak TLS?");
    }
    this.remoteEnded = true;
    this.deliver();
  }

  lost(reason: CloseReason, why?: string): void {
    if (this.finished) return;
    this.finished = true;
    this.reader.release();
    this.drop();
    this.pipe.turn();
    this.events?.closed(reason, why);
  }

  private get events(): AcceptedEvents | OutboundEvents | undefined {
    return this.accepted ?? this.outbound;
  }

  private enqueue(pieces: readonly Uint8Array[], bytes: number): void {
    if (this.isUp && this.pipeWritable && this.queue.length === 0 && !this.finished) {
      this.pipeWritable = this.pipe.write(pieces);
      return;
    }
    this.queue.push({ pieces, bytes });
    this.queued += bytes;
    this.flush();
  }

  private withLength(bytes: number, first: Uint8Array, rest: readonly Uint8Array[]): readonly Uint8Array[] {
    const isCopied = first.length <= copiedBytesMax;
    const from = this.slabFilled;
    const end = from + lengthBytes + (isCopied ? first.length : 0);
    if (end > this.slab.length) {
      this.slab = new Uint8Array(slabBytes);
      this.slabFilled = 0;
      return this.withLength(bytes, first, rest);
    }
    const { slab } = this;
    putU32(slab, from, bytes);
    if (isCopied) slab.set(first, from + lengthBytes);
    this.slabFilled = end;
    const start = slab.subarray(from, end);
    if (!isCopied) return [start, first, ...rest];
    // A spread allocates several times the memory of a literal.
    if (rest.length > 1) return [start, ...rest];
    return rest[0] === undefined ? [start] : [start, rest[0]];
  }

  private flush(): void {
    if (!this.isUp || this.finished) return;
    let sent = 0;
    for (const { pieces, bytes } of this.queue) {
      if (!this.pipeWritable) break;
      this.queued -= bytes;
      this.pipeWritable = this.pipe.write(pieces);
      sent += 1;
    }
    if (sent > 0) this.queue = this.queue.slice(sent);
    if (this.queue.length > 0 || !this.localEnded || this.endSent) return;
    this.endSent = true;
    this.pipe.end();
  }

  private drop(): void {
    this.queue = [];
    this.queued = 0;
  }

  /** Delivers buffered frames to the owner until it pauses, or the pipe yields. */
  private deliver(): void {
    if (this.delivering) return;
    this.delivering = true;
    let isYielding = false;
    while (!this.paused && !this.finished) {
      isYielding = this.pipe.yields?.(this.deliverRest) === true;
      if (isYielding) break;
      const frame = this.reader.next();
      if (frame === undefined) break;
      this.pipe.turn();
      this.events?.frame(frame);
    }
    this.delivering = false;
    if (this.paused || this.finished || isYielding) return;
    const { fault, word } = this.reader;
    if (fault !== undefined) return this.closeWithProtocolError(fault);
    if (word !== undefined && !this.unframed) {
      this.unframed = true;
      this.pipe.turn();
      if (this.accepted?.word === undefined) this.close();
      else this.accepted.word(word);
    }
    if (this.remoteEnded && !this.endNotified && !this.paused && !this.finished) this.notifyEnd();
  }

  private notifyEnd(): void {
    this.endNotified = true;
    this.pipe.turn();
    if (this.accepted !== undefined && !this.localEnded) return this.accepted.ended();
    const { events } = this;
    this.close();
    events?.closed("closed");
  }

  /** Closes the connection after a protocol violation by either side. Queued frames are still flushed. */
  private closeWithProtocolError(why: string): void {
    if (this.finished) return;
    this.close();
    this.pipe.turn();
    this.events?.closed("protocol", why);
  }
}

const emptyBuffer: Uint8Array = new Uint8Array(0);
const noPieces: readonly Uint8Array[] = [];
