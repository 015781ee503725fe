import type * as net from "node:net";
import { getU32, putU32 } from "../../../core/base/bytes.ts";
import { type CloseReason, frameBytesMax } from "../../../core/io/network.ts";
import { PartialFrame } from "../../../core/wire/partial-frame.ts";
import type { Duplex, OutgoingFrame } from "./frame-stream.ts";

/**
 * Framing on a socket after the greeting: a 32-bit big-endian length, then the bytes. Two impossible lengths
 * are markers, for a graceful close and for a protocol error by the remote end. A connection that ends
 * without a marker has lost its process.
 */
const lengthBytes = 4;
const endMarker = 0xffff_fffe;
const errorMarker = 0xffff_ffff;

/** Frames up to this size are coalesced, because one buffer is cheaper to write than many small ones. */
const copiedBytesMax = 4_096;
/** How long a closing connection may stall, with unsent bytes or without a reply, before it is destroyed. */
const endMsMax = 1_000;

/** The writing side of a socket. */
export class SocketDuplex implements Duplex {
  private readonly socket: net.Socket;
  /** Whether `cancel` sends the error marker to the remote end. */
  private readonly notifiesOnError: boolean;

  constructor(socket: net.Socket, notifiesOnError: boolean) {
    this.socket = socket;
    this.notifiesOnError = notifiesOnError;
  }

  write(frames: readonly OutgoingFrame[], done: () => void): void {
    const { socket } = this;
    const parts = partsOf(frames);
    const last = parts.pop();
    if (last === undefined) return;
    if (parts.length === 0) return void socket.write(last, done);
    socket.cork();
    for (const part of parts) socket.write(part);
    socket.write(last, done);
    socket.uncork();
  }

  end(): void {
    this.endWith(endMarker);
  }

  cancel(): void {
    if (this.notifiesOnError) this.endWith(errorMarker);
    else this.socket.destroy();
  }

  private endWith(marker: number): void {
    const { socket } = this;
    const bytes = new Uint8Array(lengthBytes);
    putU32(bytes, 0, marker);
    endSocket(socket, bytes);
  }
}

/** Closes a socket gracefully, and destroys it if it stalls. */
export function endSocket(socket: net.Socket, last?: Uint8Array): void {
  if (last === undefined) socket.end();
  else socket.end(last);
  let waiting = socket.writableLength;
  const timer = setInterval(() => {
    if (socket.writableLength < waiting) waiting = socket.writableLength;
    else socket.destroy();
  }, endMsMax);
  socket.once("close", () => clearInterval(timer));
}

/** The buffers to write: small pieces are coalesced, and large ones are passed without copying. */
function partsOf(frames: readonly OutgoingFrame[]): Uint8Array[] {
  let copied = 0;
  for (const { first, rest } of frames) {
    copied += lengthBytes + copiedOf(first);
    for (const piece of rest) copied += copiedOf(piece);
  }
  const small = Buffer.allocUnsafe(copied);
  const parts: Uint8Array[] = [];
  let from = 0;
  let at = 0;
  for (const { first, rest, bytes } of frames) {
    putU32(small, at, bytes);
    at += lengthBytes;
    for (let n = -1; n < rest.length; n++) {
      const piece = n < 0 ? first : (rest[n] as Uint8Array);
      if (piece.length <= copiedBytesMax) {
        small.set(piece, at);
        at += piece.length;
        continue;
      }
      if (at > from) parts.push(small.subarray(from, at));
      parts.push(piece);
      from = at;
    }
  }
  if (at > from) parts.push(from === 0 ? small : small.subarray(from, at));
  return parts;
}

function copiedOf({ length }: Uint8Array): number {
  return length <= copiedBytesMax ? length : 0;
}

/**
 * The result of parsing a chunk: more may follow, the remote end closed, or the input is not a valid frame.
 */
export type Parsed = "more" | "left" | "broken";

/** A memory budget for partly received input, shared by the connections of a port. */
export class IncomingBudget {
  private left: number;
  private readonly parent: IncomingBudget | undefined;

  /** @param parent an enclosing budget, which is charged too. */
  constructor(bytes: number, parent?: IncomingBudget) {
    this.left = bytes;
    this.parent = parent;
  }

