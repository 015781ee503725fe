import { kibibyte, type Micros, millisecond, second } from "../base/units.ts";

/** For how long a request may queue behind others, beyond the latency of an idle path. */
const queueingDelay: Micros = 200 * millisecond;
/** The window until a queue has been seen. It drains in `queueingDelay` at 10 Mbit/s. */
const initialBytes = 256 * kibibyte;
/** The same if the base latency has recently been short. The window then grows quickly, and many senders together send less. */
const quickInitialBytes = 64 * kibibyte;
/** For this long after that, a longer base latency is attributed to other senders, not to distance. */
const shortBaseMemory: Micros = 60 * second;
const bytesMin = 32 * kibibyte;
/** After this long without requests, the measured rate no longer applies. */
const idleTimeMax: Micros = 2 * second;
/** The base latency is measured again after this many times the target latency. */
const probeIntervalInTargets = 16;

/** What a request costs beside its payload, so that the window also bounds small requests. */
export const requestOverheadBytes = 64;

/** A request in flight. Pass it to `completed` or `abandoned`, exactly once. */
export interface Ticket {
  readonly bytes: number;
  readonly sentAt: Micros;
  readonly bytesAhead: number;
  /** The total of completed bytes when it was sent, and since when that total had applied. */
  readonly completedBytes: number;
  readonly completedAt: Micros;
}

/** What the completions of one period have shown. */
interface Period {
  /** In bytes per microsecond. */
  rateMax: number;
  latencyMin: Micros;
  latencyMax: Micros;
  /** The completed bytes, and for how long requests were in flight. */
  bytes: number;
  busyTime: Micros;
}

const emptyPeriod = (): Period => ({
  rateMax: 0,
  latencyMin: Number.POSITIVE_INFINITY,
  latencyMax: 0,
  bytes: 0,
  busyTime: 0,
});

/**
 * Bounds a queue by its delay. It measures the rate and latency of completions, and allows as many bytes in flight as
 * complete within the target latency. Its owner keeps the other requests where they can still be withdrawn, and its own
 * limits in bytes still apply. docs/internals/overload.md has the transitions of its states.
 */
export class DelayWindow {
  /** The sum over the tickets that are neither completed nor abandoned. */
  inFlightBytes = 0;
  /** Since the start. */
  refusals = 0;
  private completedBytes = 0;
  /** When a request last completed, or the path last became busy. */
  private completedAt: Micros = Number.NEGATIVE_INFINITY;
  /** Estimates use the better of two periods, so that a single stall changes nothing. */
  private current = emptyPeriod();
  private previous = emptyPeriod();
  private periodStart: Micros = 0;
  /**
   * - `growing`: no queue has formed, so the best sample is the rate, and the window is at least its initial size.
   * - `steady`: requests have exceeded the target latency behind others. The best sample would overstate the rate.
   */
  private phase: "growing" | "steady" = "growing";
  /**
   * - `unknown`: no request has completed, so the path counts as far.
   * - `known`: any request lowers `baseLatency`; only one that was alone in flight raises it.
   * - `probing`: a full window hides it, so only one request may be in flight, until one has measured it.
   */
  private base: "unknown" | "known" | "probing" = "unknown";
  /** The latency without a queue, and when a request last completed that was alone in flight. */
  private baseLatency: Micros = 0;
  private baseMeasuredAt: Micros = Number.NEGATIVE_INFINITY;
  /** The last completion after which the base latency was short. */
  private shortBaseAt: Micros = Number.NEGATIVE_INFINITY;
  private overloadedUntil: Micros = Number.NEGATIVE_INFINITY;

  /** Whether another request of any size may be sent. It is always true while nothing is in flight. */
  get hasRoom(): boolean {
    return this.base === "probing" ? this.inFlightBytes === 0 : this.inFlightBytes < this.windowBytes;
  }

  get windowBytes(): number {
    const unprovenBytes = this.isNear ? quickInitialBytes : initialBytes;
    return Math.max(this.phase === "steady" ? bytesMin : unprovenBytes, this.rate * this.targetLatency);
  }

  /** @param bytes at least 1; usually the payload and `requestOverheadBytes`. */
  sent(bytes: number, now: Micros): Ticket {
    const bytesAhead = this.inFlightBytes;
    if (bytesAhead === 0) {
      if (now - this.completedAt > idleTimeMax) this.forgetRate();
      this.completedAt = now;
    }
    this.inFlightBytes += bytes;
    const { completedBytes, completedAt } = this;
    return { bytes, sentAt: now, bytesAhead, completedBytes, completedAt };
  }

