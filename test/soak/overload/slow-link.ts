import type { Socket } from "node:net";
import { kibibyte, mebibyte } from "#core/base/units";
import { slowBytesPerSecond } from "./basics.ts";

const oneWayMs = 25;
const pumpIntervalMs = 4;
const packetBytes = 1_460;
/** A sender is paused while this much of its data waits. */
const queuedBytesMax = 128 * kibibyte;

/** One direction of a connection. */
interface Flow {
  readonly from: Socket;
  readonly to: Socket;
  readonly queue: Buffer[];
  queuedBytes: number;
  /** What has been sent, and when it arrives. */
  readonly inTransit: { readonly at: number; arrive(): void }[];
  hasEnded: boolean;
}

/** One direction of a link of 10 Mbit/s. Its connections take turns. */
export class SlowLink {
  /** Carried so far. */
  bytes = 0;
  private readonly isLimited: () => boolean;
  private readonly flows = new Set<Flow>();
  private readonly timer = setInterval(() => this.pump(), pumpIntervalMs);
  private creditBytes = 0;
  private pumpedAt = performance.now();
  private pausedAt = 0;

  constructor(isLimited: () => boolean) {
    this.isLimited = isLimited;
  }

  carry(from: Socket, to: Socket): void {
    const flow: Flow = { from, to, queue: [], queuedBytes: 0, inTransit: [], hasEnded: false };
    this.flows.add(flow);
    from.on("data", (chunk: Buffer) => {
      flow.queue.push(chunk);
      flow.queuedBytes += chunk.length;
      if (!this.isLimited()) this.pump();
      else if (flow.queuedBytes >= queuedBytesMax) {
        from.pause();
        this.pausedAt = performance.now();
      }
    });
    from.on("end", () => {
      flow.hasEnded = true;
    });
    from.on("error", () => to.destroy());
    to.on("close", () => this.flows.delete(flow));
  }

  close(): void {
    clearInterval(this.timer);
    for (const { from, to } of this.flows) for (const socket of [from, to]) socket.destroy();
  }

  private pump(): void {
    const now = performance.now();
    const earned = this.creditBytes + ((now - this.pumpedAt) * slowBytesPerSecond) / 1_000;
    this.creditBytes = this.isLimited()
      ? Math.min(earned, slowBytesPerSecond / 10)
      : Number.POSITIVE_INFINITY;
    this.pumpedAt = now;
    const flows = [...this.flows];
    while (this.creditBytes > 0) {
      const ready = flows.filter(({ queue, to }) => queue.length > 0 && to.writableLength < mebibyte);
      if (ready.length === 0) break;
      for (const flow of ready)
        this.send(flow, Math.max(packetBytes, Math.floor(this.creditBytes / ready.length)));
    }
    // An idle link saves nothing up. A busy one may make up for a late timer.
    if (now - this.pausedAt > 200 && flows.every(({ queuedBytes }) => queuedBytes === 0))
      this.creditBytes = Math.min(this.creditBytes, 2 * packetBytes);
    for (const flow of flows) this.deliver(flow);
  }

  private send(flow: Flow, bytesMax: number): void {
    const chunk = flow.queue.shift() as Buffer;
    const part = chunk.subarray(0, Math.min(bytesMax, chunk.length));
    if (part.length < chunk.length) flow.queue.unshift(chunk.subarray(part.length));
    flow.queuedBytes -= part.length;
    this.creditBytes -= part.length;
    this.bytes += part.length;
    this.transmit(flow, () => flow.to.write(part));
  }

  private transmit(flow: Flow, arrive: () => void): void {
    flow.inTransit.push({ at: performance.now() + (this.isLimited() ? oneWayMs : 0), arrive });
  }

  private deliver(flow: Flow): void {
    if (flow.queuedBytes < queuedBytesMax) flow.from.resume();
    if (flow.hasEnded && flow.queuedBytes === 0) {
      flow.hasEnded = false;
      this.transmit(flow, () => flow.to.end());
    }
    while ((flow.inTransit[0]?.at ?? Number.POSITIVE_INFINITY) <= performance.now())
      flow.inTransit.shift()?.arrive();
  }
}
