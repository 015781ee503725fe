import { getU32 } from "../base/bytes.ts";
import type { WireProtocol } from "../io/wire.ts";
import { PartialFrame, type ReadBudget } from "./partial-frame.ts";

const lengthBytes = 4;

/** The size limit for frames sent by the server or by the client. */
export function sentBytesMax({ frameBytesMax, answerBytesMax }: WireProtocol, byServer: boolean): number {
  return byServer ? (answerBytesMax ?? frameBytesMax) : frameBytesMax;
}

/**
 * Splits a byte stream into frames, one per call, so that the caller can pause between any two. Memory grows
 * with the bytes received, not with the length that a frame claims.
 */
export class WireReader {
  /** The protocol error, if any. Reading stops after one. */
  fault: string | undefined;
  /** The four-letter command received instead of the first frame, if any. Reading stops after one. */
  word: string | undefined;
  private readonly protocol: WireProtocol;
  private readonly budget: ReadBudget | undefined;
  /** The limit for all frames but the first. */
  private readonly frameBytesMax: number;
  private bytesMax: number;
  private words: readonly string[];
  private unframed = false;
  private started = false;
  private chunks: Uint8Array[] = [];
  /** The read offset in the first chunk. */
  private at = 0;
  private readonly length = new Uint8Array(lengthBytes);
  private lengthFilled = 0;
  private partial: PartialFrame | undefined;

  /**
   * @param accepting true on the server side, where the peer must start with a four-letter command or a small
   * frame.
   */
  constructor(protocol: WireProtocol, accepting: boolean, budget?: ReadBudget) {
    this.protocol = protocol;
    this.budget = budget;
    this.frameBytesMax = sentBytesMax(protocol, !accepting);
    this.bytesMax = accepting ? protocol.firstFrameBytesMax : this.frameBytesMax;
    this.words = accepting ? (protocol.words ?? []) : [];
  }

  /** Whether the first frame is still outstanding, or a frame is partially received. */
  get isWaiting(): boolean {
    if (this.fault !== undefined || this.word !== undefined) return false;
    return !this.started || this.partial !== undefined || this.lengthFilled > 0;
  }

  /** Switches to unframed input: each chunk is returned as is. */
  readUnframed(): void {
    this.unframed = true;
  }

  /**
   * @param chunk is owned by the reader from now on. Frames that lie entirely within it are returned as
   * views.
   */
  feed(chunk: Uint8Array): void {
    if (chunk.length > 0 && this.fault === undefined && this.word === undefined) this.chunks.push(chunk);
  }

  /** @returns the next frame; undefined when more bytes are needed, or when `fault` or `word` is set. */
  next(): Uint8Array | undefined {
    for (let chunk = this.chunks[0]; chunk !== undefined; chunk = this.chunks[0]) {
      const frame = this.read(chunk);
      if (this.fault !== undefined || this.word !== undefined) this.release();
      else if (this.at === chunk.length) {
        this.chunks.shift();
        this.at = 0;
      }
      if (frame !== undefined) return frame;
    }
    return undefined;
  }

  /** Discards all buffered input. */
  release(): void {
    this.chunks = [];
    this.at = 0;
    this.partial?.release();
    this.partial = undefined;
  }

  private read(chunk: Uint8Array): Uint8Array | undefined {
    if (this.unframed) {
      this.at = chunk.length;
      return chunk;
    }
    return this.partial === undefined ? this.begin(chunk) : this.fill(this.partial, chunk);
  }

  private begin(chunk: Uint8Array): Uint8Array | undefined {
    while (this.lengthFilled < lengthBytes && this.at < chunk.length)
      this.length[this.lengthFilled++] = chunk[this.at++] as number;
    if (this.lengthFilled < lengthBytes) return undefined;
    this.lengthFilled = 0;
    const bytes = getU32(this.length, 0);
    if (bytes > this.bytesMax) {
      this.handleInvalidLength(bytes);
      return undefined;
    }
    this.words = [];
    if (bytes <= chunk.length - this.at) {
      // A plain Uint8Array: a Buffer's `slice` does not copy.
      const frame = new Uint8Array(chunk.buffer, chunk.byteOffset + this.at, bytes);
      this.at += bytes;
      return this.completeFrame(frame);
    }
    this.partial = new PartialFrame(bytes, this.budget);
    return undefined;
  }

  /** Handles an oversized length prefix, which may in fact be a four-letter command. */
  private handleInvalidLength(bytes: number): void {
    const letters = String.fromCharCode(...this.length);
    this.word = this.words.find((word) => word === letters);
    if (this.word !== undefined) return;
    const which = this.bytesMax === this.frameBytesMax ? "a frame" : "a first frame";
    const shown = /^[ -~]{4}$/.test(letters) ? ` ("${letters}")` : "";
    this.fault = `${which} of ${bytes} bytes${shown}, and ${this.protocol.name} allows ${this.bytesMax}`;
  }

  private fill(partial: PartialFrame, chunk: Uint8Array): Uint8Array | undefined {
    const end = partial.add(chunk, this.at);
    if (end < 0) {
      this.fault = "no memory for its frame: partial frames of other connections have used up the budget";
      return undefined;
    }
    this.at = end;
    const frame = partial.complete;
    if (frame === undefined) return undefined;
    partial.release();
    this.partial = undefined;
    return this.completeFrame(frame);
  }

  private completeFrame(frame: Uint8Array): Uint8Array {
    this.started = true;
    this.bytesMax = this.frameBytesMax;
    return frame;
  }
}
