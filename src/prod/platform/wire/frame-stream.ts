import {
  type CloseReason,
  type Connection,
  type ConnectionEvents,
  frameBytesMax,
  type Service,
} from "../../../core/io/network.ts";
import type { Turns } from "../process/turn.ts";

/** An outgoing frame, as consecutive pieces. */
export interface OutgoingFrame {
  readonly first: Uint8Array;
  readonly rest: readonly Uint8Array[];
  /** The total size of all pieces. */
  readonly bytes: number;
}

export function outgoing(first: Uint8Array, rest: readonly Uint8Array[] = []): OutgoingFrame {
  let bytes = first.length;
  for (const piece of rest) bytes += piece.length;
  return { first, rest, bytes };
}

/** The writing side of a frame transport: a socket or a gRPC stream. */
export interface Duplex {
  /** `done` is called once the bytes reach the kernel. */
  write(frames: readonly OutgoingFrame[], done: () => void): void;
  /** Closes this side gracefully. */
  end(): void;
  /** Aborts the stream. */
  cancel(): void;
}

/** Limits on a connection's unsent data. */
export interface BufferLimits {
  readonly bufferBytesMax: number;
  readonly bufferFramesMax: number;
}

export const bufferLimits: { readonly [service in Service]: BufferLimits } = {
  "peer-control": { bufferBytesMax: 1 << 20, bufferFramesMax: 4_096 },
  "peer-bulk": { bufferBytesMax: 16 << 20, bufferFramesMax: 16_384 },
  "peer-channel": { bufferBytesMax: 16 << 20, bufferFramesMax: 16_384 },
  client: { bufferBytesMax: 4 << 20, bufferFramesMax: 4_096 },
};

/** Frame bytes in one write. A larger frame is written alone. */
const writeBytesMax = 256 * 1_024;

/**
 * A connection over a socket or a gRPC stream. Frames queued in one turn go out in one write. More frames
 * accumulate while it is in flight, so load produces larger writes instead of more of them.
 */
export class FrameStream implements Connection {
  private readonly limits: BufferLimits;
  private readonly turns: Turns;
  private duplex: Duplex | undefined;
  private events: ConnectionEvents | undefined;
  private queue: OutgoingFrame[] = [];
  private queued = 0;
  private writing = false;
  private refused = false;
  private ready = false;
  private scheduled = false;
  private ended = false;
  private readonly reportsParts: boolean;

  /** @param reportsParts whether the arrival of a part of a frame is reported as `progress`. */
  constructor(turns: Turns, limits: BufferLimits, reportsParts = false) {
    this.reportsParts = reportsParts;
    this.turns = turns;
    this.limits = limits;
  }

  attach(duplex: Duplex, events: ConnectionEvents): void {
    this.duplex = duplex;
    this.events = events;
  }

  /** The connection is established: sends what was queued. */
  start(): void {
    this.ready = true;
    this.schedule();
  }

  send(first: Uint8Array, rest: readonly Uint8Array[] = []): boolean {
    // Frames sent on a closed connection are dropped, just as if it had closed a moment later.
    if (this.ended) return true;
    const frame = outgoing(first, rest);
    if (frame.bytes > frameBytesMax) {
      process.nextTick(() => this.finish("protocol", true));
      return true;
    }
    const { bufferBytesMax, bufferFramesMax } = this.limits;
    const full = this.queued + frame.bytes > bufferBytesMax || this.queue.length >= bufferFramesMax;
    // Accept a frame that is larger than the buffer if the queue is empty. Otherwise it could never be sent.
    if (full && this.queue.length > 0) {
      this.refused = true;
      return false;
    }
    this.queue.push(frame);
    this.queued += frame.bytes;
    this.schedule();
    return true;
  }

  queuedBytes(): number {
    return this.queued;
  }

  close(): void {
    if (this.ended) return;
    this.ended = true;
    if (!this.ready) {
      this.duplex?.cancel();
      return;
    }
    // Flush queued frames before closing.
    while (this.queue.length > 0) this.writeBatch(() => undefined);
    this.duplex?.end();
  }

  get isEnded(): boolean {
    return this.ended;
  }

  opened(): void {
    if (this.ended) return;
    this.start();
    this.turns.enter();
    this.events?.opened();
  }

  progress(): void {
    if (this.ended) return;
    this.turns.enter();
    this.events?.progress?.();
  }

  receiving(): void {
    if (this.reportsParts) this.progress();
  }

  receive(frame: Uint8Array): void {
    if (this.ended) return;
    this.turns.enter();
    this.events?.frame(frame);
  }

  /** Emits the final `closed` event, once. */
  finish(reason: CloseReason, cancel = false): void {
    if (this.ended) return;
    this.ended = true;
    this.queue = [];
    this.queued = 0;
    if (cancel) this.duplex?.cancel();
    this.turns.enter();
    this.events?.closed(reason);
  }

  private schedule(): void {
    if (this.scheduled || this.writing || !this.ready || this.queue.length === 0) return;
    this.scheduled = true;
    process.nextTick(this.flush);
  }

  private readonly flush = (): void => {
    this.scheduled = false;
    if (this.writing || this.ended || this.queue.length === 0) return;
    this.writing = true;
    this.writeBatch(this.written);
  };

  private readonly written = (): void => {
    this.writing = false;
    if (this.ended) return;
    this.flush();
    if (!this.refused) return;
    this.refused = false;
    this.turns.enter();
    this.events?.drained();
  };

  /**
   * Only one write is in flight. We wait for its callback, which is stricter than the return value of
   * `write()`.
   */
  private writeBatch(done: () => void): void {
    let count = 0;
    let bytes = 0;
    while (count < this.queue.length) {
      const frame = this.queue[count] as OutgoingFrame;
      if (count > 0 && bytes + frame.bytes > writeBytesMax) break;
      bytes += frame.bytes;
      count += 1;
    }
    const batch = count === this.queue.length ? this.queue : this.queue.slice(0, count);
    this.queue = count === this.queue.length ? [] : this.queue.slice(count);
    this.queued -= bytes;
    this.duplex?.write(batch, done);
  }
}