  completed(ticket: Ticket, now: Micros): void {
    const wasFull = this.inFlightBytes >= this.windowBytes;
    const latency = Math.max(1, now - ticket.sentAt);
    this.current.bytes += ticket.bytes;
    this.current.busyTime += now - this.completedAt;
    this.inFlightBytes -= ticket.bytes;
    this.completedBytes += ticket.bytes;
    this.completedAt = now;
    const completedMeanwhile = this.completedBytes - ticket.completedBytes;
    const wasAlone =
      ticket.bytesAhead === 0 && this.inFlightBytes === 0 && completedMeanwhile === ticket.bytes;
    const isFirst = this.base === "unknown";
    if (wasAlone || isFirst || latency < this.baseLatency) this.baseLatency = latency;
    if (wasAlone || isFirst) this.base = "known";
    if (wasAlone) this.baseMeasuredAt = now;
    if (!this.hasSlowBase) this.shortBaseAt = now;
    if (now - this.periodStart >= 2 * this.targetLatency) {
      this.previous = this.current;
      this.current = emptyPeriod();
      this.periodStart = now;
    }
    const rate = completedMeanwhile / Math.max(1, now - ticket.completedAt);
    if (rate > this.current.rateMax) this.current.rateMax = rate;
    if (latency < this.current.latencyMin) this.current.latencyMin = latency;
    if (latency > this.current.latencyMax) this.current.latencyMax = latency;
    if (ticket.bytesAhead >= bytesMin && this.standingLatency > this.targetLatency) this.phase = "steady";
    if (wasFull && this.doubtsBaseLatency(now)) this.base = "probing";
  }

  /** The request was refused or lost, so its latency shows nothing. */
  abandoned(ticket: Ticket): void {
    this.inFlightBytes -= ticket.bytes;
  }

  /** How long a request takes if `waitingBytes` are sent before it. It is only accurate while the window is full. */
  expectedWait(waitingBytes: number): Micros {
    const rate = this.averageRate;
    return rate === 0 ? 0 : this.standingLatency + waitingBytes / rate;
  }

  /**
   * Whether a new request may join the queue. Any burst is accepted until `canFinish` has refused a request. From then
   * on, and for as long as refusals continue, a request may wait for half of its timeout, so that the queue is short
   * when the overload ends.
   */
  admits(waitingBytes: number, timeout: Micros, now: Micros): boolean {
    if (waitingBytes === 0 || !this.isOverloaded(now) || this.expectedWait(waitingBytes) <= timeout / 2)
      return true;
    this.refuse(timeout, now);
    return false;
  }

  /**
   * Whether a request that has waited for room is still worth sending. If not, its owner fails it as certainly not
   * stored, which is better for the caller than an unknown outcome, and leaves the capacity to those that can finish.
   */
  canFinish(queuedAt: Micros, deadline: Micros, now: Micros): boolean {
    // Latencies vary with the batches of a disk, and with the load of other senders.
    const recent = Math.max(this.current.latencyMax, this.previous.latencyMax);
    // Under overload the window fills up to its target, which may just have grown.
    const latency = this.isOverloaded(now) ? Math.max(recent, this.targetLatency) : recent;
    const margin = Math.max(latency / 2, Math.min(latency, 2 * queueingDelay));
    const remaining = deadline - now;
    const wasDelayed = now - queuedAt > remaining;
    const joinsBacklog = this.isOverloaded(now) && this.inFlightBytes >= bytesMin;
    if (!(wasDelayed || joinsBacklog) || remaining >= latency + margin) return true;
    this.refuse(deadline - queuedAt, now);
    return false;
  }

  /** Whether requests have been refused recently. */
  isOverloaded(now: Micros): boolean {
    return now < this.overloadedUntil;
  }

  /** Records the refusal of a request with this timeout. */
  refuse(timeout: Micros, now: Micros): void {
    this.refusals += 1;
    this.overloadedUntil = Math.max(this.overloadedUntil, now + Math.min(timeout / 2, idleTimeMax));
  }

  /** While the path is not known to be full, its best sample lets the window grow quickly. */
  private get rate(): number {
    if (this.phase === "steady" || this.isOverloaded(this.completedAt)) return this.averageRate;
    return Math.max(this.current.rateMax, this.previous.rateMax);
  }

  /** The best sample overstates a full path: completions arrive in batches, and other senders pause. */
  private get averageRate(): number {
    const { current, previous } = this;
    return (current.bytes + previous.bytes) / Math.max(1, current.busyTime + previous.busyTime);
  }

  /** The latency that every recent request has had. */
  private get standingLatency(): Micros {
    const latency = Math.min(this.current.latencyMin, this.previous.latencyMin);
    return Number.isFinite(latency) ? latency : 0;
  }

  private get hasSlowBase(): boolean {
    return this.base === "unknown" || 1.5 * this.baseLatency > queueingDelay;
  }

  private get isNear(): boolean {
    return !this.hasSlowBase || this.completedAt - this.shortBaseAt < shortBaseMemory;
  }

  /**
   * A pipelined request may wait for the sync before its own, so a slow path needs twice its base latency, and a margin
   * to grow quickly. A near path gets no margin, which would multiply the backlog of other senders.
   */
  private get targetLatency(): Micros {
    return this.baseLatency + Math.max(queueingDelay, (this.isNear ? 1 : 1.5) * this.baseLatency);
  }

  /**
   * A full window hides the base latency. If that has grown, the window shrinks to its minimum without lowering the
   * latency. If it was measured too high, the window keeps a queue that is too long.
   */
  private doubtsBaseLatency(now: Micros): boolean {
    const target = this.targetLatency;
    const age = now - this.baseMeasuredAt;
    if (this.windowBytes === bytesMin && this.standingLatency > target) return age > 4 * this.standingLatency;
    return this.hasSlowBase && age > probeIntervalInTargets * target;
  }

  private forgetRate(): void {
    this.current = emptyPeriod();
    this.previous = emptyPeriod();
    this.phase = "growing";
  }
}
