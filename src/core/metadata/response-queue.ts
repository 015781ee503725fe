import { assert } from "../base/assert.ts";
import type { WireConnection } from "../io/wire.ts";

/**
 * The ordered queue of frames for one client. Frames wait here while the connection's send buffer is full.
 */
export class ResponseQueue {
  private readonly socket: Pick<WireConnection, "send">;
  private waiting: Uint8Array[] = [];
  /** Frames that must not be sent before `release`. They follow those in `waiting`. */
  private held: Uint8Array[] = [];
  /** Total size of the waiting and held frames. */
  bytes = 0;
  sent = 0;

  constructor(socket: Pick<WireConnection, "send">) {
    this.socket = socket;
  }

  /** The client is not reading its responses. */
  get blocked(): boolean {
    return this.waiting.length > 0;
  }

  get heldFrames(): number {
    return this.held.length;
  }

  /** Holds back a frame, and every later one, until `release`. */
  hold(frame: Uint8Array): void {
    this.held.push(frame);
    this.bytes += frame.length;
  }

  release(): void {
    if (this.held.length === 0) return;
    for (const frame of this.held.splice(0)) {
      this.bytes -= frame.length;
      this.send(frame);
    }
  }

  send(frame: Uint8Array): void {
    if (this.held.length > 0) return this.hold(frame);
    this.sent += 1;
    if (!this.blocked && this.socket.send(frame)) return;
    this.waiting.push(frame);
    this.bytes += frame.length;
  }

  drained(): void {
    let taken = 0;
    for (const frame of this.waiting) {
      if (!this.socket.send(frame)) break;
      taken += 1;
      this.bytes -= frame.length;
    }
    this.waiting.splice(0, taken);
    assert(
      this.blocked || this.held.length > 0 || this.bytes === 0,
      "an empty response queue counts no bytes",
    );
  }
}
