import type { IncomingBudget } from "../../platform/wire/frame-socket.ts";

/** The prefix of each message: a compression flag and a 32-bit big-endian length. */
const headerBytes = 5;
/** Fixed overhead per chunk and per message. Without it, a flood of empty ones would cost nothing. */
const chunkCost = 256;
const messageCost = 512;
/** The list of costs is compacted once this many entries, and at least half of it, have been consumed. */
const consumedCostsMax = 1_024;

/**
 * Accounts for one call's unconsumed input. Bytes are charged from the moment they arrive, whether they are
 * waiting for the rest of their message, in gRPC's queue, or for the end of the call.
 */
export class IncomingCall {
  private readonly budget: IncomingBudget;
  private readonly refuse: () => void;
  private readonly ended: () => void;
  private readonly now: () => number;
  private closed = false;
  private held = 0;
  /** The costs of complete messages, in order. Those before `next` have been consumed. */
  private messageCosts: number[] = [];
  private next = 0;
  /** The cost of the incomplete last message so far, and its parser state. */
  private partial = 0;
  private header = 0;
  private length = 0;
  private missing = 0;
  private progressAt = 0;

  constructor(budget: IncomingBudget, now: () => number, refuse: () => void, ended: () => void) {
    this.budget = budget;
    this.now = now;
    this.refuse = refuse;
    this.ended = ended;
  }

  /** @returns whether the chunk fits the budget. If not, the call is rejected and its input is released. */
  take(chunk: Uint8Array): boolean {
    // Input after the end of a call is discarded as it arrives.
    if (this.closed) return true;
    if (this.held === 0) this.progressAt = this.now();
    const cost = this.parse(chunk);
    if (this.budget.take(cost)) {
      this.held += cost;
      return true;
    }
    this.abort();
    return false;
  }

  /** The handler consumed the oldest message. */
  taken(): void {
    const cost = this.messageCosts[this.next];
    if (this.closed || cost === undefined) return;
    this.next += 1;
    // On a long-lived call the list rarely empties, because the next message usually arrives before the last
    // is consumed.
    if (
      this.next === this.messageCosts.length ||
      (this.next >= consumedCostsMax && this.next * 2 >= this.messageCosts.length)
    ) {
      this.messageCosts = this.messageCosts.slice(this.next);
      this.next = 0;
    }
    this.release(cost);
    this.progressAt = this.now();
  }

  /** The handler consumed all input, as a unary call does. */
  takenAll(): void {
    while (this.messageCosts.length > 0 && !this.closed) this.taken();
  }

  /** The call has ended: releases its input. */
  end(): void {
    if (this.closed) return;
    this.release(this.held);
    this.closed = true;
    this.ended();
  }

  /** Aborts the call if it holds input and has stalled. */
  sweep(before: number): void {
    if (this.held > 0 && this.progressAt < before) this.abort();
  }

  private abort(): void {
    this.end();
    this.refuse();
  }

  private release(cost: number): void {
    this.held -= cost;
    this.budget.release(cost);
  }

  /** @returns the cost of the chunk, including the overhead of the messages that begin in it. */
  private parse(chunk: Uint8Array): number {
    let cost = chunkCost;
    this.partial += chunkCost;
    let at = 0;
    while (at < chunk.length) {
      if (this.header < headerBytes) {
        if (this.header === 0) {
          cost += messageCost;
          this.partial += messageCost;
        } else this.length = this.length * 256 + (chunk[at] as number);
        at += 1;
        cost += 1;
        this.partial += 1;
        this.header += 1;
        if (this.header === headerBytes) this.missing = this.length;
      } else {
        const some = Math.min(chunk.length - at, this.missing);
        at += some;
        cost += some;
        this.partial += some;
        this.missing -= some;
      }
      if (this.header === headerBytes && this.missing === 0) this.finish();
    }
    return cost;
  }

  private finish(): void {
    this.messageCosts.push(this.partial);
    this.partial = 0;
    this.header = 0;
    this.length = 0;
  }
}

/** The calls of a port, and the memory budget for their unconsumed input. */
export class IncomingCalls {
  private readonly budget: IncomingBudget;
  private readonly now: () => number;
  private readonly calls = new Set<IncomingCall>();

  /** @param now milliseconds, from an arbitrary origin. */
  constructor(budget: IncomingBudget, now: () => number) {
    this.budget = budget;
    this.now = now;
  }

  get size(): number {
    return this.calls.size;
  }

  /** @param refuse is called if the call exceeds the budget or stalls. */
  begin(refuse: () => void): IncomingCall {
    const call = new IncomingCall(this.budget, this.now, refuse, () => this.calls.delete(call));
    this.calls.add(call);
    return call;
  }

  /** Aborts the calls whose input has not been consumed for this long. */
  sweep(milliseconds: number): void {
    const before = this.now() - milliseconds;
    for (const call of [...this.calls]) call.sweep(before);
  }
}
