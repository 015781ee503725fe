import type { NodeId } from "../../../../core/base/brand.ts";
import { kibibyte, type Micros, millisecond } from "../../../../core/base/units.ts";
import type { Target } from "../../../../core/client/client-event.ts";
import { between, type Random } from "../../../../core/io/random.ts";
import type { Burst } from "../../../faults/fault-controls.ts";

/** Each exceeds what a node accepts at a time; see `simulatedLimits`. */
const readsMin = 10;
const readsMax = 24;
const tailsMin = 5;
const tailsMax = 12;
const tailsFor: Micros = 1_500 * millisecond;
const appendsMin = 2;
const appendsMax = 4;
const appendBytesMin = 24 * kibibyte;
const appendBytesMax = 88 * kibibyte;
/** Reads, tails, large appends. */
const kinds = 3;
/** A burst reads this far beyond the end of the log, so that each response needs a read index. */
const beyondEnd = 1_000;

/** The operations that a burst needs from its client. */
export interface BurstClient {
  highestIndex(): number;
  nodeAt(draw: number): NodeId;
  get(index: number, target: Target): void;
  append(bytes: number): void;
  /** @returns a function that closes the tail. */
  tail(from: number, target: Target): () => void;
  after(delay: Micros, act: () => void): void;
}

/**
 * Occasionally sends far more requests than a node accepts at a time. The client retries the rejected ones
 * automatically.
 */
export class Bursts {
  private readonly random: Random;
  private readonly every: Micros;
  private readonly client: BurstClient;
  private burst = 0;
  private nextAt: Micros;

  constructor(random: Random, every: Micros, client: BurstClient) {
    this.random = random;
    this.every = every;
    this.client = client;
    this.nextAt = this.gap();
  }

  private draw(slot: number): number {
    return this.random.draw("burst", this.burst * 64 + slot);
  }

  private gap(): Micros {
    return between(this.draw(0), Math.floor(this.every / 2), Math.floor(this.every * 1.5));
  }

  /** Sends a burst if one is due. */
  take(now: Micros): void {
    if (now < this.nextAt) return;
    this.send(this.draw(2) % kinds);
    this.nextAt = now + this.gap();
  }

  /** Sends a burst now, regardless of the schedule. */
  now(what: Exclude<Burst, "abandoned-appends">): void {
    this.send(what === "reads" ? 0 : 2);
  }

  private send(kind: number): void {
    const { client } = this;
    const aim = this.draw(1);
    const target: Target = aim % 2 === 0 ? "leader" : { node: client.nodeAt(Math.floor(aim / 2)) };
    const end = client.highestIndex() + 1;
    if (kind === 0) {
      const count = between(this.draw(3), readsMin, readsMax);
      for (let i = 0; i < count; i++) client.get(end + beyondEnd + i, target);
    } else if (kind === 1) this.tails(end, target);
    else {
      const count = between(this.draw(3), appendsMin, appendsMax);
      for (let i = 0; i < count; i++)
        client.append(between(this.draw(4 + i), appendBytesMin, appendBytesMax));
    }
    this.burst += 1;
  }

  /** Half of the bursts tail from the end of the log, and the others from a random index. */
  private tails(end: number, target: Target): void {
    const { client } = this;
    const count = between(this.draw(3), tailsMin, tailsMax);
    const from = this.draw(4) % 2 === 0 ? end : this.draw(5) % (end + 1);
    const ends = Array.from({ length: count }, () => client.tail(from, target));
    client.after(tailsFor, () => {
      for (const close of ends) close();
    });
  }
}
