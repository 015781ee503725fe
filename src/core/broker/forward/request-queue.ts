import { type Micros, mebibyte, millisecond, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";

export interface Queued {
  readonly frame: Uint8Array;
  readonly since: Micros;
  /** Its connection is paused while it has many such requests, so it is refused only in an outage. */
  readonly isPaced?: boolean;
}

export interface QueueOwner<Request> {
  /** @returns false if the request, and so all later ones, must wait. */
  dispatch(request: Request): boolean;
  /** The request has waited too long, or the queue is full. */
  refuse(request: Request): void;
  /** Whether requests wait only for the responses to earlier ones. */
  isCongested?(): boolean;
}

/** RocketMQ's producers allow 3 s for a send, including their retries at other groups. */
export const holdTimeMax: Micros = 2 * second;
/** After this long without a request, it is unknown whether an outage has lasted. */
const outageMemory: Micros = 10 * second;
const retryInterval: Micros = 10 * millisecond;
const requestsMax = 16_384;
const bytesMax = 64 * mebibyte;
const turnRequestsMax = 256;
const turnBytesMax = mebibyte;

/** Holds requests in order while leadership changes. In a longer outage it refuses them at once. */
export class RequestQueue<Request extends Queued> {
  private readonly clock: Clock;
  private readonly owner: QueueOwner<Request>;
  private requests: Request[] = [];
  private bytes = 0;
  private outage: { readonly since: Micros; seenAt: Micros } | undefined;
  private timer: Timer | undefined;
  private isAdvancing = false;

  constructor(clock: Clock, owner: QueueOwner<Request>) {
    this.clock = clock;
    this.owner = owner;
  }

  get isEmpty(): boolean {
    return this.requests.length === 0;
  }

  add(request: Request): void {
    const isFull = this.requests.length >= requestsMax || this.bytes >= bytesMax;
    if (isFull && !request.isPaced) return this.owner.refuse(request);
    this.bytes += request.frame.length;
    if (this.requests.push(request) === 1) this.advance();
  }

  /** Takes back requests that were dispatched without any effect. */
  putBack(returned: readonly Request[]): void {
    for (const { frame } of returned) this.bytes += frame.length;
    this.requests = [...returned, ...this.requests];
  }

  /** Waiting is worthwhile again, because the group has a new leader. */
  endOutage(): void {
    this.outage = undefined;
  }

  advance(): void {
    if (this.isAdvancing) return;
    this.isAdvancing = true;
    this.timer?.cancel();
    try {
      const delay = this.dispatchSome();
      if (!this.isEmpty) this.timer = this.clock.at(this.clock.monotonic() + delay, () => this.advance());
    } finally {
      this.isAdvancing = false;
    }
  }

  /** @returns when to continue. */
  private dispatchSome(): Micros {
    for (let count = 0, bytes = 0; count < turnRequestsMax && bytes < turnBytesMax; count++) {
      const request = this.requests[0];
      if (request === undefined) break;
      if (this.owner.dispatch(request)) this.endOutage();
      else if (this.mayWait(request)) return retryInterval;
      else this.owner.refuse(request);
      this.requests.shift();
      this.bytes -= request.frame.length;
      bytes += request.frame.length;
    }
    return 0;
  }

  private mayWait({ since, isPaced }: Request): boolean {
    if (isPaced && this.owner.isCongested?.()) return true;
    const now = this.clock.monotonic();
    if (this.outage === undefined || now - this.outage.seenAt > outageMemory)
      this.outage = { since: now, seenAt: now };
    this.outage.seenAt = now;
    return now - Math.min(since, this.outage.since) < holdTimeMax;
  }

  refuseAll(): void {
    this.timer?.cancel();
    this.bytes = 0;
    for (const request of this.requests.splice(0)) this.owner.refuse(request);
  }
}