  get available(): number {
    return this.left;
  }

  /** @returns whether the bytes were available. */
  take(bytes: number): boolean {
    if (bytes > this.left || this.parent?.take(bytes) === false) return false;
    this.left -= bytes;
    return true;
  }

  release(bytes: number): void {
    this.left += bytes;
    this.parent?.release(bytes);
  }
}

export interface ParserLimits {
  readonly budget: IncomingBudget;
  /** The size limit of the first frame, before the sender has identified itself. */
  readonly firstBytesMax: number;
  /** Called when a frame exceeds the budget, which ends its connection. */
  onBudgetExceeded(): void;
}

/** Splits a connection's bytes into frames. */
export class FrameParser {
  private readonly take: (frame: Uint8Array) => void;
  private readonly limits: ParserLimits | undefined;
  private bytesMax: number;
  private readonly length = new Uint8Array(lengthBytes);
  private lengthFilled = 0;
  private partial: PartialFrame | undefined;
  /** Total bytes received, now and at the last stall check. */
  private received = 0;
  private receivedBefore = 0;
  /** Why the connection ended. No input is accepted afterwards. */
  private ending: CloseReason | undefined;

  /** @param take receives each frame. Its exceptions are not handled here. */
  constructor(take: (frame: Uint8Array) => void, limits?: ParserLimits) {
    this.take = take;
    this.limits = limits;
    this.bytesMax = limits?.firstBytesMax ?? frameBytesMax;
  }

  /** The close reason, once the connection has ended. */
  get reason(): CloseReason {
    return this.ending ?? "reset";
  }

  /** Whether a part of a frame has arrived. */
  get isWithinFrame(): boolean {
    return this.partial !== undefined;
  }

  /** @param chunk is owned by the parser from now on: frames that it contains entirely are views into it. */
  push(chunk: Uint8Array): Parsed {
    let at = 0;
    this.received += chunk.length;
    while (at < chunk.length) {
      if (this.ending !== undefined) return "left";
      const next = this.partial === undefined ? this.begin(chunk, at) : this.fill(this.partial, chunk, at);
      if (next < 0) {
        this.ending = "protocol";
        this.release();
        return "broken";
      }
      at = next;
    }
    return this.ending === undefined ? "more" : "left";
  }

  /** Abandons a partly received frame if nothing has arrived since the last call. @returns whether it did. */
  abortIfStalled(): boolean {
    const still = this.partial !== undefined && this.received === this.receivedBefore;
    this.receivedBefore = this.received;
    if (!still) return false;
    this.ending = "timeout";
    this.release();
    return true;
  }

  /** Discards the partly received frame. */
  release(): void {
    this.partial?.release();
    this.partial = undefined;
  }

  /** @returns the next offset in the chunk; -1 if the budget is exhausted. */
  private fill(partial: PartialFrame, chunk: Uint8Array, at: number): number {
    const end = partial.add(chunk, at);
    if (end < 0) this.limits?.onBudgetExceeded();
    const frame = partial.complete;
    if (frame !== undefined) {
      this.release();
      this.give(frame);
    }
    return end;
  }

  private begin(chunk: Uint8Array, from: number): number {
    let at = from;
    while (this.lengthFilled < lengthBytes && at < chunk.length)
      this.length[this.lengthFilled++] = chunk[at++] as number;
    if (this.lengthFilled < lengthBytes) return at;
    this.lengthFilled = 0;
    const length = getU32(this.length, 0);
    if (length >= endMarker) {
      this.ending = length === endMarker ? "closed" : "protocol";
      return at;
    }
    if (length > this.bytesMax) return -1;
    if (length <= chunk.length - at) {
      // A plain Uint8Array: a Buffer's `slice` does not copy.
      this.give(new Uint8Array(chunk.buffer, chunk.byteOffset + at, length));
      return at + length;
    }
    this.partial = new PartialFrame(length, this.limits?.budget);
    return at;
  }

  private give(frame: Uint8Array): void {
    this.bytesMax = frameBytesMax;
    this.take(frame);
  }
}
