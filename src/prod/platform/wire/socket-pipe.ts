import type * as net from "node:net";
import type { Micros } from "../../../core/base/units.ts";
import type { BytePipe, PipeEvents } from "../../../core/wire/wire-stream.ts";
import { hostMicros, type Turns } from "../process/turn.ts";
import { closeReasonOf } from "./dialled.ts";

/** TCP keepalive detects a remote machine that died without closing the connection. */
const keepAliveMs = 30_000;
/** After we close a connection: how long it may stall, and how long closing may take in total. */
const stallMsMax = 5_000;
const closingMsMax = 60_000;
/** Bytes buffered per socket. A few large writes are cheaper than many small ones. */
const socketBytesMax = 256 * 1_024;
/** Pieces up to this size are coalesced, because one buffer is cheaper to write than many small ones. */
const copiedBytesMax = 4_096;
/** The sizes of write buffers that are worth reusing. Node.js takes smaller ones from a pool. */
const reusedBytesMin = 4_096;
const reusedBytesMax = 2 * socketBytesMax;

/** A byte pipe over a socket. */
export class SocketPipe implements BytePipe {
  /** Total bytes received. */
  received = 0;
  private socket: net.Socket;
  private readonly turns: Turns;
  /** The writes of this turn, which are flushed together. */
  private pieces: Uint8Array[] = [];
  private bytes = 0;
  private readonly timeSlice: Micros;
  /** The time spent on input since the pipe last yielded to the event loop. */
  private busyTime: Micros = 0;
  /** Set while input is being handled. */
  private busySince: Micros | undefined;
  /** The first frame is always delivered, so that a timer that is due sees that the client is alive. */
  private isFirstFrame = false;
  private isYielding = false;
  private isPaused = false;

  /**
   * @param socket must allow half-open connections.
   * @param timeSlice after it has spent this long on input, timers and other sockets run. Node.js would otherwise
   * deliver up to 2 MiB at once.
   */
  constructor(socket: net.Socket, turns: Turns, timeSlice: Micros = Number.POSITIVE_INFINITY) {
    this.socket = socket;
    this.turns = turns;
    this.timeSlice = timeSlice;
  }

  /** Forwards the socket's events. @param socket replaces the first one, which it encrypts. */
  attach(events: PipeEvents, socket: net.Socket = this.socket): void {
    this.socket = socket;
    let loss: NodeJS.ErrnoException | undefined;
    socket.setKeepAlive(true, keepAliveMs);
    socket.on("data", (chunk: Uint8Array) => {
      this.received += chunk.length;
      this.timed(() => events.receive(chunk));
    });
    socket.on("drain", () => events.writable());
    socket.on("end", () => events.ended());
    socket.on("error", (error) => {
      loss = error;
    });
    socket.on("close", () => events.lost(isTlsFault(loss) ? "protocol" : closeReasonOf(loss), loss?.message));
  }

  private timed(handleInput: () => void): void {
    const startedAt = hostMicros();
    this.busySince = startedAt;
    this.isFirstFrame = true;
    handleInput();
    this.busySince = undefined;
    this.busyTime += hostMicros() - startedAt;
  }

  yields(deliver: () => void): boolean {
    if (this.isYielding || this.busySince === undefined) return this.isYielding;
    const hasTime = this.isFirstFrame || this.busyTime + hostMicros() - this.busySince <= this.timeSlice;
    this.isFirstFrame = false;
    if (hasTime) return false;
    this.isYielding = true;
    this.socket.pause();
    setImmediate(() => {
      this.isYielding = false;
      this.busyTime = 0;
      if (!this.isPaused) this.socket.resume();
      this.timed(deliver);
    });
    return true;
  }

  write(pieces: readonly Uint8Array[]): boolean {
    const { socket } = this;
    if (socket.writableEnded || socket.destroyed) return true;
    if (this.pieces.length === 0) process.nextTick(() => this.flush());
    for (const piece of pieces) {
      this.pieces.push(piece);
      this.bytes += piece.length;
    }
    // A socket emits `drain` only if it was full by its own measure, so report full only if it is or our
    // pending bytes will fill it.
    const buffered = socket.writableLength + this.bytes;
    return buffered < socketBytesMax || !(socket.writableNeedDrain || this.bytes >= socketBytesMax);
  }

  private flush(): void {
    const { socket, pieces } = this;
    if (pieces.length === 0) return;
    this.pieces = [];
    this.bytes = 0;
    if (socket.writableEnded || socket.destroyed) return;
    const buffer = takeBuffer(copiedBytesOf(pieces));
    socket.cork();
    for (const part of coalesce(pieces, buffer)) socket.write(part);
    socket.uncork();
    // Usually the kernel has taken all bytes by now.
    if (socket.writableLength === 0) keepBuffer(buffer);
  }

  end(): void {
    this.flush();
    this.socket.end();
  }

  close(): void {
    const { socket } = this;
    if (socket.destroyed) return;
    this.flush();
    // Discard input: closing with unread bytes sends a reset, which drops data that the remote end has not
    // read yet.
    socket.removeAllListeners("data").resume();
    socket.end();
    socket.setTimeout(stallMsMax, () => socket.destroy());
    const timer = setTimeout(() => socket.destroy(), closingMsMax).unref();
    socket.once("close", () => clearTimeout(timer));
  }

  reset(): void {
    this.socket.destroy();
  }

  pause(): void {
    this.isPaused = true;
    this.socket.pause();
  }

  resume(): void {
    this.isPaused = false;
    if (!this.isYielding) this.socket.resume();
  }

  soon(run: () => void): void {
    process.nextTick(() => this.timed(run));
  }

  turn(): void {
    this.turns.enter();
  }
}

/**
 * A buffer that no socket is using. V8 counts new buffers towards its next full collection, and with one for every
 * write those took up to a third of a busy client's CPU time.
 */
let spare: Buffer | undefined;

/** @returns a buffer of at least this size. */
function takeBuffer(bytes: number): Buffer {
  const buffer = spare;
  if (bytes < reusedBytesMin || buffer === undefined || buffer.length < bytes)
    return Buffer.allocUnsafe(bytes);
  spare = undefined;
  return buffer;
}

function keepBuffer(buffer: Buffer): void {
  const { length } = buffer;
  if (length >= (spare?.length ?? reusedBytesMin) && length <= reusedBytesMax) spare = buffer;
}

function copiedBytesOf(pieces: readonly Uint8Array[]): number {
  let copied = 0;
  for (const { length } of pieces) if (length <= copiedBytesMax) copied += length;
  return copied;
}

/** Coalesces small pieces in `small`, and passes large ones without copying. */
function coalesce(pieces: readonly Uint8Array[], small: Buffer): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let from = 0;
  let at = 0;
  for (const piece of pieces) {
    if (piece.length <= copiedBytesMax) {
      small.set(piece, at);
      at += piece.length;
      continue;
    }
    if (at > from) parts.push(small.subarray(from, at));
    parts.push(piece);
    from = at;
  }
  if (at > from) parts.push(small.subarray(from, at));
  return parts;
}

/** Whether the error comes from TLS. System error codes have a different format. */
function isTlsFault(error: NodeJS.ErrnoException | undefined): boolean {
  const code = error?.code ?? "EPIPE";
  return code === "EPROTO" || !/^(E[A-Z0-9]+|EAI_[A-Z]+)$/.test(code);
}
